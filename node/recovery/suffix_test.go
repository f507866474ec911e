package recovery

import (
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
	"tandem/shard/views"
)

// witnessedCopies returns the data directories of shard 0's backup and of its witness. The backup has the LSNs 1 to 5
// of epoch 1. The witness's suffix starts after the position base. Its entries have base's epoch up to LSN 7, and epoch
// 3 up to LSN 10. The last two reserve a value and delete the first user.
func witnessedCopies(t *testing.T, base shard.Position, missingLSN uint64) []string {
	const ring = "db-0,db-1,db-2,db-3"
	dirs := []string{t.TempDir(), t.TempDir()}
	backup, _, backupMember := newStore(t, dirs[0], 1, ring)
	witness, _, witnessMember := newStore(t, dirs[1], 2, ring)
	saved := views.FoundingEntries(founders, views.Bootstrap{Members: []uint64{memberOf(0), backupMember, witnessMember, memberOf(3)}})

	entries := append(nodetest.Log(0, base.LSN+1, 7, base.Epoch), nodetest.Log(0, 8, 9, 3)...)
	entries[len(entries)-1].ID = shard.ReservationID("email", "ada@example.org")
	entries = append(entries, shard.Entry{Result: shard.Deleted, ID: nodetest.Entry(0, 1, 1).ID, Epoch: 3, LSN: 10})
	suffix := shard.Suffix{Named: 2, Marker: 3, Base: base.LSN, End: 10, History: []shard.Position{base, {Epoch: 3, LSN: 8}}}

	witness, err := store.AddFamilies(witness, []int{0, 3})
	must(t, err)
	part := store.SuffixPart(0, store.FamilyID(witness, 0), &shard.Suffix{}, &replica.Effect{Suffix: &suffix, Entries: entries})
	must(t, store.WriteBatch(witness, store.JoinParts(nil, []store.Part{part})))
	nodetest.Overwrite(t, witness, 0, nodetest.SuffixKey(missingLSN), "")
	must(t, store.FlushShard(witness, 0))

	fillStore(t, backup, dirs[0], saved, map[int]int{0: 5})
	fillStore(t, witness, dirs[1], saved, nil)

	return dirs
}

// planFor returns the plan for some directories, and its report.
func planFor(t *testing.T, dirs []string) (Plan, string) {
	var all []Found
	for _, dir := range dirs {
		found, err := Inspect(dir)
		must(t, err)
		all = append(all, found...)
	}

	p, err := MakePlan(all, testNow)
	must(t, err)
	var report strings.Builder
	must(t, Report(&report, p))

	return p, report.String()
}

func TestRecoverAppendsAWitnessSuffix(t *testing.T) {
	t.Parallel()
	dirs := witnessedCopies(t, shard.Position{Epoch: 1, LSN: 3}, 0)

	p, report := planFor(t, dirs)
	if !strings.Contains(report, "shard 0 gains 5 writes, up to position 3-10") || len(Regressed(p)) > 0 {
		t.Errorf("got the regressed shards %v and the report\n%s", Regressed(p), report)
	}
	for _, s := range []int{0, 3} {
		if r, held := p.Stores[2].Replicas[s]; held {
			t.Errorf("the witness's column family of shard %d counts as the replica %+v", s, r)
		}
	}

	for range 2 { // a recovery can be repeated
		must(t, Apply(p, time.UnixMilli(testNow)))
		p, report = planFor(t, dirs)

		want := shard.ColdReplica{At: shard.Position{Epoch: 3, LSN: 10}, Users: 7, InSync: true}
		if got := p.Stores[1].Replicas[0]; got != want || strings.Contains(report, "witness's copy") {
			t.Errorf("got %+v, want %+v and no note on the suffix in\n%s", got, want, report)
		}
	}
}

// Rule R108: an index that the delete does not name cannot be maintained.
func TestAnAppendedSuffixMaintainsFieldIndexes(t *testing.T) {
	witness := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0).DB
	backup := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 1, 0).DB

	log := nodetest.Log(0, 1, 4, 1)
	log[2].Result, log[2].ID, log[2].Name = shard.Updated, log[0].ID, "new"
	log[3] = shard.Entry{Result: shard.Deleted, ID: log[1].ID, Epoch: 1, LSN: 4}
	log[2].Replaced = `{"name":["` + log[0].Name + `"],"created":[]}`
	log[3].Replaced = `{"name":["` + log[1].Name + `"]}`

	fields := index.Fields{shard.NumIndexes: "name", "created"}
	state, records := index.Maintain(index.Emptied(index.State{}, index.Enable(0, fields)), nodetest.Layout, log[:2], nil)
	target := nodetest.EmptyCopy(backup, 0)
	part := store.WithIndexChanges(store.EntriesPart(target, log[:2], true, 1), target.Family, records)
	must(t, store.WriteBatch(backup, store.JoinParts(nil, []store.Part{store.WithProgress(part, target.Family, &state.Built)})))
	part, suffix := nodetest.SuffixPart(witness, 0, log[2:]...)
	must(t, store.WriteBatch(witness, store.JoinParts(nil, []store.Part{part})))

	to := openStore{layout: nodetest.Layout}
	to.DB = backup
	must(t, appendSuffix(witness, to, 0, &suffix))

	scan := store.OpenScan(backup, 0)
	defer store.CloseScan(scan)
	if got := nodetest.CorrectIndexes(t, scan); !slices.Equal(got, []string{"name"}) {
		t.Errorf("got the correct indexes %v, want only name", got)
	}

	stored, err := store.GetFrom(scan, []byte(store.MetaIndexes))
	if built := store.DecodeProgress(stored); err != nil || built.Progress[shard.NumIndexes+1] != index.Stale {
		t.Errorf("got %+v and the error %v, want created to be stale", built, err)
	}
}

