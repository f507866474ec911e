package httpapi

import (
	"errors"
	"time"
)

// Retries is the state of one request's attempts. The caller sets Client and Start.
type Retries struct {
	Client Client
	Start  time.Time

	at       int // the index of the gateway that is being tried
	failures int
	pause    time.Duration // the longest Retry-After since the last pause
}

// NextGateway returns a client for the gateway to which the next attempt goes.
func NextGateway(r *Retries) Client {
	c := r.Client
	if c.gateways != nil {
		if r.failures == 0 {
			r.at = *c.preferred.Load()
		}
		c.gateway = c.gateways[r.at]
	}

	return c
}

// LeaveGateway makes the next attempt, and the client's later requests, go to the next gateway.
func LeaveGateway(r *Retries) {
	if c := r.Client; c.gateways != nil {
		r.at = (r.at + 1) % len(c.gateways)
		c.preferred.Store(new(r.at))
	}
}

// AwaitRetry records a failed attempt, and reports whether to make another. If all gateways have been tried, it first
// pauses for as long as any of them has asked.
func AwaitRetry(r *Retries, err error) bool {
	c := r.Client
	if !IsTemporary(err) || c.ctx.Err() != nil {
		return false
	}

	failed, _ := errors.AsType[failure](err)
	r.pause = max(r.pause, failed.retryAfter)
	r.failures++
	LeaveGateway(r)
	if c.gateways != nil && r.failures%len(c.gateways) != 0 {
		return time.Since(r.Start) < RetryWindow
	}

	pause := max(retryPause, r.pause)
	r.pause = 0
	if time.Since(r.Start)+pause >= RetryWindow {
		return false
	}

	select {
	case <-time.After(pause):
		return true
	case <-c.ctx.Done():
		return false
	}
}
