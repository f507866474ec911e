package router

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/gateway/gatewaytest/fake"
	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire"
)

// resizedSet returns a set in which slot 1 is empty and db-4 is joining. Its only shard is on nodes 0 and 2.
func resizedSet() ViewSet {
	slots := []shard.Slot{{Name: "db-0", Status: shard.SlotActive}, {}, {Name: "db-2", Status: shard.SlotActive},
		{Name: "db-3", Status: shard.SlotActive}, {Name: "db-4", Status: shard.SlotJoining}}
	return ViewSet{Heard: true, Cluster: [16]byte{1}, Views: []shard.View{{Epoch: 5, Leader: 0, Backup: 2, InSync: true}},
		Topology: shard.Topology{Roster: shard.Roster{Revision: 3, Slots: slots}}, Changed: make(chan struct{})}
}

func TestMergeViewsAfterNodesChanged(t *testing.T) {
	for name, c := range map[string]struct {
		view             wire.View
		unheard          bool
		adopted, invalid bool
	}{
		"any pair":                {view: wire.View{Epoch: 6, Leader: 4, Backup: 0}, adopted: true},
		"an old view":             {view: wire.View{Epoch: 4, Leader: 1, Backup: 0}},
		"the same epoch":          {view: wire.View{Epoch: 5, Leader: 3, Backup: 0}},
		"in place of a guess":     {view: wire.View{Epoch: 5, Leader: 3, Backup: 0}, unheard: true, adopted: true},
		"an empty slot":           {view: wire.View{Epoch: 6, Leader: 0, Backup: 1}, invalid: true},
		"no such slot":            {view: wire.View{Epoch: 6, Leader: 5, Backup: 0}, invalid: true},
		"a number that overflows": {view: wire.View{Epoch: 6, Leader: 1 << 63, Backup: 0}, invalid: true},
		"one node twice":          {view: wire.View{Epoch: 6, Leader: 3, Backup: 3}, invalid: true},
	} {
		set := resizedSet()
		set.Heard = !c.unheard
		views, _, err := mergeViews(shard.Layout{Nodes: 3, Shards: 1}, &set, []wire.View{c.view})
		if adopted := fake.WireViews(views)[0] == c.view; adopted != c.adopted || errors.Is(err, errInvalidViews) != c.invalid {
			t.Errorf("%s: got %v, %v", name, views, err)
		}
	}
}

func TestRetryFollowsTheCurrentPair(t *testing.T) {
	before := shard.View{Epoch: 5, Leader: 1, Backup: 2, InSync: true}
	for name, c := range map[string]struct {
		node   int
		view   shard.View
		failed failure
		want   int
	}{
		"the backup has no replica":  {2, before, notHere, 1},
		"the leader has no replica":  {1, before, notHere, 2},
		"the backup was replaced":    {2, shard.View{Epoch: 6, Leader: 1, Backup: 7}, none, 1},
		"both were replaced":         {1, shard.View{Epoch: 9, Leader: 7, Backup: 8}, notHere, 7},
		"the first view was a guess": {1, shard.View{Epoch: 5, Leader: 7, Backup: 8}, none, 7},
		"another cluster's view":     {1, shard.View{Epoch: 1, Leader: 7, Backup: 8}, notHere, 7},
	} {
		got := planRetry(retryState{view: before, node: c.node, waiting: true}, c.view, c.failed, 0)
		if got.node != c.want || got.waiting {
			t.Errorf("%s: got %+v, want a retry at node %d", name, got, c.want)
		}
	}
}

