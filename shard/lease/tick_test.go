package lease

import (
	"testing"

	"tandem/shard"
	"tandem/shard/diskhealth"
)

// An idle session ticks and pings at multiples of the ping interval, however late the previous tick was. A leader does
// both more often until its first lease in a view, and ticks more often once half of its timeout has passed.
func TestTicksAndPingsAreAligned(t *testing.T) {
	p := sessionAt(0, inSync, 1000*ms)
	if got := TickAfter(&p, 1001*ms); got != 4*ms {
		t.Errorf("a leader without a lease in its view: got the next tick after %d ns, want 4 ms", got)
	}

	p.Shares[0].Heard = 1000 * ms
	for _, c := range []struct {
		now, next int64
		pings     int
	}{
		{now: 1000 * ms, next: 1020 * ms},
		{now: 1013 * ms, next: 1020 * ms},
		{now: 1020 * ms, next: 1040 * ms, pings: 1},
		{now: 1029 * ms, next: 1040 * ms},
		{now: 1041 * ms, next: 1045 * ms, pings: 1},
		{now: 1045 * ms, next: 1050 * ms},
		{now: 1060 * ms, next: 1065 * ms, pings: 1},
	} {
		var out []Effect
		p, out = stepAll(p, Event{Kind: Ticked, Now: c.now})
		if got, _ := countEffects(out, SendPing); got != c.pings {
			t.Errorf("at %d ms: got %d pings, want %d", c.now/ms, got, c.pings)
		}
		if got := c.now + TickAfter(&p, c.now); got != c.next {
			t.Errorf("at %d ms: got the next tick at %d ns, want %d ns", c.now/ms, got, c.next)
		}
	}
}

func TestTicksAreFrequentWhenSomethingCouldBecomeDue(t *testing.T) {
	const (
		now     = 1051 * ms
		regular = 1060 * ms // the next multiple of the ping interval
		early   = 1055 * ms // the next multiple of the short interval
	)
	leader := func(v shard.View) Session { return sessionAt(0, v, 1000*ms) }
	pong := Event{Kind: PongReceived, Store: 7, At: 1050 * ms, Claims: claimsIn(1)}
	ping := Event{Kind: PingReceived, Store: 7, Start: 1, At: 1, Claims: claimsIn(1)}
	closed, _ := stepAll(leader(inSync),
		Event{Kind: PongReceived, Store: 7, At: 1050 * ms, Claims: claimsIn(1), Now: now},
		Event{Kind: LinkBroken, Now: now})
	backupFails := Event{Kind: NoticeGiven, Notice: shard.BackupTimedOut, Epoch: 1}

	for name, c := range map[string]struct {
		p     Session
		event Event
		want  int64
	}{
		"a leader with a lease":         {p: leader(inSync), event: pong, want: regular},
		"a leader without a backup":     {p: leader(alone), event: Event{Kind: NoticeGiven}, want: regular},
		"a backup with a recent grant":  {p: sessionAt(1, inSync, 1000*ms), event: ping, want: regular},
		"a backup with no recent grant": {p: sessionAt(1, inSync, 980*ms), event: Event{Kind: RaftElected}, want: early},
		"an open proposal":              {p: leader(inSync), event: backupFails, want: early},
		"a slow disk":                   {p: leader(alone), event: Event{Kind: DiskChanged, Disk: diskhealth.Slow}, want: early},
		"a leaving node":                {p: leader(alone), event: Event{Kind: LeaveAsked}, want: early},
		"a backup that has exited":      {p: closed, event: Event{Kind: DialRefused}, want: early},
	} {
		c.event.Now = now
		p, _ := stepAll(c.p, c.event)
		if got := now + TickAfter(&p, now); got != c.want {
			t.Errorf("%s: got the next tick at %d ns, want %d ns", name, got, c.want)
		}
	}
}

// Requests wait for a backup that is being readmitted (rule R7).
func TestSuspendedBackupIsNotAwaitedForItsReadmission(t *testing.T) {
	p := sessionAt(0, alone, 1000*ms)
	p, _ = stepAll(p, Event{Kind: PongReceived, Store: 7, At: 1000 * ms, Claims: claimsIn(2), Now: 1001 * ms},
		Event{Kind: NoticeGiven, Notice: shard.AckRequired, Epoch: 2, Now: 1002 * ms},
		Event{Kind: PingReceived, Store: 7, Start: 2, At: 1, Unhealthy: true, Now: 1003 * ms},
		Event{Kind: Ticked, Now: 1005 * ms})

	if !hasProposal(&p.Shares[0]) {
		t.Error("got no proposal to go on without the backup")
	}
}

// Rule R4.
func TestOneUrgedPingAtATimeServesAllEarlierReads(t *testing.T) {
	waits := func(at int64) Event { return Event{Kind: ResponseWaits, At: at * ms} }
	pong := func(at int64) Event { return Event{Kind: PongReceived, Store: 7, At: at * ms, Claims: claimsIn(1)} }
	p := sessionAt(0, inSync, 1000*ms)

	for _, c := range []struct {
		name         string
		now          int64
		event        Event
		pings, urged bool
	}{
		{"the first lease", 1001, pong(1000), false, false},
		{"a read before the last ping", 1002, waits(999), false, false},
		{"a read at the time of the last ping", 1003, waits(1000), true, true},
		{"a read while that ping is unanswered", 1005, waits(1004), false, false},
		{"an earlier read of another loop", 1006, waits(1002), false, false},
		{"the pong", 1007, pong(1003), true, true},
		{"the last pong", 1008, pong(1007), false, false},
		{"a read whose ping is lost", 1010, waits(1009), true, true},
		{"the regular ping", 1020, Event{Kind: Ticked}, true, false},
		{"a read before its pong", 1022, waits(1021), false, false},
		{"its pong", 1023, pong(1020), true, true},
	} {
		var out []Effect
		c.event.Now = c.now * ms
		p, out = stepAll(p, c.event)

		n, ping := countEffects(out, SendPing)
		if (n == 1) != c.pings || ping.Urged != c.urged || c.pings && len(ping.Claims) != 1 {
			t.Errorf("%s: got %+v, want a ping: %t, urged: %t", c.name, out, c.pings, c.urged)
		}
		if _, lease := countEffects(out, TellLease); c.event.Kind == PongReceived && lease.At != c.event.At {
			t.Errorf("%s: the lease confirms the time %d, want that of the ping", c.name, lease.At)
		}
	}
}
