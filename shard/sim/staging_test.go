package sim

import (
	"slices"

	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/replica"
)

// describeRoom fills in what a node knows about its disk when a part of a snapshot arrives. In some runs the disk is
// short of room now and then.
func (w *simWorld) describeRoom(n *simNode, e *replica.Event) {
	e.Snapshot.Room = 1 << 40
	e.Snapshot.Optional = n.replicas[e.Shard].Standing == replica.Learning && n.service.State.Topology.Operation.Healing
	if n.cramped || w.recovery == nil && w.seed%8 == 4 && !w.loadEnded && w.files.IntN(8) == 0 {
		e.Snapshot.Room = -1
	}
	e.Snapshot.Occupied = slices.ContainsFunc(n.replicas, func(r *replica.State) bool {
		return r != nil && r.Shard != e.Shard && r.Backing.Receiving == replica.StagedSnapshot
	})
}

// checkStaging checks a replica's step against rule R57.
func (w *simWorld) checkStaging(n *simNode, before, r *replica.State, out []replica.Effect) {
	for k := range out {
		switch fx := &out[k]; {
		case fx.Kind == replica.Wipe && before.Standing != replica.Learning && before.Log.Submitted > 0:
			w.fail("R57: node %d wipes its copy of shard %d, which reaches LSN %d, before it has a replacement",
				n.number, r.Shard, before.Log.Submitted)
		case fx.Kind == replica.Stage && slices.ContainsFunc(n.replicas, func(other *replica.State) bool {
			return other != nil && other != r && other.Backing.Receiving == replica.StagedSnapshot
		}):
			w.fail("R57: node %d stages shard %d while it is staging another", n.number, r.Shard)
		case fx.Kind == replica.SendStreamError && fx.Reply.Refusal == shard.Busy:
			w.counters["repair: a snapshot is postponed"]++
		}
	}
}

// stagedCounts is what a node keeps in memory about a staged copy.
type stagedCounts struct {
	users   int
	counts  simCounts
	indexes index.Enabled
}

// persistStaged submits an effect that concerns a staged copy to the disk, and keeps the counts as a real node does.
func (w *simWorld) persistStaged(n *simNode, s int, fx *replica.Effect) {
	part, staged := simPart{shard: s, effect: *fx}, &n.staged[s]
	if w.plan.retention != noEvents && fx.Kind == replica.PersistRecords {
		part.events = fx.Entries
	}

	switch fx.Kind {
	case replica.Stage:
		*staged = stagedCounts{indexes: n.enabled}
		w.atTrigger(storingSnapshot, n.number, w.peerOf(n, s))
	case replica.Swap:
		w.counters["repair: a staged snapshot is swapped in"]++
		w.atTrigger(storingSnapshot, n.number, w.peerOf(n, s))
		n.users[s], n.counts[s] = staged.users, staged.counts
	default:
		staged.users += countUsers(fx.Records)
		staged.counts = staged.counts.afterSubmit(fx)
	}
	if w.hasIndexes() {
		part.index = w.stageIndexes(n, s, fx)
	}
	w.write(n, part)
}

// concernsStaged reports whether an effect creates, fills, deletes or swaps in a staged copy.
func concernsStaged(fx *replica.Effect) bool {
	return fx.Staged || fx.Kind == replica.Stage || fx.Kind == replica.Unstage || fx.Kind == replica.Swap
}

// takeStaged applies a part that concerns a shard's staged copy.
func (s *simShard) takeStaged(p *simPart) {
	switch {
	case p.effect.Kind == replica.Stage:
		s.staged = &simShard{records: map[string]shard.Record{}}
	case s.staged == nil: // the batch that created it is unreadable
	case p.effect.Kind == replica.Unstage:
		s.staged = nil
	case p.effect.Kind == replica.Swap:
		c := s.staged
		s.wipe()
		s.records, s.last, s.history, s.filled, s.events, s.indexes = c.records, c.last, c.history, c.filled, c.events, c.indexes
		s.staged = nil
	default:
		inPlace := *p
		inPlace.effect.Staged = false
		s.staged.take(&inPlace)
	}
}
