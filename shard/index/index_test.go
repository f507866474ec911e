package index

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"tandem/shard"
	"tandem/shard/search"
)

var layout = shard.Layout{Nodes: 3, Shards: 1}

const both = shard.IndexSet(1<<shard.NumIndexes - 1)

var (
	modelFields = []string{"name", "created", "updated", "attributes.org", "attributes.tags", "attributes.org.a",
		"attributes.tags.k"}

	modelAttributes = []string{"", `{"org":"a"}`, `{"org":1,"tags":[]}`, `{"tags":["a","b","a"],"org":"a"}`,
		`{"tags":["b",{"k":1}]}`, `{"x":{"org":"a"},"org":null}`, `{"org":{"a":1,"b":2}}`, `{"org":{"a":[],"b":3}}`,
		`{"org":{"a":1}}`, `{"org":{"a":1,"bc":2}}`}
)

// record is one key of an index.
type record struct {
	index shard.Index
	value search.IndexValue
	id    string
}

// model is a replica that counts how often each index record was added, so that a change applied twice is detected.
type model struct {
	state   State
	users   map[string]shard.Record
	log     []shard.Entry
	records map[record]int
}

func (m *model) store(changes []Change) {
	for _, c := range changes {
		delta := 1
		if c.Remove {
			delta = -1
		}

		r := record{index: c.Index, value: c.Value, id: c.ID}
		if m.records[r] += delta; m.records[r] == 0 {
			delete(m.records, r)
		}
	}
}

// write applies a random entry of a leader that knows of some indexes.
func (m *model) write(rng *rand.Rand, known Enabled) {
	e := shard.Entry{Result: shard.Created, ID: fmt.Sprint(rng.IntN(60)), Email: []string{"", "a", "A", "b"}[rng.IntN(4)],
		Group: rng.Int64N(3), Name: []string{"", "n", `"`}[rng.IntN(3)], Created: rng.Int64N(2), Updated: rng.Int64N(3),
		Attributes: modelAttributes[rng.IntN(len(modelAttributes))]}
	if old, exists := m.users[e.ID]; exists {
		e.Result = shard.Updated
		if rng.IntN(3) == 0 {
			e = shard.Entry{Result: shard.Deleted, ID: e.ID}
		}
		if known.Set&Set(both) != 0 {
			e.Before = shard.Before{Known: true, EmailHash: shard.EmailHash(old.Email), Group: old.Group}
		}
		if known.Fields != (Fields{}) {
			e.Replaced = replacedBy(&known.Fields, &old, new(shard.RecordOf(&e)), e.Result)
		}
	}

	m.users[e.ID] = shard.RecordOf(&e)
	if e.Result == shard.Deleted {
		delete(m.users, e.ID)
	}
	m.log = append(m.log, e)

	var changes []Change
	m.state, changes = Maintain(m.state, layout, []shard.Entry{e}, nil)
	m.store(changes)
}

// runTask carries out the next task, with some writes between its scan and its end. A few come from a leader that knows
// of other indexes.
func (m *model) runTask(rng *rand.Rand, enabled Enabled, writes int) {
	task := NextTask(m.state, enabled)
	task.End = min(task.End, task.First+1+int16(rng.IntN(200)))
	task.Seen = uint64(len(m.log))
	for id, u := range m.users {
		if _, bucket := shard.ShardOf(layout, id); task.First <= int16(bucket) && int16(bucket) < task.End {
			task.Users = append(task.Users, u)
		}
	}

	for range writes {
		known := enabled
		if rng.IntN(50) == 0 {
			known = drawEnabled(rng, enabled.Fields)
		}
		m.write(rng, known)
	}

	before := m.state
	m.state = Finish(m.state, &task)
	switch {
	case m.state == before:
	case task.Action == Clear:
		maps.DeleteFunc(m.records, func(r record, _ int) bool { return Has(task.Indexes, r.index) })
	case task.Action == Fill:
		filled, users := UsersToFill(&task, layout, m.log[task.Seen:])
		m.store(Derive(&filled, layout, users, nil))
	}
}

// drawEnabled creates and drops some indexes, so that a slot may pass to another field.
func drawEnabled(rng *rand.Rand, fields Fields) Enabled {
	for range 3 {
		name := modelFields[rng.IntN(len(modelFields))]
		if slot := slices.Index(fields[:], name); slot >= 0 {
			fields[slot] = ""
		} else {
			fields, _ = WithField(fields, name)
		}
	}

	// Early releases built dense indexes, so a migrated store may have one, or a part of one.
	enabled := Enable(shard.IndexSet(rng.IntN(int(both)+1)), fields)
	if rng.IntN(2) == 0 {
		enabled.Sparse = SparseSlots(&fields)
	}

	return enabled
}

