package sim

import (
	"fmt"
	"maps"

	"tandem/shard"
	"tandem/shard/index"
)

// simIndexes is what a shard's column family has of its indexes.
type simIndexes struct {
	built   index.Built
	records map[indexRecord]bool
	counts  map[int64]int // users by group, without zeros; a change that is applied twice makes it wrong
}

// indexRecord is the key of an index record.
type indexRecord struct {
	index shard.Index
	value int64  // an email's hash or a group
	text  string // in a field index: an index value
	id    string
}

// indexWrite is the change that a simPart makes to the indexes. The fields are applied in order.
type indexWrite struct {
	task    bool // the part stores an index task's result and no write; its effect carries only an LSN
	cleared index.Set
	changes []index.Change
	built   *index.Built // nil if it is unchanged
}

func (p *simPart) isIndexTask() bool { return p.index != nil && p.index.task }

func (x simIndexes) clone() simIndexes {
	return simIndexes{x.built, maps.Clone(x.records), maps.Clone(x.counts)}
}

func (x simIndexes) equal(y simIndexes) bool {
	return x.built == y.built && maps.Equal(x.records, y.records) && maps.Equal(x.counts, y.counts)
}

// take applies a write, which may be nil.
func (x *simIndexes) take(write *indexWrite) {
	if write == nil {
		return
	}
	if x.records == nil {
		x.records, x.counts = map[indexRecord]bool{}, map[int64]int{}
	}

	maps.DeleteFunc(x.records, func(r indexRecord, _ bool) bool { return index.Has(write.cleared, r.index) })
	if index.Has(write.cleared, shard.GroupIndex) {
		clear(x.counts)
	}

	for _, c := range write.changes {
		record := indexRecord{index: c.Index, value: c.Value.Number, text: c.Value.Text, id: c.ID}
		delta := 1
		x.records[record] = true
		if c.Remove {
			delta = -1
			delete(x.records, record)
		}

		if c.Index == shard.GroupIndex {
			x.counts[record.value] += delta
			if x.counts[record.value] == 0 {
				delete(x.counts, record.value)
			}
		}
	}

	if write.built != nil {
		x.built = *write.built
	}
}

// wipeAtStart deletes what an interrupted snapshot has left in a shard without a log. Like a real node, it keeps the
// progress of the indexes if the shard had no data, or if it stores a witness's suffix.
func (s *simShard) wipeAtStart() {
	built := s.indexes.built
	hasData := len(s.records)+len(s.filled)+len(s.events) > 0

	s.wipe()
	if !hasData {
		s.indexes.built = built
	}
}

// indexProblem describes how the indexes differ from the users, or returns "" if they agree. It compares only the
// buckets that are already indexed, and skips stale indexes. It does not use the logic of package index, so that it
// does not share its bugs.
func (w *simWorld) indexProblem(x simIndexes, users map[string]shard.Record) string {
	want := simIndexes{x.built, map[indexRecord]bool{}, map[int64]int{}}
	for id, u := range usersOf(users) {
		_, bucket := shard.ShardOf(w.plan.layout, id)
		if int16(bucket) < x.built.Progress[shard.EmailIndex] && u.Email != "" {
			want.records[indexRecord{index: shard.EmailIndex, value: int64(shard.EmailHash(u.Email)), id: id}] = true
		}
		if int16(bucket) < x.built.Progress[shard.GroupIndex] {
			want.records[indexRecord{index: shard.GroupIndex, value: u.Group, id: id}] = true
			want.counts[u.Group]++
		}
		for i := shard.NumIndexes; i < index.Slots; i++ {
			if int16(bucket) >= x.built.Progress[i] {
				continue
			}
			if values, isNull := w.indexValues(x.built.Fields[i], &u); !isNull || !index.Has(x.built.Sparse, i) {
				for _, value := range values {
					want.records[indexRecord{index: i, text: value.Text, id: id}] = true
				}
			}
		}
	}

	for record := range x.records {
		if x.built.Progress[record.index] == index.Stale {
			want.records[record] = true
		}
	}
	if x.built.Progress[shard.GroupIndex] == index.Stale {
		want.counts = x.counts
	}

	if x.equal(want) {
		return ""
	}

	return fmt.Sprintf("the indexes differ from the users: got %v, want %v", x, want)
}

// checkStoredIndexes compares the indexes on a node's disk with the users there. They must agree after every part,
// because a crash can end the WAL anywhere.
func (w *simWorld) checkStoredIndexes(n *simNode, s int) {
	d := n.disk.shards[s]
	if d.corrupt || w.marked(n.number, s) {
		return
	}

	if problem := w.indexProblem(d.indexes, d.records); problem != "" {
		w.fail("node %d shard %d at LSN %d: %s", n.number, s, d.last, problem)
	}
}

// indexesSettled returns "" if both replicas of a shard have built the enabled indexes and removed the others, and
// otherwise describes what is missing.
func (w *simWorld) indexesSettled(s int) string {
	want := index.Built{Fields: w.enabled.Fields}
	for i := range index.Slots {
		if index.Has(w.enabled.Set, i) {
			want.Progress[i] = index.Complete
		}
	}

	first, second := w.pairOf(s)
	for _, n := range []*simNode{w.nodes[first], w.nodes[second]} {
		got, stored := n.indexes[s], n.tables[s].indexes.built
		want.Sparse = got.Sparse & w.enabled.Sparse // an index that was begun earlier stays dense
		isBuilt := got.Ready == w.enabled.Set && got.Built == want && stored == want
		if n.learnsAt >= w.now || !isBuilt {
			return fmt.Sprintf("node %d shard %d: got the indexes %+v, and %v in RocksDB; want %v ready",
				n.number, s, got, stored, w.enabled)
		}
	}

	return ""
}

// verifyIndexes compares the indexes of both replicas of a shard with their users, on disk and in RocksDB.
func (w *simWorld) verifyIndexes(s int) {
	if !w.hasIndexes() {
		return
	}

	first, second := w.completePair(s)
	for _, n := range []*simNode{w.nodes[first], w.nodes[second]} {
		w.checkStoredIndexes(n, s)
		if problem := w.indexProblem(n.tables[s].indexes, n.tables[s].records); problem != "" {
			w.fail("node %d shard %d, in RocksDB: %s", n.number, s, problem)
		}
	}
}
