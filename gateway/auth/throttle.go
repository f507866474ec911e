package auth

import (
	"maps"
	"net/netip"
	"time"
)

// The response to a failed authentication is delayed by MinDelay, doubling with each failure up to MaxDelay.
const (
	MinDelay = 10 * time.Millisecond
	MaxDelay = time.Second

	forgetAfter = time.Minute // an address is forgotten after this long without a failure
	maxClients  = 1 << 14     // how many client addresses are tracked separately; further ones share one entry
)

// Failure is a failed authentication from an address. Wait receives the delay for its response.
type Failure struct {
	Client netip.Addr
	Wait   chan<- time.Duration
}

// penalty is what is remembered of the last failure from an address.
type penalty struct {
	delay time.Duration
	at    time.Time
}

// ThrottleFailures is the loop that tracks failed authentications by address and assigns their delays.
func ThrottleFailures(failures <-chan Failure) {
	penalties := map[netip.Addr]penalty{}
	sweptAt := time.Now()

	for f := range failures {
		now := time.Now()
		if now.Sub(sweptAt) > forgetAfter {
			sweptAt = now
			maps.DeleteFunc(penalties, func(_ netip.Addr, p penalty) bool { return now.Sub(p.at) > forgetAfter })
		}

		if _, tracked := penalties[f.Client]; !tracked && len(penalties) >= maxClients {
			f.Client = netip.Addr{} // the shared entry
		}

		delay := MinDelay
		if p := penalties[f.Client]; now.Sub(p.at) <= forgetAfter {
			delay = min(2*p.delay, MaxDelay)
		}
		penalties[f.Client] = penalty{delay: delay, at: now}
		f.Wait <- delay
	}
}
