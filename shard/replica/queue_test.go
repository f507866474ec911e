package replica

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/shard"
)

const attemptTime = int64(100 * time.Millisecond)

var (
	smallUser = shard.Record{ID: "small"}
	largeUser = shard.Record{ID: "large", Attributes: `{"follows":[` + strings.Repeat("1000,", 3000) + `1]}`}
)

// attempt returns an attempt of write number n, which is also its caller.
func attempt(n int, user shard.Record, now int64, edits ...shard.Edit) Event {
	change := shard.Change{Request: shard.RequestID{1, byte(n), byte(n >> 8)}, Op: shard.Update, ID: user.ID, Edits: edits}

	return Event{Kind: WriteAsked, Change: change, Caller: n, Now: now, Deadline: now + attemptTime,
		Lookup: Lookup{Current: user, Exists: true}}
}

// crowded returns a leader that is alone, and has no room for another write of a large user. Those writes have numbers
// from 1000 on.
func crowded() State {
	r := replicaAt(0, shard.View{Epoch: 1, Backup: 1}, 0)
	for n := 1000; pendingText(&r) < maxPendingText; n++ {
		r, _ = drive(r, attempt(n, largeUser, 1))
	}

	return r
}

// storeOne has the disk store a leader's oldest pending write. It returns the callers of the writes that then begin.
func storeOne(r State, now int64) (_ State, began []int) {
	r, _ = drive(r, Event{Kind: DiskStored, Now: now, LSN: r.Log.Applied + 1})
	for e := Resume(&r, &Turn{}, now); e != nil; e = Resume(&r, &Turn{}, now) {
		e.Now = now
		r, _ = drive(r, *e)
		began = append(began, e.Caller.(int))
	}

	return r, began
}

func isPending(r *State, n int) bool {
	return slices.ContainsFunc(r.Leading.Pending, func(p Pending) bool { return p.Caller == n })
}

func TestWaitingWritesBeginInOrderOfArrival(t *testing.T) {
	r, effects := drive(crowded(), attempt(1, largeUser, 1), attempt(2, largeUser, 2), attempt(3, smallUser, 3))
	if count(effects, Answer) != 0 || isPending(&r, 1) || !isPending(&r, 3) {
		t.Fatalf("got the effects %+v, want the large writes to wait, and the small one to pass them", effects)
	}

	// There is room now, but a newcomer must not take it.
	r, _ = drive(r, Event{Kind: DiskStored, Now: 4, LSN: r.Log.Applied + 1}, attempt(4, largeUser, 4))

	var order []int
	for range 3 {
		var began []int
		r, began = storeOne(r, 5)
		order = append(order, began...)
	}
	if !slices.Equal(order, []int{1, 2, 4}) || len(r.Queue) != 0 {
		t.Errorf("got the order %v and the queue %+v, want 1, 2 and 4, and no tickets left", order, r.Queue)
	}
}

func TestARetryKeepsItsPlace(t *testing.T) {
	const later = attemptTime - TellEvery
	r, effects := drive(crowded(), attempt(1, largeUser, 1), attempt(2, largeUser, later), Event{Kind: Ticked, Now: later})
	if fx := lastEffect(t, effects, Answer); count(effects, Answer) != 1 || fx.Caller != 1 || fx.Reply.Refusal != shard.Busy {
		t.Fatalf("got the effects %+v, want write 1 refused before its deadline", effects)
	}

	r, _ = drive(r, attempt(1, largeUser, later))
	if _, began := storeOne(r, later); !slices.Equal(began, []int{1}) {
		t.Errorf("the writes %v have begun, want the retry", began)
	}
}

func TestAClientThatIsGoneHoldsNobodyUp(t *testing.T) {
	r, _ := drive(crowded(), attempt(1, largeUser, 1), Event{Kind: Ticked, Now: attemptTime},
		attempt(2, largeUser, attemptTime))

	r, began := storeOne(r, attemptTime)
	r, _ = drive(r, Event{Kind: Ticked, Now: attemptTime + ticketLife})
	if !slices.Equal(began, []int{2}) || len(r.Queue) != 0 {
		t.Errorf("the writes %v have begun, and the queue is %+v; want write 2, and no tickets left", began, r.Queue)
	}
}

// A connection expects exactly one response to each request.
func TestEveryQueuedAttemptIsAnsweredOnce(t *testing.T) {
	r, refused := crowded(), 0
	for n := range maxTickets + 5 {
		var effects []Effect
		r, effects = drive(r, attempt(2000+n, largeUser, 1), attempt(2000+n, largeUser, 2))
		refused += count(effects, Answer)
	}
	queued := len(r.Queue)

	_, effects := drive(r, Event{Kind: Ticked, Now: attemptTime})
	if got := refused + count(effects, Answer); got != 2*(maxTickets+5) || queued != maxTickets {
		t.Errorf("got %d responses and %d tickets, want %d and %d", got, queued, 2*(maxTickets+5), maxTickets)
	}
}

func TestCostlyWritesDelayOnlyEachOther(t *testing.T) {
	remove := shard.Edit{Op: shard.Remove, Path: `"follows"`, Value: "[7]"}
	r, effects := drive(replicaAt(0, shard.View{Epoch: 1, Backup: 1}, 0), attempt(1, largeUser, 1, remove))

	var turn Turn
	turn[lastEffect(t, effects, Charge).Lane] = laneTime
	for _, e := range []Event{attempt(2, largeUser, 1, remove), attempt(3, largeUser, 1), attempt(4, smallUser, 1, remove)} {
		e.Turn = turn
		r, _ = drive(r, e)
	}
	if isPending(&r, 2) || !isPending(&r, 3) || !isPending(&r, 4) || Resume(&r, &turn, 1) != nil {
		t.Fatalf("got the queue %+v, want only write 2 to wait for the next turn", r.Queue)
	}

	if _, began := storeOne(r, 2); !slices.Equal(began, []int{2}) {
		t.Errorf("in the next turn, the writes %v have begun, want write 2", began)
	}
}

// Nothing was decided about a queued write, so it is judged by the view and the time in which it is resumed.
func TestAQueuedWriteIsCheckedAgain(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile Event
		now       int64
		want      shard.Refusal
	}{
		"its leader was replaced": {learn(shard.View{Epoch: 2, Leader: 1}), 2, shard.NotLeader},
		"its deadline has passed": {Event{Kind: DiskStored, LSN: math.MaxUint64}, 2 * attemptTime, shard.Overdue},
	} {
		r, _ := drive(crowded(), attempt(1, largeUser, 1), c.meanwhile)
		e := Resume(&r, &Turn{}, c.now)
		e.Now = c.now

		r, effects := drive(r, *e)
		if fx := lastEffect(t, effects, Answer); fx.Reply.Refusal != c.want || isPending(&r, 1) {
			t.Errorf("%s: got the reply %+v, want the refusal %d", name, fx.Reply, c.want)
		}
	}
}
