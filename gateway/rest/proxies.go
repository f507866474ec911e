package rest

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// forwardedPort is the port that TrustProxies puts in the RemoteAddr of a client behind a trusted proxy. No real
// connection has port 0, so it marks the request as forwarded.
const forwardedPort = 0

// mappedBits is the length of the prefix that maps IPv4 addresses into IPv6.
const mappedBits = 96

// ParseProxies parses networks in CIDR notation and single addresses.
func ParseProxies(texts []string) ([]netip.Prefix, error) {
	var proxies []netip.Prefix
	for _, text := range texts {
		text = strings.TrimSpace(text)

		network, err := netip.ParsePrefix(text)
		if addr, addrErr := netip.ParseAddr(text); addrErr == nil {
			network, err = addr.Prefix(addr.BitLen())
		}
		if err != nil {
			return nil, fmt.Errorf("expected networks like 10.0.0.0/8 or IP addresses, found %q", text)
		}

		// Convert an IPv4-mapped network to IPv4, because client addresses are converted before they are compared.
		if network.Addr().Is4In6() && network.Bits() >= mappedBits {
			network = netip.PrefixFrom(network.Addr().Unmap(), network.Bits()-mappedBits)
		}
		proxies = append(proxies, network)
	}

	return proxies, nil
}

// TrustProxies is middleware that replaces the RemoteAddr of a request from a trusted proxy with the address of the
// proxy's client. Without proxies, it returns next itself.
func TrustProxies(proxies []netip.Prefix, next http.Handler) http.Handler {
	if len(proxies) == 0 {
		return next
	}

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		peer := parseRemoteAddr(r.RemoteAddr).Addr()
		if client := forwardedClient(proxies, peer, r.Header["X-Forwarded-For"]); client.IsValid() {
			forwarded := *r
			forwarded.RemoteAddr = netip.AddrPortFrom(client, forwardedPort).String()
			r = &forwarded
		}

		next.ServeHTTP(w, r)
	})
}

// forwardedClient returns the client's address from the X-Forwarded-For header lines, or the zero value if no trusted
// proxy supplied one. Each proxy appends its peer's address, but a client can forge the earlier entries. So the entries
// are read from the right, and only as long as they were written by a trusted proxy.
func forwardedClient(proxies []netip.Prefix, peer netip.Addr, lines []string) (client netip.Addr) {
	writer := peer
	for rest := strings.Join(lines, ","); rest != "" && isTrusted(proxies, writer); {
		comma := strings.LastIndexByte(rest, ',')
		entry := strings.TrimSpace(rest[comma+1:])
		rest = rest[:max(comma, 0)]
		if entry == "" { // lists may have empty elements (RFC 9110, section 5.6.1)
			continue
		}

		addr, err := parseForwardedAddr(entry)
		if err != nil {
			break
		}
		client = addr.Unmap().WithZone("")
		writer = client
	}

	return client
}

// parseForwardedAddr parses an entry of X-Forwarded-For. Some proxies add the port, or brackets around an IPv6 address.
func parseForwardedAddr(entry string) (netip.Addr, error) {
	if withPort, err := netip.ParseAddrPort(entry); err == nil {
		return withPort.Addr(), nil
	}
	return netip.ParseAddr(strings.Trim(entry, "[]"))
}

// isTrusted reports whether an address belongs to a trusted proxy.
func isTrusted(proxies []netip.Prefix, addr netip.Addr) bool {
	return slices.ContainsFunc(proxies, func(network netip.Prefix) bool { return network.Contains(addr.WithZone("")) })
}

// isForwarded reports whether remote is a client address that TrustProxies took from X-Forwarded-For.
func isForwarded(remote netip.AddrPort) bool {
	return remote.IsValid() && remote.Port() == forwardedPort
}
