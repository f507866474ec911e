package api

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// A web page can point its own domain at any address (DNS rebinding). The browser then lets it read the responses of
// the server there, and only the host name gives it away. So a server without authentication serves only names that no
// stranger can own.

// privateSuffixes end the names that public DNS does not have: those of this machine, of private networks such as
// Docker's, and of Kubernetes' services.
var privateSuffixes = [...]string{".localhost", ".internal", ".svc", ".svc.cluster.local"}

// sampleName is the server_name in deploy/proxies/nginx.conf. Nobody can register it (RFC 2606).
const sampleName = "tandem.example"

// ForeignHost returns the first name by which a request was addressed that a stranger might own, or "". allowed has
// further names, as HostName returns them.
func ForeignHost(r *http.Request, allowed []string) string {
	if name := HostName(r.Host); !isOwnName(name, allowed) {
		return name
	}

	// A proxy that replaces Host reports the browser's name here.
	for _, line := range r.Header["X-Forwarded-Host"] {
		for host := range strings.SplitSeq(line, ",") {
			if name := HostName(strings.TrimSpace(host)); !isOwnName(name, allowed) {
				return name
			}
		}
	}

	return ""
}

func isOwnName(name string, allowed []string) bool {
	if !strings.Contains(name, ".") || name == sampleName || slices.Contains(allowed, name) {
		return true
	}
	for _, suffix := range privateSuffixes {
		if strings.HasSuffix(name, suffix) {
			return true
		}
	}
	_, err := netip.ParseAddr(name) // last, because its error allocates

	return err == nil
}

// HostName returns the name or IP address in host[:port], in lower case and without a final dot.
func HostName(host string) string {
	address := url.URL{Host: host}
	return strings.ToLower(strings.TrimSuffix(address.Hostname(), "."))
}

// ForeignHostDetail explains the refusal of a name that ForeignHost has returned.
func ForeignHostDetail(name string) string {
	return fmt.Sprintf("the host name %.253q could be a web page's, and this server has no authentication; if the name "+
		"is yours, add it to the server's --allowed-hosts (TANDEM_ALLOWED_HOSTS)", name)
}

// AllowedHosts returns the names for ForeignHost: the values of --allowed-hosts, and the hosts of the server's own
// addresses. It fails if one of the former is no host name.
func AllowedHosts(given []string, own ...string) (names []string, err error) {
	for _, host := range given {
		if strings.ContainsAny(strings.TrimSpace(host), "/*@ ") || strings.HasPrefix(host, ".") {
			return nil, fmt.Errorf("--allowed-hosts: expected whole host names such as users.example.org, found %q", host)
		}
	}
	for _, host := range slices.Concat(given, own) {
		names = append(names, HostName(strings.TrimSpace(host)))
	}

	return names, nil
}
