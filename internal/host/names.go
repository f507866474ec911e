package host

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"
)

// ErrName means that no address is known for a host name.
var ErrName = errors.New("no address")

// ErrRejected is passed to Tell if a process responded, but one side rejected the other.
var ErrRejected = errors.New("rejected")

// ErrTaken is the ErrRejected of a process of another cluster.
var ErrTaken = fmt.Errorf("%w: the address belongs to another cluster", ErrRejected)

// Lookup resolves a host name to its addresses.
type Lookup func(ctx context.Context, name string) ([]netip.Addr, error)

// Names resolves the host name of one peer and chooses which of its addresses to dial. Lookups run in the background
// with their own timeout, so a dial never waits for DNS once an address is known.
type Names struct {
	host, port string
	lookup     Lookup
	// requests carries the queries for an address. It is nil if the address needs no lookup; host then has the whole
	// address, including the port.
	requests chan chan<- choice
	dials    chan dialResult
}

// choice is the address to dial, or the reason why none is known.
type choice struct {
	current   []netip.Addr // see currentAddrs
	rejecting netip.Addr   // see route.Rejecting
	addr      netip.Addr
	err       error
}

type dialResult struct {
	addr netip.Addr
	err  error
}

type lookupResult struct {
	seq   int // lookups are numbered in the order in which they start
	addrs []netip.Addr
	err   error
}

// NewNames returns the resolver for a peer's host:port. The caller must start RunNames for it. An address without a
// host name is dialed unchanged.
func NewNames(address string, lookup Lookup) Names {
	host, port, err := net.SplitHostPort(address)
	if err != nil || host == "" {
		return Names{host: address}
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return Names{host: address}
	}

	return Names{host: host, port: port, lookup: lookup, requests: make(chan chan<- choice), dials: make(chan dialResult)}
}

// AskNameServer is the Lookup used in production.
//
// Each call has its own resolver. A shared resolver merges concurrent queries, so a new query would wait for an earlier
// one that the name server dropped. The resolver is Go's own, because a lookup in the C library cannot be canceled.
func AskNameServer(ctx context.Context, name string) ([]netip.Addr, error) {
	resolver := net.Resolver{PreferGo: true, Dial: net.DefaultResolver.Dial}
	return resolver.LookupNetIP(ctx, "ip", name)
}

// Next returns the address to dial next. If none is known yet, it waits up to timeout. Errors wrap ErrName.
func (n Names) Next(timeout time.Duration) (string, error) { return choose(n, timeout, false) }

// Responding is like Next, but stays with an address that DNS gives and that rejects the dials. A query without a
// handshake can learn there what is wrong, while the dials go on trying the other addresses.
func (n Names) Responding(timeout time.Duration) (string, error) { return choose(n, timeout, true) }

func choose(n Names, timeout time.Duration, preferRejecting bool) (string, error) {
	if n.host == "" {
		return "", fmt.Errorf("%w: add the node to --nodes", ErrName)
	}
	if n.requests == nil {
		return n.host, nil
	}

	reply := make(chan choice, 1)
	n.requests <- reply

	select {
	case c := <-reply:
		if c.err != nil {
			return "", fmt.Errorf("%w: %w", ErrName, c.err)
		}
		if preferRejecting && slices.Contains(c.current, c.rejecting) {
			c.addr = c.rejecting
		}
		return net.JoinHostPort(c.addr.String(), n.port), nil
	case <-time.After(timeout):
		return "", fmt.Errorf("%w: %s is being looked up in DNS", ErrName, n.host)
	}
}

// Confirm returns an error if an address from Next is only remembered, and so may have been given to another process.
// The error wraps ErrName.
func (n Names) Confirm(address string, timeout time.Duration) error {
	if n.requests == nil {
		return nil
	}

	reply := make(chan choice, 1)
	n.requests <- reply

	select {
	case c := <-reply:
		for _, addr := range c.current {
			if net.JoinHostPort(addr.String(), n.port) == address {
				return nil
			}
		}
	case <-time.After(timeout):
	}

	return fmt.Errorf("%w: DNS no longer confirms that %s is at %s", ErrName, n.host, address)
}

// Tell reports the result of dialing an address returned by Next. Pass a nil dialErr only if the expected peer
// responded at that address.
func (n Names) Tell(address string, dialErr error) {
	if n.dials == nil {
		return
	}

	host, _, _ := net.SplitHostPort(address)
	if addr, err := netip.ParseAddr(host); err == nil {
		n.dials <- dialResult{addr, dialErr}
	}
}

