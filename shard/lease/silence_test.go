package lease

import (
	"testing"

	"tandem/shard"
)

// Rule R120.
func TestOnlyAPeerThatHasExitedIsReplacedAtOnce(t *testing.T) {
	closed, timedOut := Event{Kind: LinkBroken}, Event{Kind: LinkBroken, TimedOut: true}
	refused := Event{Kind: DialRefused}
	tick, pong := Event{Kind: Ticked}, Event{Kind: PongReceived, Store: 7, At: 1001 * ms, Claims: claimsIn(1)}

	for name, c := range map[string]struct {
		events                []Event
		dropsBackup, replaces bool
	}{
		"an exit":                   {[]Event{closed, refused}, true, true},
		"a reset":                   {[]Event{closed, tick}, false, false},
		"a refusal after a timeout": {[]Event{timedOut, refused, tick}, false, false},
		"a refusal after a pong":    {[]Event{closed, pong, refused, tick}, false, false},
	} {
		for i := range c.events {
			c.events[i].Now = 1001 * ms
		}
		effectsAt := func(self int, view shard.View) []Effect {
			p := sessionAt(self, view, 1000*ms)
			p.LastHeard = 1000 * ms
			p.Shares[0].Since, p.Shares[0].Heard, p.Shares[0].Answered = 500*ms, 1000*ms, 1000*ms
			_, out := stepAll(p, c.events...)
			return out
		}

		if got := hasEffect(effectsAt(0, inSync), Propose); got != c.dropsBackup {
			t.Errorf("%s: the leader drops its backup: got %t", name, got)
		}
		if got := hasEffect(effectsAt(1, inSync), Propose); got != c.replaces {
			t.Errorf("%s: the backup takes over: got %t", name, got)
		}
		witnessed := shard.View{Epoch: 2, Backup: 2, Witness: shard.Witness{Node: 1, Named: 2}}
		if got := hasEffect(effectsAt(1, witnessed), TellSeal); got != c.replaces {
			t.Errorf("%s: the witness seals the epoch: got %t", name, got)
		}
	}
}

// A backup grants no lease to a leader that does not respond to its pings. Otherwise a leader that can send but not
// receive would keep its shards forever. A suspended leader is exempt, because it need not respond.
func TestUnresponsivePeerGetsNoLease(t *testing.T) {
	for name, c := range map[string]struct {
		answered  int64 // ms: send time of the last ping that the leader responded to
		unhealthy bool  // the leader's previous ping reported a suspension
		granted   bool
	}{
		"the leader responds":                   {answered: 1990, granted: true},
		"the leader has missed two pings":       {answered: 1959},
		"the leader was silent while suspended": {answered: 1000, unhealthy: true, granted: true},
	} {
		p := sessionAt(1, inSync, 1000*ms)
		p.LastHeard, p.SteppedAt = c.answered*ms, 1980*ms
		ping := Event{Kind: PingReceived, Store: 7, Start: 1, At: 1980 * ms, Claims: claimsIn(1),
			Unhealthy: c.unhealthy, Now: 1980 * ms}
		p, _ = stepAll(p, ping)
		ping.At, ping.Now = 2000*ms, 2000*ms
		ping.Unhealthy = false
		_, out := stepAll(p, ping)

		pong := wantEffects(t, name, out, SendPong, 1)
		if got := len(pong.Claims) > 0; got != c.granted {
			t.Errorf("%s: lease granted: got %t, want %t", name, got, c.granted)
		}
		if want := !c.granted; pong.Unanswered != want {
			t.Errorf("%s: got Unanswered = %t, want %t", name, pong.Unanswered, want)
		}
	}
}

