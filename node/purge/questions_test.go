package purge

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/space"
)

func TestOnlyACopyOfAServedShardGetsAnAnswer(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	own := shard.View{Epoch: 1, Leader: w.Self, Backup: 1, InSync: true}
	serving := replica.State{Known: true, View: own, LeaseUntil: 1 << 62, Confirmed: 1 << 62}
	corrupt := serving
	corrupt.Damage.Reason = "a bad block"
	var states atomic.Pointer[[]replica.State]
	states.Store(&[]replica.State{serving})
	fakeLoops(t, w, &states)
	w.Roster.Load().Slots = w.Roster.Load().Slots[:1] // nothing runs at the others' addresses

	w.Aside.Store(&[]store.AsideCopy{{Path: "served"}, {Path: "elsewhere", Shard: 1}, {Path: "no shard", Shard: 9999}})
	go RunQuestions(w)
	nodetest.Await(t, "an answer", func() bool { return (*w.Answers.Load())["served"].Better == 2 })
	if got := *w.Answers.Load(); len(got) != 1 {
		t.Errorf("got the answers %+v, want one", got)
	}

	states.Store(&[]replica.State{corrupt})
	nodetest.Await(t, "the answer to be withdrawn", func() bool { return len(*w.Answers.Load()) == 0 })
}

func TestAllNodesAreAskedOnlyWhileNoAnswerIsCurrent(t *testing.T) {
	copies := []store.AsideCopy{{Path: "a"}, {Path: "lost", Kind: replica.Proof}}
	served := replica.LeaderAnswer{Verdict: replica.Verdict{Better: 2}, From: 1, Until: 10}
	answers := map[string]replica.LeaderAnswer{"a": served}

	for _, c := range []struct{ node, now, want int }{{1, 9, 1}, {2, 9, 0}, {2, 10, 1}} {
		if got := subjectsFor(c.node, copies, answers, int64(c.now)); len(got) != c.want {
			t.Errorf("%+v: got the subjects %+v", c, got)
		}
	}

	silent := nodeAnswers{node: 2, answers: map[string]replica.LeaderAnswer{"a": {From: 2, Until: 20}}}
	if got := mergeAnswers(answers, silent, copies); !maps.Equal(got, answers) {
		t.Errorf("got the answers %+v after a node that does not lead has responded", got)
	}
}

func TestAPurgeSaysWhichCopiesItHasSpared(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	path := filepath.Join(w.Config.Data, "dropped-20260102T150405.000Z-lost-writes-shard-02")
	if err := os.Mkdir(path, 0o700); err != nil {
		t.Fatal(err)
	}

	spared, err := expireCopies(w.Config.Data, w.Purges.Copies)
	if got := *w.Purges.Copies.Load(); err != nil || !slices.Equal(got, []string{path}) {
		t.Fatalf("ended the time of %q, with the error %v", got, err)
	}

	report := reportPurge(&w.Node, purgeProgress{spared: spared}, 0)
	for _, want := range []string{"that shard 2 has lost", "export '" + path, "forget '" + path} {
		if report.State != space.PurgeDone || !strings.Contains(report.Detail, want) {
			t.Errorf("got %+v, want %q", report, want)
		}
	}

	var s schedule
	if endRound(&s, report); s.status.Error != "" {
		t.Errorf("got the error %q, which would repeat the purge", s.status.Error)
	}
}
