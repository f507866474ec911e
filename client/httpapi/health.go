package httpapi

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// A gateway that owes a response is probed once it has been quiet for this long. A feed has a checkpoint about
	// twice a second.
	quietRequest = 100 * time.Millisecond
	quietStream  = 700 * time.Millisecond

	probeLead    = 75 * time.Millisecond // how far another gateway must be ahead in responding to a probe, at least
	probeTimeout = time.Second
	heardEvery   = 10 * time.Millisecond // the precision of health.heard

	// A gateway that has failed is probed at an interval, which doubles if it is ready but keeps failing requests.
	minRest = time.Second
	maxRest = 30 * time.Second
)

var errOutrun = errors.New("it is silent, while another gateway responds")

// health is what all calls of a client have learned about a gateway.
type health struct {
	fault atomic.Pointer[fault]     // nil if the last request succeeded
	heard atomic.Pointer[time.Time] // when the gateway last sent anything; nil if it never has
	race  atomic.Pointer[race]      // nil unless one is running
}

// race is a run of raceProbes, which all requests that wait for the gateway share.
type race struct {
	done chan struct{}
	err  error // set before done is closed
}

// severity orders the gateways from the most to the least promising.
type severity int

const (
	healthy  severity = iota
	refusing          // the gateway responds with errors, for which the cluster may be to blame
	broken            // no gateway responds
)

// fault is a gateway's latest failure.
type fault struct {
	severity severity // healthy once a probe has succeeded
	at       time.Time
	probeAt  time.Time     // when to probe the gateway next
	rest     time.Duration // the interval between probes
}

// blame records a failure of a gateway.
func blame(g gateway, s severity) {
	now := time.Now()
	rest := minRest
	if last := g.health.fault.Load(); last != nil {
		rest = last.rest
		if last.severity == healthy { // it has passed a probe, and yet failed again
			rest = min(2*rest, maxRest)
		}
	}
	g.health.fault.Store(&fault{severity: s, at: now, probeAt: now.Add(rest), rest: rest})
}

// acquit records that a gateway has served a request.
func acquit(g gateway) {
	if g.health.fault.Load() != nil {
		g.health.fault.Store(nil)
	}
}

// hear records a sign of life.
func hear(g gateway) {
	if last := g.health.heard.Load(); last == nil || time.Since(*last) > heardEvery {
		g.health.heard.Store(new(time.Now()))
	}
}

func isHeardSince(g gateway, t time.Time) bool {
	last := g.health.heard.Load()
	return last != nil && last.After(t)
}

// choose returns the first healthy gateway that has not been tried, or else the one with the mildest and oldest fault.
// It starts the probes that are due for the gateways that it passes over, so that the client returns to them.
func choose(gateways []gateway, tried []*health) gateway {
	best := gateways[0]
	var mildest *fault // that of best
	for _, g := range gateways {
		if slices.Contains(tried, g.health) {
			continue
		}
		f := g.health.fault.Load()
		if f == nil || f.severity == healthy || len(gateways) == 1 {
			return g
		}

		if time.Now().After(f.probeAt) {
			probed := *f
			probed.probeAt = time.Now().Add(f.rest)
			if g.health.fault.CompareAndSwap(f, &probed) {
				go readmit(g, &probed)
			}
		}
		if mildest == nil || isMilder(f, mildest) {
			best, mildest = g, f
		}
	}

	return best
}

// isMilder reports whether a fault is less severe than another, or as severe and older.
func isMilder(a, b *fault) bool {
	if a.severity != b.severity {
		return a.severity < b.severity
	}

	return a.at.Before(b.at)
}

// readmit clears a gateway's fault if the gateway is ready.
func readmit(g gateway, f *fault) {
	if probe(g, "/readyz") == http.StatusOK {
		g.health.fault.CompareAndSwap(f, &fault{rest: f.rest})
	}
}

// probe returns the status of a health check, or 0 if there is no response.
func probe(g gateway, path string) int {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()

	r, err := http.NewRequestWithContext(ctx, http.MethodGet, g.base+path, nil)
	if err != nil {
		return 0
	}
	response, err := g.http.Do(r)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, response.Body) // only to keep the connection
	hear(g)

	return response.StatusCode
}

// watch cancels a request with errOutrun if its gateway has stopped responding. A slow response alone does not show
// that, and repeating the request would add to an overload. But health checks never wait for the cluster.
func watch(ctx context.Context, cancel context.CancelCauseFunc, c Client, quiet time.Duration) {
	for ctx.Err() == nil {
		if !isHeardSince(c.gateway, time.Now().Add(-quiet)) {
			// Run a race, or join the one that another request is running.
			r := &race{done: make(chan struct{})}
			if c.health.race.CompareAndSwap(nil, r) {
				r.err = raceProbes(c)
				c.health.race.Store(nil)
				close(r.done)
			} else {
				r = c.health.race.Load()
			}
			if r == nil { // it has just ended
				continue
			}

			<-r.done
			if r.err != nil {
				cancel(r.err)
			}
		}

		select {
		case <-time.After(quiet):
		case <-ctx.Done():
		}
	}
}

// raceProbes probes all gateways at once, and returns errOutrun if c's current one is far behind another. Comparing
// them allows for a slow network, and for a stall of this process.
func raceProbes(c Client) error {
	began := time.Now()
	alive := make(chan bool, len(c.gateways))
	for _, g := range c.gateways {
		go func() {
			status := probe(g, "/livez")
			alive <- status != 0 && status < http.StatusInternalServerError
		}()
	}

	// After the first response, the current gateway gets twice that time again, and at least probeLead.
	for range c.gateways {
		if <-alive {
			time.Sleep(max(probeLead, 2*time.Since(began)))
			if isHeardSince(c.gateway, began.Add(-heardEvery)) {
				return nil
			}
			return errOutrun
		}
	}

	return nil
}
