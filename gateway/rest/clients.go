package rest

import (
	"cmp"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/golang-lru/v2/simplelru"

	"tandem/gateway/api"
	"tandem/wire/host"
)

// maxRateEntries limits how many clients the rate limiter tracks. It evicts the least recently seen.
const maxRateEntries = 1 << 16

// ipv6ClientBits is the prefix length that identifies an IPv6 client, because a client can choose the remaining bits of
// its address freely (RFC 4291).
const ipv6ClientBits = 64

// clientTable is the state of the per-client limits, by clientKey.
type clientTable struct {
	connections map[netip.Addr]clientConnections  // has no entry for a client without connections
	rates       *simplelru.LRU[netip.Addr, int64] // when each client's token bucket will be full again; see pace
}

// clientConnections are the open connections of one client. Behind a trusted proxy, each request in flight counts as a
// connection.
type clientConnections struct {
	regular int              // number of connections within --client-connections
	excess  []netip.AddrPort // remote addresses of the connections beyond that limit, oldest first
}

// newClientTable returns an empty table in a one-slot channel that acts as its lock, or nil if no per-client limit is
// configured.
func newClientTable(config Config) chan clientTable {
	if config.ClientConnections == 0 && config.ClientRate == 0 {
		return nil
	}

	rates, _ := simplelru.NewLRU[netip.Addr, int64](maxRateEntries, nil) // fails only for size 0
	slot := make(chan clientTable, 1)
	slot <- clientTable{connections: map[netip.Addr]clientConnections{}, rates: rates}
	return slot
}

// clientKey returns the address that identifies a client: its IPv4 address, or its IPv6 /64.
func clientKey(remote netip.AddrPort) netip.Addr {
	addr := remote.Addr()
	if !addr.Is6() {
		return addr
	}

	prefix, _ := addr.WithZone("").Prefix(ipv6ClientBits) // fails only for a prefix longer than the address
	return prefix.Addr()
}

// parseRemoteAddr parses "ip:port". It returns the zero value for anything else.
func parseRemoteAddr(text string) netip.AddrPort {
	remote, _ := netip.ParseAddrPort(text)
	return netip.AddrPortFrom(remote.Addr().Unmap(), remote.Port())
}

// LimitRequests is middleware that responds 429 to a client that exceeds its request rate, and to requests on
// connections beyond the client's connection limit. Health checks are exempt. Without limits, it returns next itself.
func LimitRequests(service *Service, next http.Handler) http.Handler {
	clients, config := service.clients, service.Config
	if clients == nil {
		return next
	}

	var interval int64
	if config.ClientRate > 0 {
		interval = int64(time.Second) / int64(config.ClientRate)
	}
	burst := cmp.Or(config.ClientBurst, config.ClientRate)

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isHealthPath(r.URL.Path) {
			next.ServeHTTP(w, r)
			return
		}

		remote := parseRemoteAddr(r.RemoteAddr)
		client := clientKey(remote)
		var wait int64

		isExcess := false
		if config.ClientConnections > 0 && isForwarded(remote) {
			isExcess = !addForwarded(clients, client, config.ClientConnections)
			if !isExcess {
				defer removeConnection(clients, remote)
			}
		}

		table := <-clients
		isExcess = isExcess || slices.Contains(table.connections[client].excess, remote)
		if interval > 0 && !isExcess {
			due, _ := table.rates.Get(client)
			due, wait = pace(due, host.Clock(), interval, burst)
			table.rates.Add(client, due)
		}
		clients <- table

		if !isExcess && wait == 0 {
			next.ServeHTTP(w, r)
			return
		}

		limit := "requests"
		detail := fmt.Sprintf("rate limit exceeded: more than %d requests per second from %v", config.ClientRate, client)
		if isExcess {
			limit = "connections"
			detail = fmt.Sprintf("connection limit exceeded: more than %d connections from %v",
				config.ClientConnections, client)
		}
		service.Metrics.Limited.WithLabelValues(limit).Inc()

		id := publicRequestID(r, uuid.New())
		resp := problem(api.CodeClientLimit, detail)
		resp.closeConn = isExcess && !isForwarded(remote) || r.ContentLength != 0
		writeResponse(w, id, &resp)
		auditRejected(service.Audit, newAuditEntry(r, "", id, &resp))
	})
}

// pace applies the rate limit to one request, with the generic cell rate algorithm (ITU-T I.371). That is a token
// bucket whose only state is due: the time at which the bucket will be full again. Each allowed request moves due one
// interval later. A request that would move due more than burst intervals past now is rejected: it gets a positive
// wait, and leaves due unchanged. All times are in ns.
func pace(due, now, interval int64, burst int) (nextDue, wait int64) {
	nextDue = max(due, now) + interval
	wait = nextDue - now - interval*int64(burst)
	if wait > 0 {
		return due, wait
	}
	return nextDue, 0
}
