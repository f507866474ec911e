package rest

import (
	"net/netip"

	"github.com/hashicorp/golang-lru/v2/simplelru"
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
