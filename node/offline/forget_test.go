package offline

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
)

// droppedCopy returns the directory of a dropped copy of shard 2, with two table files.
func droppedCopy(t *testing.T, kind replica.AsideKind) string {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 2)
	users := store.EntriesPart(nodetest.EmptyCopy(w.DB, 2), nodetest.Log(2, 1, 5, 1), true, 1)
	suffix, _ := nodetest.SuffixPart(w.DB, 2, nodetest.Log(2, 6, 8, 1)...)

	var err error
	for _, part := range []store.Part{users, suffix} {
		err = errors.Join(err, store.WriteBatch(w.DB, store.JoinParts(nil, []store.Part{part})), store.FlushShard(w.DB, 2))
	}
	dir, asideErr := store.SetCopyAside(w.DB, 2, kind, shard.Position{Epoch: 1, LSN: 8})
	if err := errors.Join(err, asideErr, emptyReplica(w.DB, 2)); err != nil {
		t.Fatal(err)
	}

	return dir
}

// answer lets the node look at a dropped copy, about which a leader has answered.
func answer(dir string, better int, life time.Duration) {
	answers := map[string]replica.LeaderAnswer{
		dir: {Verdict: replica.Verdict{Better: better}, Asked: 1, Until: 1 + int64(life)}}
	clock := func() int64 { return 1 }
	store.PruneAsideCopies(store.AsidePruning{Dir: filepath.Dir(dir), Answers: answers, Clock: clock, KeepFor: 1})
}

func TestForgetRefusesACopyThatIsNeededAndNotExported(t *testing.T) {
	const life = time.Duration(replica.AnswerLife)
	export := func(dir string, shards ...int) {
		_ = Export{Dir: dir, File: filepath.Join(t.TempDir(), "users"), Shards: shards}.Run(io.Discard)
	}
	damage := func(dir string) {
		tables, _ := filepath.Glob(dir + "/*.sst")
		_ = os.Truncate(tables[len(tables)-1], 10)
	}
	var originals []string // by kind; copying one is much cheaper than creating its store
	for kind := range 3 {
		originals = append(originals, droppedCopy(t, replica.AsideKind(kind)))
	}
	all, none := []bool{true, true, true}, []bool{false, false, false}

	for name, c := range map[string]struct {
		before func(dir string)
		goes   []bool // by kind
	}{
		"nothing":                {func(string) {}, none},
		"an export":              {func(dir string) { export(dir) }, all},
		"its shard's export":     {func(dir string) { export(dir, 2) }, all},
		"another shard's export": {func(dir string) { export(dir, 1) }, none},
		"a failed export":        {func(dir string) { _ = Export{Dir: dir, File: dir + "/no/such"}.Run(io.Discard) }, none},
		"a corrupt one's export": {func(dir string) { damage(dir); export(dir) }, none},
		"an outdated export":     {func(dir string) { export(dir); damage(dir) }, none},
		"one better copy":        {func(dir string) { answer(dir, 1, life) }, none},
		"a lapsed answer":        {func(dir string) { answer(dir, 2, 1) }, none},
		"a withdrawn answer":     {func(dir string) { answer(dir, 2, life); answer(dir, 0, 0) }, none},
		"two better copies": {func(dir string) { answer(dir, 2, life) },
			[]bool{replica.Uncertain: true, replica.Leftover: true, replica.Proof: false}},
	} {
		for kind, goes := range c.goes {
			dir := filepath.Join(t.TempDir(), filepath.Base(originals[kind]))
			if err := os.CopyFS(dir, os.DirFS(originals[kind])); err != nil {
				t.Fatal(err)
			}
			c.before(dir)
			err := Forget{Dir: dir}.Run(io.Discard)
			if _, statErr := os.Stat(dir + "/CURRENT"); (err == nil) != goes || (statErr != nil) != goes {
				t.Errorf("%s after %s: got the error %v, want it deleted: %t", filepath.Base(dir), name, err, goes)
			}
			if !goes && (Forget{Dir: dir, Force: true}).Run(io.Discard) != nil {
				t.Errorf("%s after %s: --force has failed", filepath.Base(dir), name)
			}
			if left, _ := filepath.Glob(filepath.Dir(dir) + "/*dropped-*"); len(left) > 0 {
				t.Errorf("after %s, %q remain", name, left)
			}
		}
	}
}

func TestForgetDeletesNoExport(t *testing.T) {
	dir := droppedCopy(t, replica.Proof)
	beside, within := dir+".ndjson", filepath.Join(dir, "users")
	if err := errors.Join(Export{Dir: dir, File: beside}.Run(io.Discard), Export{Dir: dir, File: within}.Run(io.Discard)); err != nil {
		t.Fatal(err)
	}

	if (Forget{Dir: beside, Force: true}).Run(io.Discard) == nil {
		t.Error("an export was taken for a copy")
	}
	err := Forget{Dir: dir}.Run(io.Discard)
	if kept, _ := filepath.Glob(filepath.Dir(dir) + "/files-from-*/*"); err != nil || len(kept) != 1 {
		t.Errorf("got the files %q and the error %v, want only the export", kept, err)
	}
}