// After a shard has moved, its new leader's rejection of a write is not final while an earlier attempt at a former
// replica may still execute the write (rule R20).
func TestRejectionAfterAMoveAwaitsTheEarlierAttempt(t *testing.T) {
	set := resizedSet()
	former, current := testLink(), testLink()
	set.Nodes = []Node{0: {Links: []*Link{former}}, 3: {Links: []*Link{current}}, 4: {}}
	router := &Router{Config: Config{Deadline: ample, Try: ample, SlowRequest: ample, Links: 1}, Views: NewViews(set),
		gate: gateWith(0), metrics: NoMetrics()}

	go func() {
		respond := func(r request, result shard.Result) {
			r.reply <- reply{message: &wire.Message{Kind: wire.Outcome, Result: result}, attempt: r.attempt, to: r.to}
		}
		first := <-former.requests
		set.Views = []shard.View{{Epoch: 9, Leader: 3, Backup: 4}}
		publishViews(router, set)
		respond(<-current.requests, shard.Exists)
		respond(first, shard.Created)
	}()

	w := NextWave(nil, 1)
	w.Operations[0].Message = wire.Message{Kind: wire.Write, Op: shard.Create}
	if got := Do(router, w, host.Clock())[0].Outcome; got.Err != nil || got.Message.Result != shard.Created {
		t.Errorf("got %+v, %v; want the result Created", got.Message, got.Err)
	}
}

func TestWriteToEmptySlotsIsCertainlyNotExecuted(t *testing.T) {
	set := resizedSet()
	set.Nodes = []Node{{Name: "node 0"}, {}, {Name: "node 2"}}
	router := &Router{Config: Config{Deadline: 200 * time.Millisecond, Try: ample, Links: 1}, Views: NewViews(set),
		gate: gateWith(0), metrics: NoMetrics()}

	w := NextWave(nil, 1)
	w.Operations[0].Message = wire.Message{Kind: wire.Write, Op: shard.Create}
	got := Do(router, w, host.Clock())[0]
	if !errors.Is(got.Outcome.Err, ErrDeadline) || got.uncertain {
		t.Errorf("got %v, uncertain = %v; want a certain failure at the deadline", got.Outcome.Err, got.uncertain)
	}
}

func TestExpectedOutagesAreNotLogged(t *testing.T) {
	var log strings.Builder
	router := &Router{Views: NewViews(resizedSet()), outages: make(chan outage, 4),
		log: slog.New(slog.NewTextHandler(&log, nil))}
	for _, node := range []string{"db-1", "db-4", "db-0"} {
		router.outages <- outage{node: node, kind: outageLost, err: errors.New("lost"), at: time.Now()}
	}
	router.outages <- outage{node: "db-4", kind: string(shard.OtherShards), err: errors.New("shards"), at: time.Now()}
	close(router.outages)
	logOutages(router, time.Now())

	got := strings.Split(strings.TrimSpace(log.String()), "\n")
	if want := []string{"peer=db-0 error=lost", "peer=db-4 error=shards"}; !slices.EqualFunc(got, want, strings.Contains) {
		t.Errorf("got log %q, want %q", got, want)
	}
}

func TestRemovedNodesAreRememberedUntilTheirNamesReturn(t *testing.T) {
	router := &Router{Views: NewViews(resizedSet())}
	publish := func(names ...string) []string {
		set := CurrentViews(router.Views)
		set.Topology.Slots = nil
		for _, name := range names {
			set.Topology.Slots = append(set.Topology.Slots, shard.Slot{Name: name, Status: shard.SlotActive})
		}
		publishNodes(router, set, nil)

		return shard.NamesOf(router.Views.Load().Removed)
	}

	if got := publish("db-0", "db-2"); !slices.Equal(got, []string{"db-3", "db-4"}) {
		t.Errorf("got %v, want db-3 and db-4", got)
	}
	if got := publish("db-0", "db-3"); !slices.Equal(got, []string{"db-4", "db-2"}) {
		t.Errorf("got %v, want db-4 and db-2", got)
	}
	for i := range maxRemoved {
		publish(strings.Repeat("x", i+1))
	}
	if got := publish(); len(got) != maxRemoved || got[0] != "x" {
		t.Errorf("got %v, want the last %d", got, maxRemoved)
	}
}