func TestRecoverReportsASuffixThatItCannotUse(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		base    shard.Position
		missing uint64
		want    string
	}{
		"a gap before it": {shard.Position{Epoch: 1, LSN: 6}, 0, "has 4 of them"},
		"another history": {shard.Position{Epoch: 2, LSN: 3}, 0, "has 7 of them"},
		"a missing entry": {shard.Position{Epoch: 1, LSN: 3}, 8, "has 5 of them"},
	} {
		p, report := planFor(t, witnessedCopies(t, c.base, c.missing))

		reported := strings.Contains(report, "shard 0 loses the writes up to position 3-10") && strings.Contains(report, c.want)
		if !reported || len(p.Completions) > 0 || !slices.Equal(Regressed(p), []int{0}) {
			t.Errorf("%s: got the regressed shards %v and the report\n%s", name, Regressed(p), report)
		}
	}
}

// A node that was a witness while no writes arrived keeps an empty suffix for some seconds afterwards. That must not be
// reported as lost writes.
func TestRecoverIgnoresASuffixWithoutEntries(t *testing.T) {
	t.Parallel()
	p, _ := planFor(t, witnessedCopies(t, shard.Position{Epoch: 1, LSN: 6}, 0))
	suffix := p.Stores[2].Suffixes[0]
	suffix.Base = suffix.End
	p.Stores[2].Suffixes[0] = suffix

	if regressed, notes := Regressed(p), suffixNotes(p, 0); len(regressed) > 0 || len(notes) > 0 {
		t.Errorf("got the regressed shards %v and the notes %q, want none", regressed, notes)
	}
}

// In a rolling copy, the witness is copied after the backup has returned and caught up. It has meanwhile deleted the
// start of its suffix, so a gap separates the rest from the backup's earlier copy.
func TestRecoverNeedsOnlyASuffixThatStandsInForAReplica(t *testing.T) {
	t.Parallel()
	dirs := witnessedCopies(t, shard.Position{Epoch: 1, LSN: 6}, 0)
	witnessed := shard.View{Epoch: 3, Leader: 0, Backup: 1, Witness: shard.Witness{Node: 2, Named: 2}}
	intact := &shard.ColdReplica{At: shard.Position{Epoch: 1, LSN: 2}, InSync: true}

	for name, c := range map[string]struct {
		known   shard.View         // the witness's last view
		leader  *shard.ColdReplica // the leader's copy; nil if its directory is missing
		refused bool
	}{
		"a rolling copy":                    {shard.View{Epoch: 4, Backup: 1, InSync: true}, intact, false},
		"a rolling copy without the leader": {shard.View{Epoch: 4, Backup: 1, InSync: true}, nil, false},
		"the witness is copied too early":   {witnessed, intact, false},
		"an empty leader":                   {witnessed, &shard.ColdReplica{InSync: true}, false},
		"the leader is missing":             {witnessed, nil, true},
		"the leader is corrupt":             {witnessed, &shard.ColdReplica{InSync: true, Defect: "bad block"}, true},
		"the leader has a new store":        {witnessed, &shard.ColdReplica{}, true},
		"the leader is an unfinished move":  {witnessed, &shard.ColdReplica{At: intact.At, Learner: true}, true},
		"the missing leader went on alone":  {shard.View{Epoch: 4, Backup: 1}, nil, true},
		"a view from before the naming":     {shard.View{Epoch: 1, Backup: 1, InSync: true}, nil, true},
		"the witness has lost its views":    {shard.View{}, intact, true},
	} {
		p, _ := planFor(t, dirs)
		p.Stores[2].State.Views[0] = c.known
		if c.leader != nil {
			p.Stores[0].Replicas = map[int]shard.ColdReplica{0: *c.leader}
		}

		want := "shard 0 does not use the witness's copy"
		if c.refused {
			want = "shard 0 loses the writes up to position 3-10"
		}
		notes := suffixNotes(p, 0)
		if slices.Contains(Regressed(p), 0) != c.refused || len(notes) != 1 || !strings.HasPrefix(notes[0], want) {
			t.Errorf("%s: got the regressed shards %v and the notes %q, want %q", name, Regressed(p), notes, want)
		}
	}
}