func TestIndexesFollowTheUsers(t *testing.T) {
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		m := model{users: map[string]shard.Record{}, records: map[record]int{}}

		var enabled Enabled
		for step := range 60 {
			writes := rng.IntN(20)
			switch {
			case step >= 40:
				enabled, writes = Enable(both, enabled.Fields), 0
			case rng.IntN(8) == 0:
				enabled = drawEnabled(rng, enabled.Fields)
			}
			m.runTask(rng, enabled, writes)

			want := model{records: map[record]int{}}
			want.store(Derive(&m.state.Built, layout, slices.Collect(maps.Values(m.users)), nil))
			got := maps.Clone(m.records)
			maps.DeleteFunc(got, func(r record, _ int) bool { return m.state.Progress[r.index] == Stale })
			if !maps.Equal(got, want.records) {
				t.Fatalf("seed %d, step %d, %v: got %v, want %v", seed, step, m.state.Built, got, want.records)
			}
		}

		if m.state.Ready != enabled.Set || m.state.Fields != enabled.Fields {
			t.Fatalf("seed %d: got %+v in the end, want %v ready", seed, m.state, enabled)
		}
		if next := NextTask(m.state, enabled); next.Action != Idle {
			t.Fatalf("seed %d: got the task %+v in the end, want none", seed, next)
		}
	}
}

func TestARejectedIndexIsRebuilt(t *testing.T) {
	s := Load(Built{Progress: Progress{Complete, Complete}})
	email, group := Bit(shard.EmailIndex), Bit(shard.GroupIndex)

	if late := Finish(s, &Task{Action: Reject, Indexes: group, Serial: s.Serial + 1}); late != s {
		t.Errorf("a verdict on another state changed %+v to %+v", s, late)
	}

	s = Finish(s, &Task{Action: Reject, Indexes: group, Serial: s.Serial})
	if s.Ready != email || s.Faults != 1 {
		t.Errorf("got %+v, want one fault, and only the email index ready", s)
	}
	if next := NextTask(s, Enable(both, Fields{})); next.Action != Clear || next.Indexes != group {
		t.Errorf("got the task %+v, want the group index to be cleared", next)
	}
}

func TestAWriteStoresOnlyTheDifference(t *testing.T) {
	enabled := Enable(both, Fields{shard.NumIndexes: "attributes.orgs"})

	for _, c := range []struct {
		name, before, after string
		removed, added      int
	}{
		{name: "another role", before: `{"a":"admin","b":"member"}`, after: `{"a":"admin","b":"admin"}`},
		{name: "another order", before: `["a","b"]`, after: `["b","a","b"]`},
		{name: "another spelling", before: `1`, after: `1.0`},
		{name: "one more", before: `{"a":1,"c":1}`, after: `{"a":1,"c":1,"b":1}`, added: 1},
		{name: "one less", before: `["a","b","c"]`, after: `["a","c"]`, removed: 1},
		{name: "one replaced", before: `["a","b","d"]`, after: `["a","c","d"]`, removed: 1, added: 1},
		{name: "a scalar becomes an element", before: `"a"`, after: `["a"]`, removed: 1, added: 1},
	} {
		e := update(&enabled.Fields, `{"orgs":`+c.before+`}`, `{"orgs":`+c.after+`}`)
		_, changes := Maintain(Emptied(State{}, enabled), layout, []shard.Entry{e}, nil)

		all := len(changes)
		added := len(slices.DeleteFunc(changes, func(c Change) bool { return c.Remove }))
		if all-added != c.removed || added != c.added {
			t.Errorf("%s: removed %d and added %d records, want %d and %d", c.name, all-added, added, c.removed, c.added)
		}
	}
}

// update returns the entry of a write that changes only a user's attributes.
func update(fields *Fields, before, after string) shard.Entry {
	e := shard.Entry{Result: shard.Updated, ID: "u", Attributes: after, Before: shard.Before{Known: true}}
	e.Replaced = replacedBy(fields, &shard.Record{Attributes: before}, &shard.Record{Attributes: after}, e.Result)

	return e
}

func TestAnIndexKeepsItsKindUntilItIsCleared(t *testing.T) {
	const slot = shard.NumIndexes
	dense := Enable(both, Fields{slot: "attributes.org", "created"})
	sparse := dense
	sparse.Sparse = SparseSlots(&dense.Fields)
	finishTasks := func(s State) State {
		for task := NextTask(s, sparse); task.Action != Idle; task = NextTask(s, sparse) {
			s = Finish(s, &task)
		}
		return s
	}

	half := NextTask(State{}, dense)
	half.End = Complete / 2
	s := finishTasks(Finish(State{}, &half))
	if s.Ready != dense.Set || s.Sparse != 0 {
		t.Errorf("begun before the activation: got %+v, want all indexes ready and dense", s)
	}

	s = finishTasks(Invalidate(s, slot))
	if s.Ready != dense.Set || s.Sparse != Bit(slot) {
		t.Errorf("rebuilt after it: got %+v, want all indexes ready, and the attribute's sparse", s)
	}

	for attributes, want := range map[string]bool{"": false, `{"org":null}`: false, `{"org":[]}`: true, `{"org":{}}`: true} {
		records := Derive(&s.Built, layout, []shard.Record{{ID: "u", Attributes: attributes}}, nil)
		if got := slices.ContainsFunc(records, func(c Change) bool { return c.Index == slot }); got != want {
			t.Errorf("%q has a record: got %v, want %v", attributes, got, want)
		}
	}
}

// replacedBy returns the Replaced that a leader gives to a write.
func replacedBy(fields *Fields, old, user *shard.Record, result shard.Result) string {
	var before, after Values
	for i, name := range fields {
		before[i], after[i] = ValueOf(name, old), ValueOf(name, user)
	}

	return Replaced(fields, &before, &after, result)
}
