package router

import (
	"errors"
	"os"
	"syscall"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/fake"
	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire"
)

// The times of an operation that began at 0.
const onTime, late = int64(Budget / 2), int64(2 * time.Second)

func patientConfig() Config {
	return Config{Deadline: 5 * time.Second, Patience: 5*time.Second - Budget, Try: 50 * time.Millisecond,
		MaxTry: time.Second, Links: 2}
}

// pendingWrite returns a wave with a write that began at 0, and a pass of Do for it. The nodes have no links.
func pendingWrite(now int64) (*Wave, *pass) {
	p := &pass{now: now, deadline: int64(5 * time.Second),
		views: &ViewSet{Views: []shard.View{{Leader: 0, Backup: 1, InSync: true}}, Nodes: make([]Node, 2)}}
	w := NextWave(nil, 1)
	w.Operations[0].Message = wire.Message{Kind: wire.Write, Op: shard.Delete}
	startOperation(w, &w.Operations[0], 0, p)

	return w, p
}

func TestOnlyALateWriteGetsLongerToStart(t *testing.T) {
	for now, want := range map[int64]time.Duration{onTime: 50 * time.Millisecond, late: time.Second} {
		w, p := pendingWrite(now)
		w.Operations[0].overdue = 9
		sendAttempt(&Router{Config: patientConfig()}, w, 0, p)

		if got := time.Duration(w.Operations[0].open[0].startBy - now); got != want-attemptMargin {
			t.Errorf("at %v: got %v, want %v", time.Duration(now), got, want-attemptMargin)
		}
	}
}

// If responses take longer than an attempt's timeout, each finds a newer attempt open (rule R20).
func TestALateRejectionWaitsForTheOpenAttempts(t *testing.T) {
	for name, c := range map[string]struct {
		now, age  int64
		wantsMore bool
	}{
		"on time":                {now: onTime, age: 1, wantsMore: true},
		"late":                   {now: late, age: 1, wantsMore: false},
		"the attempt is expired": {now: late, age: int64(time.Second), wantsMore: true},
	} {
		w, p := pendingWrite(c.now)
		op := &w.Operations[0]
		op.open = []attempt{{sent: c.now - c.age}}
		op.pending = 1
		recordFailure(op, ambiguous, errUnfinished, 0)
		sendAttempt(&Router{Config: patientConfig()}, w, 0, p)

		if sent := op.pending > 1; sent != c.wantsMore {
			t.Errorf("%s: sent another attempt: got %t, want %t", name, sent, c.wantsMore)
		}
	}
}

func TestALateRequestPausesLonger(t *testing.T) {
	for now, want := range map[int64]time.Duration{onTime: unavailablePause, late: unavailablePause + maxLatePause} {
		w, p := pendingWrite(now)
		scheduleOrGiveUp(&Router{Config: patientConfig()}, &w.Operations[0], unavailable, false, p)

		if got := time.Duration(w.Operations[0].retry.due - now); got != want {
			t.Errorf("at %v: got a pause of %v, want %v", time.Duration(now), got, want)
		}
	}
}

func TestADiskErrorEndsARequestOnlyAfterASlowTakeover(t *testing.T) {
	for now, want := range map[int64]error{onTime: nil, int64(time.Second): nil, late: ErrUnavailable} {
		w, p := pendingWrite(now)
		scheduleOrGiveUp(&Router{Config: patientConfig()}, &w.Operations[0], diskError, false, p)

		if got := w.Operations[0].Outcome.Err; !errors.Is(got, want) {
			t.Errorf("at %v: got %v, want %v", time.Duration(now), got, want)
		}
	}
}

func TestOnlyALateQueryGetsLongAttempts(t *testing.T) {
	j := Job{Deadline: int64(ListDeadline), caller: Caller{Timeout: ListDeadline, Round: Budget}}
	for now, want := range map[int64]time.Duration{0: Budget, onTime: Budget, late: ListDeadline} {
		if got := time.Duration(attemptEnd(&j, now)); got != want {
			t.Errorf("at %v: got an attempt until %v, want %v", time.Duration(now), got, want)
		}
	}

	Hurry(&j)
	if got := time.Duration(attemptEnd(&j, late)); got != Budget {
		t.Errorf("under overload: got an attempt until %v, want %v", got, Budget)
	}
}

func TestALateCountReturnsToAnUnresponsiveNode(t *testing.T) {
	r := newUniqueRig(t, ample)
	r.store.Fill(100)
	r.nodes[1].SetHook(func(*wire.Message) (fake.Action, *wire.Message) {
		return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.Unavailable, Text: "no lease"}
	})
	excluded := NewExclusions()
	excluded.unresponsive[0], excluded.isLate = true, true

	if got, err := CountAll(r.router, shard.Filter{}, excluded, 0, host.Clock()+int64(ample), nil); got.Total != 100 {
		t.Errorf("counted %d users, %v, want 100", got.Total, err)
	}
}

func TestALongAttemptCanBeCanceled(t *testing.T) {
	canceled := make(chan struct{})
	close(canceled)
	sent := exchange{nodes: []Node{{Name: "db-0"}}, frames: []NodeFrame{{}}}

	if _, _, err := awaitAll(&Router{}, sent, host.Clock()+int64(time.Hour), canceled); err == nil {
		t.Error("got no error")
	}
}

func TestSlackDelaysTheEndOfASilentConnection(t *testing.T) {
	for _, slack := range []int{0, 50} {
		h, ticks := heartbeat{awaiting: 1, slack: slack}, 0
		for dead := false; !dead; ticks++ {
			_, dead = advanceHeartbeat(&h, false, true)
		}

		if ticks != pongTicks+slack {
			t.Errorf("with a slack of %d: closed after %d ticks", slack, ticks)
		}
	}
}

func TestSlackExcusesOnlyTimeouts(t *testing.T) {
	const down = 2 * unreachableAfter
	if isUnreachable(down, os.ErrDeadlineExceeded, time.Second) {
		t.Error("a slow node on a busy machine counts as unreachable")
	}
	if !isUnreachable(down, os.ErrDeadlineExceeded, 0) {
		t.Error("a silent node on a quiet machine counts as reachable")
	}
	if !isUnreachable(down, syscall.ECONNREFUSED, time.Second) {
		t.Error("a stopped node on a busy machine counts as reachable")
	}
}

func TestAPausedNodeIsNotUnreachable(t *testing.T) {
	const pause = 2200 * time.Millisecond
	if isUnreachable(pause, os.ErrDeadlineExceeded, 0) {
		t.Errorf("a node counts as unreachable during a pause of %v", pause)
	}
}