// RunNames runs the loop that serves the methods of n until ctx ends; after that, they must not be called. The loop
// never blocks on DNS. If there is no name to resolve, RunNames returns immediately.
func RunNames(ctx context.Context, n Names) {
	if n.requests == nil {
		return
	}

	var r route
	var waiting []chan<- choice
	results := make(chan lookupResult, maxLookups)
	ticker := time.NewTicker(refreshInterval / 4)
	defer ticker.Stop()

	for {
		now := time.Now()
		if isLookupDue(r, now) {
			r = startLookup(r, now)
			go runLookup(ctx, n, r.Started, results)
		}

		// Respond to the waiting callers of Next as soon as an address is known or a lookup has failed.
		if addr, ok := nextAddr(r); ok || r.Err != nil {
			c := choice{addr: addr, current: currentAddrs(r), rejecting: r.Rejecting}
			if !ok {
				c.err = r.Err
			}
			for _, reply := range waiting {
				reply <- c
			}
			waiting = nil
		}

		select {
		case reply := <-n.requests:
			waiting = append(waiting, reply)
		case dial := <-n.dials:
			r = recordDial(r, dial.addr, dial.err)
		case result := <-results:
			r = recordLookup(r, result.seq, result.addrs, result.err)
			if result.seq == r.Newest {
				r.ResolvedAt = time.Now()
			}
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// runLookup resolves the name once and sends the result.
func runLookup(ctx context.Context, n Names, seq int, results chan<- lookupResult) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()

	addrs, err := n.lookup(ctx, n.host)
	if err == nil && len(addrs) == 0 {
		err = fmt.Errorf("%w: %s", ErrName, n.host)
	}
	results <- lookupResult{seq, addrs, err}
}

const (
	lookupTimeout   = 5 * time.Second
	retryInterval   = 500 * time.Millisecond // time between lookups while the peer is unreachable
	refreshInterval = time.Minute            // time between lookups while the peer is reachable
	maxLookups      = 10                     // max concurrent lookups of one name
)

// route is the state of one peer's name resolution. The functions that take one are pure; RunNames does the I/O.
type route struct {
	Resolved   []netip.Addr // addresses from the newest successful lookup, in the order returned
	ResolvedAt time.Time    // when that lookup finished
	LastGood   netip.Addr   // where the peer was last reached; zero if never
	Rejecting  netip.Addr   // an address in DNS whose latest dial was rejected; zero once any dial has succeeded
	Failed     []netip.Addr // addresses that failed since the last successful dial, oldest failure first
	LastLookup time.Time    // when the latest lookup started
	Started    int          // number of lookups started, which is also the sequence number of the latest
	InFlight   int          // number of lookups still running
	Newest     int          // sequence number of the newest successful lookup
	Err        error        // error of the lookup that finished last; nil if it succeeded
}

// currentAddrs returns the addresses that DNS still gives. There are none while lookups fail or get no response.
func currentAddrs(r route) []netip.Addr {
	if r.Err != nil || r.LastLookup.Sub(r.ResolvedAt) > lookupTimeout {
		return nil
	}
	return r.Resolved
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

// recordDial records the result of dialing addr. It forgets a remembered address that another cluster has taken, or
// that has failed while a process responds at the address in DNS.
func recordDial(r route, addr netip.Addr, err error) route {
	if err == nil {
		r.LastGood = addr
		r.Failed, r.Rejecting = nil, netip.Addr{}
		return r
	}

	isDialed := func(a netip.Addr) bool { return a == addr }
	r.Failed = append(slices.DeleteFunc(slices.Clone(r.Failed), isDialed), addr)

	if r.Rejecting == addr {
		r.Rejecting = netip.Addr{}
	}

	current := currentAddrs(r)
	switch {
	// The peer has moved. Timeouts at its former address would hide why it rejects this process.
	case errors.Is(err, ErrRejected) && slices.Contains(current, addr):
		r.Rejecting = addr
		if slices.Contains(r.Failed, r.LastGood) && !slices.Contains(current, r.LastGood) {
			r.LastGood = netip.Addr{}
		}

	// The other cluster would report every further dial as a problem of its own.
	case errors.Is(err, ErrTaken):
		r.Resolved = slices.DeleteFunc(slices.Clone(r.Resolved), isDialed)
		if r.LastGood == addr {
			r.LastGood = netip.Addr{}
		}
	}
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
