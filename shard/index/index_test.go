package index

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"tandem/shard"
)

var layout = shard.Layout{Nodes: 3, Shards: 1}

const both = shard.IndexSet(1<<shard.NumIndexes - 1)

// model is a replica that counts how often each index record was added, so that a change applied twice is detected.
type model struct {
	state   State
	users   map[string]shard.Record
	log     []shard.Entry
	records map[Change]int
}

func (m *model) store(changes []Change) {
	for _, c := range changes {
		delta := map[bool]int{false: 1, true: -1}[c.Remove]
		c.Remove = false
		if c.Index == shard.EmailIndex {
			c.Row.Group = 0
		} else {
			c.Row.EmailHash = 0
		}
		if m.records[c] += delta; m.records[c] == 0 {
			delete(m.records, c)
		}
	}
}

func (m *model) write(rng *rand.Rand, known bool) {
	e := shard.Entry{Result: shard.Created, ID: fmt.Sprint(rng.IntN(60)), Email: []string{"", "a", "A", "b"}[rng.IntN(4)],
		Group: rng.Int64N(3)}
	if old, exists := m.users[e.ID]; exists {
		e.Result = shard.Updated
		if rng.IntN(3) == 0 {
			e = shard.Entry{Result: shard.Deleted, ID: e.ID}
		}
		if known {
			e.Before = shard.Before{Known: true, EmailHash: shard.EmailHash(old.Email), Group: old.Group}
		}
	}

	m.users[e.ID] = shard.Record{ID: e.ID, Email: e.Email, Group: e.Group}
	if e.Result == shard.Deleted {
		delete(m.users, e.ID)
	}
	m.log = append(m.log, e)

	var changes []Change
	m.state, changes = Maintain(m.state, layout, []shard.Entry{e}, nil)
	m.store(changes)
}

// runTask carries out the next task, with some writes between its scan and its end.
func (m *model) runTask(rng *rand.Rand, enabled shard.IndexSet, writes int) {
	task := NextTask(m.state, enabled)
	task.End = min(task.End, task.First+1+int16(rng.IntN(100)))
	task.Seen = uint64(len(m.log))
	for _, c := range Derive(Progress{0, task.End}, layout, slices.Collect(maps.Values(m.users)), nil) {
		if int16(c.Row.Bucket) >= task.First {
			task.Rows = append(task.Rows, c.Row)
		}
	}

	for range writes {
		m.write(rng, rng.IntN(50) > 0)
	}

	before := m.state
	var changes []Change
	m.state, changes = Finish(m.state, &task, layout, m.log[task.Seen:], nil)
	if m.state.Clears > before.Clears {
		maps.DeleteFunc(m.records, func(c Change, _ int) bool { return shard.HasIndex(task.Indexes, c.Index) })
	}
	m.store(changes)
}

func TestIndexesFollowTheUsers(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 0))
		m := model{users: map[string]shard.Record{}, records: map[Change]int{}}

		enabled := shard.IndexSet(0)
		for step := range 60 {
			writes := rng.IntN(20)
			switch {
			case step >= 40:
				enabled, writes = both, 0
			case rng.IntN(8) == 0:
				enabled = shard.IndexSet(rng.IntN(int(both) + 1))
			}
			m.runTask(rng, enabled, writes)

			want := model{records: map[Change]int{}}
			want.store(Derive(m.state.Progress, layout, slices.Collect(maps.Values(m.users)), nil))
			got := maps.Clone(m.records)
			maps.DeleteFunc(got, func(c Change, _ int) bool { return m.state.Progress[c.Index] == Stale })
			if !maps.Equal(got, want.records) {
				t.Fatalf("seed %d, step %d, progress %v: got %v, want %v", seed, step, m.state.Progress, got, want.records)
			}
		}

		if m.state.Ready != both || NextTask(m.state, both).Action != Idle {
			t.Fatalf("seed %d: got %+v in the end, want both indexes ready", seed, m.state)
		}
	}
}

func TestARejectedIndexIsRebuilt(t *testing.T) {
	s := Load(Progress{Complete, Complete})
	group := shard.IndexBit(shard.GroupIndex)

	if late, _ := Finish(s, &Task{Action: Reject, Indexes: group, Serial: s.Serial + 1}, layout, nil, nil); late != s {
		t.Errorf("a verdict on another state changed %+v to %+v", s, late)
	}

	s, _ = Finish(s, &Task{Action: Reject, Indexes: group, Serial: s.Serial}, layout, nil, nil)
	if next := NextTask(s, both); s.Ready != both&^group || s.Faults != 1 || next.Action != Clear || next.Indexes != group {
		t.Errorf("got %+v and the task %+v, want the group index to be cleared", s, next)
	}
}