// A leader that gets no leases continues without its backup. But if the backup reports that the leader does not
// respond, the leader first gives the backup time to take over.
func TestLeaderReportedAsUnresponsiveYields(t *testing.T) {
	for name, c := range map[string]struct {
		silent, unanswered bool  // the backup sends nothing; the backup reports this node as unresponsive
		after              int64 // ms from the last lease to the proposal
	}{
		"the backup is silent":                     {silent: true, after: 85},
		"the backup responds but grants no leases": {after: 85},
		"the backup gets no responses":             {unanswered: true, after: 205},
	} {
		p, _ := stepAll(sessionAt(0, inSync, 1000*ms),
			Event{Kind: PongReceived, Store: 7, At: 1000 * ms, Claims: claimsIn(1), Now: 1000 * ms})
		asked := int64(0)
		for now := 1005 * ms; now < 1300*ms && asked == 0; now += 5 * ms {
			events := []Event{{Kind: PongReceived, Store: 7, At: now, Unanswered: c.unanswered, Now: now},
				{Kind: NoticeGiven, Notice: shard.BackupTimedOut, Epoch: 1, Now: now}, {Kind: Ticked, Now: now}}
			if c.silent {
				events = events[2:]
			} else if !c.unanswered {
				events = []Event{events[0], events[2]}
			}
			var out []Effect
			p, out = stepAll(p, events...)
			if n, _ := countEffects(out, Propose); n > 0 {
				asked = now/ms - 1000
			}
		}
		if asked != c.after {
			t.Errorf("%s: the leader proposed to drop its backup %d ms after the last lease, want %d ms", name, asked, c.after)
		}
	}
}

// An isolated node requests no leases but still grants them, reports nobody as unresponsive, and gives its backups time
// to take over.
func TestIsolatedNode(t *testing.T) {
	const lastPong = 1000 * ms

	for name, c := range map[string]struct {
		isolated             bool
		lastRequest, dropped int64 // ms after the last pong
	}{
		"another neighbour responds": {lastRequest: 80, dropped: 85},
		"no neighbour responds":      {isolated: true, lastRequest: 40, dropped: 285},
	} {
		p, _ := stepAll(sessionAt(0, inSync, lastPong),
			Event{Kind: PongReceived, Store: 7, At: lastPong, Claims: claimsIn(1), Now: lastPong})

		var lastRequest, dropped int64
		for elapsed := int64(5); elapsed < 400 && dropped == 0; elapsed += 5 {
			now := lastPong + elapsed*ms
			elsewhere := now
			if c.isolated {
				elsewhere = lastPong
			}
			ping := Event{Kind: PingReceived, Store: 7, Start: 1, At: now, Claims: claimsIn(1),
				Now: now, Elsewhere: elsewhere}
			var out []Effect
			p, out = stepAll(p, ping, Event{Kind: Ticked, Now: now, Elsewhere: elsewhere})

			pong := lastEffect(t, out, SendPong)
			if want := elapsed > 40 && !c.isolated; pong.Unanswered != want {
				t.Errorf("%s: after %d ms: got Unanswered = %t, want %t", name, elapsed, pong.Unanswered, want)
			}
			if _, sent := countEffects(out, SendPing); len(sent.Claims) > 0 {
				lastRequest = elapsed
			}
			if hasEffect(out, Propose) {
				dropped = elapsed
			}
		}

		if lastRequest != c.lastRequest {
			t.Errorf("%s: got lease requests for %d ms, want %d ms", name, lastRequest, c.lastRequest)
		}
		if dropped != c.dropped {
			t.Errorf("%s: got the backup dropped after %d ms, want %d ms", name, dropped, c.dropped)
		}
	}
}

// Rule R33.
func TestDrainingLeaderGrantsNoLease(t *testing.T) {
	for _, draining := range []bool{false, true} {
		p := sessionAt(0, inSync, 1000*ms)
		p.Shares[0].Cutover.Draining = draining

		if got := mayGrant(&p, &p.Shares[0], 1000*ms); got == draining {
			t.Errorf("draining = %t: the leader grants a lease: got %t", draining, got)
		}
	}
}
