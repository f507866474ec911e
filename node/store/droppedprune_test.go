package store

import (
	"math"
	"path/filepath"
	"slices"
	"testing"

	"tandem/shard"
	"tandem/shard/replica"
)

const askedAt, pruneTime = 50, 100

// pruneWith prunes the dropped copies in dir, on each of which the same answer was given.
// Any reason to erase them was found before the question.
func pruneWith(t *testing.T, dir string, answer replica.LeaderAnswer, p AsidePruning) (kept []AsideCopy, removed []string) {
	t.Helper()
	copies, err := AsideCopies(dir)
	mustDo(t, err)

	p.Answers, p.Clock = map[string]replica.LeaderAnswer{}, func() int64 { return pruneTime }
	for _, c := range copies {
		p.Answers[c.Path] = answer
		p.Known = append(p.Known, AsideCopy{Path: c.Path, DueAt: askedAt - 1})
	}
	p.Dir = dir
	pruned := PruneAsideCopies(p)
	mustDo(t, pruned.Err)

	return pruned.Kept, pruned.Removed
}

func answerOf(better int, lostWrites bool, until int64) replica.LeaderAnswer {
	return replica.LeaderAnswer{Verdict: replica.Verdict{Better: better, LostWrites: lostWrites},
		Asked: askedAt, Until: until}
}

func TestEveryReasonToEraseADroppedCopyNeedsAnAnswer(t *testing.T) {
	const current = pruneTime + 1

	for kind, tag := range asideTags {
		name := droppedPrefix + "20260102T150405.000Z-4.12" + tag + "shard-07"
		for answer, goes := range map[replica.LeaderAnswer][]string{
			{}:                            nil,
			answerOf(2, false, pruneTime): nil,
			answerOf(2, true, current):    nil,
			answerOf(1, false, current):   {"room"},
			answerOf(2, false, current):   {"room", "time", "purge"},
		} {
			for _, reason := range []string{"none", "room", "time", "purge"} {
				dir := t.TempDir()
				createFiles(t, dir, name+"/CURRENT")
				p := map[string]AsidePruning{
					"none":  {KeepFor: 10},
					"room":  {KeepFor: 10, Shortfall: 1},
					"time":  {KeepFor: 10, Ages: shard.Ages{Run: 10, Since: map[string]int64{name: 0}}},
					"purge": {KeepFor: 10, Purged: []string{filepath.Join(dir, name)}},
				}[reason]

				mayGo := func(reason string) bool { return kind != int(replica.Proof) && slices.Contains(goes, reason) }
				kept, _ := pruneWith(t, dir, answer, p)
				left, _ := ListDir(dir)
				if len(left) != len(kept) || (len(left) == 0) != mayGo(reason) {
					t.Errorf("%s, reason %s, answer %+v: got %q on the disk, and %+v", name, reason, answer, left, kept)
				}
				if len(kept) > 0 && (kept[0].Yields != mayGo("room") || kept[0].Needed == mayGo("time")) {
					t.Errorf("%s, answer %+v: got the report %+v", name, answer, kept[0])
				}
			}
		}
	}
}

// The answer never expires, as on a node whose clock has stood still.
func TestADroppedCopyWaitsForTheAnswerToALaterQuestion(t *testing.T) {
	dir, name := t.TempDir(), "dropped-20260102T150405.000Z-4.12-shard-07"
	createFiles(t, dir, name+"/CURRENT")

	var known []AsideCopy
	for _, c := range []struct {
		name                  string
		shortfall, asked, now int64
		goes                  bool
	}{
		{"no reason", 0, 10, 11, false},
		{"a reason after the question", 1, 10, 20, false},
		{"the reason has passed", 0, 25, 30, false},
		{"it is back", 1, 35, 40, false},
		{"a question at that time", 1, 40, 50, false},
		{"a later question", 1, 41, 60, true},
	} {
		answer := replica.LeaderAnswer{Verdict: replica.Verdict{Better: 2}, Asked: c.asked, Until: math.MaxInt64}
		pruned := PruneAsideCopies(AsidePruning{Dir: dir, Known: known, KeepFor: 10, Shortfall: c.shortfall,
			Answers: map[string]replica.LeaderAnswer{filepath.Join(dir, name): answer},
			Clock:   func() int64 { return c.now }})
		if known = pruned.Kept; pruned.Err != nil || (len(pruned.Removed) == 1) != c.goes {
			t.Fatalf("%s: got %+v, want it removed: %t", c.name, pruned, c.goes)
		}
	}
}

func TestACopyWithLostWritesStaysSoWithoutAnAnswer(t *testing.T) {
	dir := t.TempDir()
	createFiles(t, dir, "dropped-20260102T150405.000Z-4.12-leftover-shard-07/CURRENT")
	pruneWith(t, dir, answerOf(1, true, 0), AsidePruning{})

	kept, _ := pruneWith(t, dir, answerOf(2, false, pruneTime+1), AsidePruning{Shortfall: 1})
	want := filepath.Join(dir, "dropped-20260102T150405.000Z-4.12-lost-writes-shard-07")
	if len(kept) != 1 || kept[0].Path != want {
		t.Fatalf("got %+v, want %s", kept, want)
	}
	if c := kept[0]; c.Shard != 7 || c.End != (shard.Position{Epoch: 4, LSN: 12}) {
		t.Errorf("got shard %d and the end %v, want those in the name", c.Shard, c.End)
	}
}

// The names are those of earlier releases, which have no end.
func TestLeftoversYieldFirst(t *testing.T) {
	dir := t.TempDir()
	older, leftover := "dropped-20260102T150405.000Z-shard-07", "dropped-20260103T150405.000Z-leftover-shard-07"
	for _, name := range []string{older, leftover} {
		createFiles(t, dir, name+"/CURRENT")
		mustDo(t, WriteFileAtomic(filepath.Join(dir, name, "CURRENT"), []byte("some bytes")))
	}

	for _, want := range []string{leftover, older} {
		_, removed := pruneWith(t, dir, answerOf(1, false, pruneTime+1), AsidePruning{KeepFor: 10, Shortfall: 1})
		if !slices.Equal(removed, []string{filepath.Join(dir, want)}) {
			t.Errorf("removed %q, want %s", removed, want)
		}
	}
}
