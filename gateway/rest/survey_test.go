package rest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"tandem/gateway/gatewaytest/fake"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/peer"
)

const searchByIndex = "/api/user?filter=group=1%20OR%20group=2"

// surveyedPaths has a query of each kind that surveys the nodes (rule R119).
var surveyedPaths = []string{"/api/user/count", "/api/user", "/api/user/count?group=1", "/api/user?group=1",
	searchByIndex}

// queryFrames sends a query. It returns the frames that the nodes have received, how many nodes have received any, and
// how many the response reports.
func (r *rig) queryFrames(path string, hook fake.Hook) (frames []*wire.Message, asked, touched int) {
	r.T.Helper()
	for _, n := range r.nodes {
		n.SetHook(hook)
	}
	touched, _ = strconv.Atoi(r.Must(200, "GET", path, "").Header.Get("Tandem-Nodes-Touched"))
	for _, n := range r.nodes {
		frames = append(frames, n.Requests()...)
		asked += min(len(n.Requests()), 1)
	}
	return frames, asked, touched
}

func isSurveyed(m *wire.Message) bool { return m.Survey != 0 }

func isOnlySurvey(m *wire.Message) bool { return m.Kind == wire.Count && len(m.Set) == 0 }

// Two nodes can count all shards. Of three nodes that is enough, but of five, a third one must vouch for the views.
func TestAQuerySurveysHalfOfTheNodes(t *testing.T) {
	t.Parallel()
	for nodes, want := range map[int]int{3: 2, 5: 3} {
		r := &resizingRig{rig: newRigWithNodeTimeout(t, ample, ample, ample/4)}
		r.slots = peer.FoundingRoster(r.service.Router.Members).Slots
		r.store.Fill(50)
		r.store.AddIndexes(shard.GroupIndex)
		for node := 3; node < nodes; node++ {
			r.start(node, fmt.Sprint("db-", node), shard.SlotActive)
		}
		r.announce(nil)
		for node := range nodes {
			r.await(node, true)
		}

		revision := shard.RevisionOf(r.store.Views, &r.service.Router.Views.Load().Topology)
		for _, path := range surveyedPaths {
			frames, asked, touched := r.queryFrames(path, nil)
			needsEmptyCounts := nodes == 5
			if asked != want || touched != want || slices.ContainsFunc(frames, isOnlySurvey) != needsEmptyCounts {
				t.Errorf("%d nodes, %s: asked %d and reported %d, want %d", nodes, path, asked, touched, want)
			}
			if slices.ContainsFunc(frames, func(m *wire.Message) bool { return m.Survey != revision }) {
				t.Errorf("%d nodes, %s: a frame lacks the revision %d", nodes, path, revision)
			}
		}
	}
}

func TestARefusedSurveyIsRepeatedAndThenReplaced(t *testing.T) {
	t.Parallel()
	r := newIndexedRig(t)
	r.store.Fill(50)

	// After three refusals the replicas ask their partners, which involves all nodes.
	for refusals, want := range []int{2, 2, 2, 3} {
		var refused atomic.Int64
		frames, _, touched := r.queryFrames("/api/user", func(m *wire.Message) (fake.Action, *wire.Message) {
			if isSurveyed(m) && slices.Contains(m.Set, 0) && refused.Add(1) <= int64(refusals) {
				return fake.Reject, &wire.Message{Kind: wire.Error, Code: wire.Outdated}
			}
			return fake.Respond, nil
		})
		pages := slices.DeleteFunc(frames, func(m *wire.Message) bool { return m.Kind != wire.List })
		if surveyed := slices.ContainsFunc(pages, isSurveyed); touched != want || surveyed != (want == 2) {
			t.Errorf("%d refusals: got %d nodes, want %d; surveyed pages: %v", refusals, touched, want, surveyed)
		}
	}
}

// The nodes know of later views, and the replicas that take the survey's word are deposed.
func TestASearchUsesNothingFromAFailedSurvey(t *testing.T) {
	t.Parallel()
	r := newIndexedRig(t)
	r.store.Fill(50)
	for _, n := range r.nodes {
		n.SetHook(func(m *wire.Message) (fake.Action, *wire.Message) {
			if m.Kind == wire.Search && isSurveyed(m) {
				return fake.Reject, &wire.Message{Kind: wire.Hits, Shard: m.Set[len(m.Set)-1]}
			}
			return fake.Respond, nil
		})
		n.Mutex.Lock()
		n.Views[0].Epoch++
		n.Mutex.Unlock()
	}

	got := r.Must(200, "GET", searchByIndex, "")
	if strings.Count(got.Body, `"id"`) != 2 || got.Header.Get("Tandem-Nodes-Touched") != "3" {
		t.Errorf("got %s %v, want two users from three nodes", got.Body, got.Header)
	}
}

// The leader responds without a confirmation. That is enough only if its backup replica knows of no later views.
func TestAGetSurveysTheBackup(t *testing.T) {
	t.Parallel()
	r := newRigWithNodeTimeout(t, ample, ample, ample/4)
	id := r.idLedBy(0, "u")
	r.store.Put(shard.Record{ID: id})
	if frames, _, touched := r.queryFrames("/api/user/"+id, nil); len(frames) != 1 || touched != 2 {
		t.Errorf("got %d attempts and %d nodes, want 1 and 2", len(frames), touched)
	}

	r.nodes[1].Mutex.Lock()
	r.nodes[1].Views[0].Epoch++
	r.nodes[1].Mutex.Unlock()
	frames, _, touched := r.queryFrames("/api/user/"+id, func(m *wire.Message) (fake.Action, *wire.Message) {
		if isSurveyed(m) {
			return fake.Reject, &wire.Message{Kind: wire.Outcome, Result: shard.Missing, Touched: 1}
		}
		return fake.Respond, nil
	})
	if len(frames) != 2 || touched != 2 {
		t.Errorf("after a later view: got %d attempts and %d nodes, want 2 and 2", len(frames), touched)
	}
}
