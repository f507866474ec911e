package proc

import (
	"net/netip"
	"slices"
	"time"
)

const (
	lookupTimeout   = 5 * time.Second
	retryInterval   = 500 * time.Millisecond // time between lookups while the peer is unreachable
	refreshInterval = time.Minute            // time between lookups while the peer is reachable
	maxLookups      = 10                     // max concurrent lookups of one name
)

// route is the state of one peer's name resolution. The functions in this file are pure; RunNames does the I/O.
type route struct {
	Resolved   []netip.Addr // addresses from the newest successful lookup, in the order returned
	LastGood   netip.Addr   // where the peer was last reached; zero if never
	Failed     []netip.Addr // addresses that failed since the last successful dial, oldest failure first
	LastLookup time.Time    // when the latest lookup started
	Started    int          // number of lookups started, which is also the sequence number of the latest
	InFlight   int          // number of lookups still running
	Newest     int          // sequence number of the newest successful lookup
	Err        error        // error of the lookup that finished last; nil if it succeeded
}

// candidates returns the addresses that may be dialed, best first. The last good address comes first, unless the name
// no longer resolves to it; then it is the last resort.
func candidates(r route) []netip.Addr {
	others := slices.DeleteFunc(slices.Clone(r.Resolved), func(a netip.Addr) bool { return a == r.LastGood })
	switch {
	case !r.LastGood.IsValid():
		return others
	case len(others) == len(r.Resolved):
		return append(others, r.LastGood)
	}
	return append([]netip.Addr{r.LastGood}, others...)
}

// nextAddr returns the first candidate that has not failed or, if all have, the one that failed longest ago. A newly
// resolved address is thus dialed immediately, and all are dialed in turn. It returns false if no address is known.
func nextAddr(r route) (netip.Addr, bool) {
	known := candidates(r)
	for _, a := range known {
		if !slices.Contains(r.Failed, a) {
			return a, true
		}
	}

	for _, a := range r.Failed {
		if slices.Contains(known, a) {
			return a, true
		}
	}
	return netip.Addr{}, false
}

// recordDial records the result of dialing addr.
func recordDial(r route, addr netip.Addr, err error) route {
	if err == nil {
		r.LastGood = addr
		r.Failed = nil
		return r
	}

	others := slices.DeleteFunc(slices.Clone(r.Failed), func(a netip.Addr) bool { return a == addr })
	r.Failed = append(others, addr)
	return r
}

// isLookupDue reports whether to start a lookup. Pending lookups do not delay the next one, because a name server that
// was down never responds to the queries that it missed.
func isLookupDue(r route, now time.Time) bool {
	interval := refreshInterval
	if len(r.Resolved) == 0 || len(r.Failed) > 0 {
		interval = retryInterval
	}
	return r.InFlight < maxLookups && (r.Started == 0 || now.Sub(r.LastLookup) >= interval)
}

// startLookup records the start of a lookup.
func startLookup(r route, now time.Time) route {
	r.LastLookup = now
	r.Started++
	r.InFlight++
	return r
}

// recordLookup records the result of lookup number seq. The known addresses stay as they are if the lookup found none,
// or if one that started later has already succeeded.
func recordLookup(r route, seq int, addrs []netip.Addr, err error) route {
	r.InFlight--
	r.Err = err
	if err != nil || len(addrs) == 0 || seq < r.Newest {
		return r
	}

	r.Newest = seq
	r.Resolved = nil
	for _, a := range addrs {
		a = a.Unmap()
		if !slices.Contains(r.Resolved, a) {
			r.Resolved = append(r.Resolved, a)
		}
	}

	known := candidates(r)
	r.Failed = slices.DeleteFunc(slices.Clone(r.Failed), func(a netip.Addr) bool { return !slices.Contains(known, a) })
	return r
}
