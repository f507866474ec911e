package target

import (
	"context"
	"net"
	"net/netip"
	"time"

	"tandem/bench/cluster"
)

// LookupTimeout limits one DNS lookup.
const LookupTimeout = 5 * time.Second

const (
	lookupInterval   = 5 * time.Second        // the delay until the next lookup, after a successful one
	lookupRetryDelay = 200 * time.Millisecond // the delay until the next lookup, after a failed one
)

// lookupFunc resolves a host name.
type lookupFunc func(ctx context.Context, host string) ([]string, error)

// lookupResult is what a lookupFunc returned.
type lookupResult struct {
	Addrs []string
	Err   error
}

// dialFunc is a DialContext for http.Transport that ignores the address, because it always dials the same service.
type dialFunc func(ctx context.Context, network, _ string) (net.Conn, error)

// newDialer returns a dialer for one host and port. A host name is resolved in the background until quit is closed, so
// that DNS lookups do not add to the measured latency.
func newDialer(host, port string, timeout time.Duration, lookup lookupFunc, quit <-chan struct{}) dialFunc {
	dialer := &net.Dialer{Timeout: timeout}
	if _, err := netip.ParseAddr(host); err == nil {
		return func(ctx context.Context, network, _ string) (net.Conn, error) {
			return dialer.DialContext(ctx, network, net.JoinHostPort(host, port))
		}
	}

	cache := make(chan lookupResult)
	go cacheAddresses(lookup, host, cache, quit)

	return func(ctx context.Context, network, _ string) (conn net.Conn, err error) {
		var resolved lookupResult
		select {
		case resolved = <-cache:
		case <-ctx.Done():
			return nil, &net.DNSError{Err: "no response from the name server", Name: host, IsTimeout: true}
		}

		if len(resolved.Addrs) == 0 {
			if resolved.Err != nil {
				return nil, resolved.Err
			}
			return nil, &net.DNSError{Err: "the host name resolves to no addresses", Name: host, IsNotFound: true}
		}

		for _, addr := range resolved.Addrs {
			conn, err = dialer.DialContext(ctx, network, net.JoinHostPort(addr, port))
			if err == nil || cluster.Blame(err) == cluster.OfGenerator {
				break
			}
		}
		return conn, err
	}
}

// cacheAddresses resolves host periodically until quit is closed. Once the first lookup has finished, every receive
// from cache gets the latest result. A failed lookup does not replace known addresses, so requests are unaffected by a
// DNS outage.
func cacheAddresses(lookup lookupFunc, host string, cache chan<- lookupResult, quit <-chan struct{}) {
	var (
		current lookupResult
		// the channel cache, or nil (which disables sending) until the first lookup has finished
		offer   chan<- lookupResult
		refresh <-chan time.Time
	)

	results := make(chan lookupResult, 1)
	go lookupOnce(lookup, host, results)

	for {
		select {
		case offer <- current:

		case result := <-results:
			if result.Err == nil || len(current.Addrs) == 0 {
				current = result
				offer = cache
			}

			if result.Err == nil {
				refresh = time.After(lookupInterval)
			} else {
				refresh = time.After(lookupRetryDelay)
			}

		case <-refresh:
			go lookupOnce(lookup, host, results)

		case <-quit:
			return
		}
	}
}

func lookupOnce(lookup lookupFunc, host string, results chan<- lookupResult) {
	ctx, cancel := context.WithTimeout(context.Background(), LookupTimeout)
	defer cancel()

	addrs, err := lookup(ctx, host)
	results <- lookupResult{addrs, err}
}
