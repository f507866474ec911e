package lease

import (
	"testing"

	"tandem/shard"
)

// A lease that the grace period does not cover is not granted, which is logged once. A peer that restarts with another
// lease time is checked against the new one.
func TestLeaseLongerThanGraceIsNotGranted(t *testing.T) {
	p, noted := sessionAt(1, shard.View{Epoch: 1, Leader: 0, Backup: 1, InSync: true}, 1000*ms), 0
	for i, c := range []struct {
		process, lease int64
		promised       bool
		notes          int // total number of TooLong effects so far
	}{{1, 100 * ms, true, 0}, {1, 109 * ms, true, 0}, {1, 110 * ms, false, 1}, {1, 110 * ms, false, 1},
		{2, 1000 * ms, false, 2}, {2, 0, false, 3}, {2, 1<<63 - 1, false, 4}, {3, 100 * ms, true, 4},
		{3, 110 * ms, false, 5}} {
		p.Shares[0].LeaderRestarted = false // rule R9 is tested elsewhere
		now := 1000*ms + int64(i+1)*ms
		p.LastHeard = now
		var out []Effect
		p, out = Step(p, &Event{Kind: PingReceived, Store: 7, Start: c.process, At: now, Lease: c.lease, Claims: []Claim{{0, 1}},
			Now: now}, nil)
		claims, answered := 0, p.Shares[0].Answered == now
		for _, fx := range out {
			if fx.Kind == TooLong {
				noted++
			}
			if fx.Kind == SendPong {
				claims += len(fx.Claims)
			}
		}
		if c.process == 1 && (claims == 1) != c.promised || claims > 0 && !c.promised || answered != (claims == 1) ||
			noted != c.notes {
			t.Errorf("lease time %d, process %d: got %d grants, promise recorded: %v, %d TooLong effects; want %+v",
				c.lease, c.process, claims, answered, noted, c)
		}
	}
}

// A backup grants no lease to a leader that does not respond to its pings. Otherwise a leader that can send but not
// receive would keep its shards forever. A suspended leader is exempt, because it need not respond.
func TestUnresponsivePeerGetsNoLease(t *testing.T) {
	for name, c := range map[string]struct {
		answered  int64 // ms: send time of the last ping that the leader responded to
		unhealthy bool  // the leader's previous ping reported a suspension
		promised  bool
	}{
		"the leader responds":                   {1990, false, true},
		"the leader has missed two pings":       {1959, false, false},
		"the leader was silent while suspended": {1000, true, true},
	} {
		p := sessionAt(1, inSync, 1000*ms)
		p.LastHeard = c.answered * ms
		ping := Event{Kind: PingReceived, Store: 7, Start: 1, At: 1980 * ms, Lease: 100 * ms, Claims: []Claim{{0, 1}},
			Unhealthy: c.unhealthy, Now: 1980 * ms}
		p, _ = stepAll(p, ping)
		ping.At, ping.Now, ping.Unhealthy = 2000*ms, 2000*ms, false
		_, out := stepAll(p, ping)
		if n, pong := countEffects(out, SendPong); n != 1 || len(pong.Claims) > 0 != c.promised || pong.Unanswered == c.promised {
			t.Errorf("%s: got %d pongs, the last %+v; want one, with a lease granted: %v", name, n, pong, c.promised)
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
			Event{Kind: PongReceived, Store: 7, At: 1000 * ms, Claims: []Claim{{0, 1}}, Now: 1000 * ms})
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
	for _, unheard := range []bool{false, true} {
		p, _ := stepAll(sessionAt(0, inSync, 1000*ms),
			Event{Kind: PongReceived, Store: 7, At: 1000 * ms, Claims: []Claim{{0, 1}}, Now: 1000 * ms})
		asked, alone := int64(0), int64(0) // ms from the last pong to the last lease request, and to the first proposal
		for now := 1005 * ms; now < 1400*ms && alone == 0; now += 5 * ms {
			elsewhere := now
			if unheard {
				elsewhere = 1000 * ms
			}
			ping := Event{Kind: PingReceived, Store: 7, Start: 1, At: now, Lease: 100 * ms, Claims: []Claim{{0, 1}}, Now: now,
				Elsewhere: elsewhere}
			var out []Effect
			p, out = stepAll(p, ping, Event{Kind: Ticked, Now: now, Elsewhere: elsewhere})
			_, pong := countEffects(out, SendPong)
			if late := now > 1040*ms; alone == 0 && pong.Unanswered != (late && !unheard) {
				t.Errorf("isolated: %v: %d ms after the last response, got pong %+v, want Unanswered only after 40 ms and if not isolated", unheard, now/ms-1000, pong)
			}
			if n, sent := countEffects(out, SendPing); n > 0 && len(sent.Claims) > 0 {
				asked = now/ms - 1000
			}
			if n, _ := countEffects(out, Propose); n > 0 {
				alone = now/ms - 1000
			}
		}
		if want := [2]int64{140, 140}; !unheard && (asked != want[0] || alone != want[1]) {
			t.Errorf("another neighbour responds: got lease requests until %d ms and the backup dropped at %d ms, want %v", asked, alone, want)
		}
		if want := [2]int64{40, 285}; unheard && (asked != want[0] || alone != want[1]) {
			t.Errorf("no neighbour responds: got lease requests until %d ms and the backup dropped at %d ms, want %v", asked, alone, want)
		}
	}
}

func TestLongerPreviousGraceIsWaitedOut(t *testing.T) {
	for _, c := range [][3]int64{{0, 120, 0}, {120, 120, 0}, {120, 1200, 0}, {1200, 120, 1200}} {
		if got := WaitOut(c[0], c[1]); got != c[2] {
			t.Errorf("WaitOut(%d, %d) = %d, want %d", c[0], c[1], got, c[2])
		}
	}
}
