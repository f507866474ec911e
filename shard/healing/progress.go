package healing

import (
	"slices"

	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"
)

// Progress is what a shard's leader reports of its repair and its move. The zero value neither starts a healing nor
// interrupts a move.
type Progress struct {
	Intact  bool    `json:"intact,omitempty"`  // the leader's replica can be copied
	Blocked bool    `json:"blocked,omitempty"` // it cannot, or the learner does not accept it
	Down    bool    `json:"down,omitempty"`    // it waits for a second disk, which a new replica would give it
	Lag     uint64  `json:"lag,omitempty"`     // writes that the backup lacks
	Sent    float64 `json:"sent,omitempty"`    // the fraction of a snapshot that the backup was sent
}

// ProgressOf returns the progress of a leader that has the given number of records.
func ProgressOf(r *replica.State, records, lag uint64, now int64) Progress {
	intact := r.Damage.Reason == "" && r.Scrub.Dispute == "" && !r.Restarted

	return Progress{
		Intact:  intact,
		Blocked: !intact || (r.Learner != nil && replica.LearnerBlocked(r) != ""),
		Down:    intact && replica.NeedsNewReplica(r, now),
		Lag:     lag,
		Sent:    min(1, float64(r.Repair.Users)/float64(max(1, records))),
	}
}

// watchMoves advances the timers for Blocked.
func watchMoves(w *Watch, state *views.State, progress []Progress, timing Timing, elapsed int64) {
	t := &state.Topology
	for s, v := range state.Views {
		// A shard is blocked if a node that its move or its repair needs does not play its part.
		blocked := w.Silent[v.Leader] > 0 || (progress != nil && progress[s].Blocked)
		m, moves := shard.NextMove(t, v, s)
		if moves {
			awaitsHandover := v.InSync && m.From == v.Leader
			blocked = blocked || awaitsHandover || w.Silent[m.To] > 0
		}
		if !v.InSync && slices.Contains(t.Targets[s][:], v.Backup) { // it awaits a repair, which may never end
			blocked = blocked || w.nodes[v.Backup].stalled >= timing.Stall
		}

		// A move that has begun keeps its priority, even while the leader tries a successor again.
		timers := &w.shards[s]
		learns := t.Learners[s] != shard.NoNode
		reportsDown := progress != nil && progress[s].Down
		keepsPriority := timers.down && learns
		timers.down = !v.InSync && (reportsDown || keepsPriority)

		timers.retryIn = max(0, timers.retryIn-elapsed)
		if blocked {
			timers.blocked = min(timing.Brief, timers.blocked+elapsed)
		} else {
			timers.blocked = max(0, timers.blocked-elapsed)
		}

		// Only a learner shows whether its node accepts the shard, and each one costs an epoch. So a shard that was
		// blocked with a learner waits before it gets another.
		if learns && timers.blocked == timing.Brief {
			timers.retryIn = timing.Back / 2
		} else if !moves || (learns && timers.blocked == 0) {
			timers.retryIn = 0
		}
	}
}

// Blocked returns the shards that must not hold up the moves of the others; see views.Event. While a shard that is down
// can move, all that are served count as blocked.
func Blocked(w *Watch, shards int, timing Timing) (blocked []int) {
	isBlocked := func(timers shardWatch) bool { return timers.blocked == timing.Brief || timers.retryIn > 0 }
	anyDown := slices.ContainsFunc(w.shards[:shards], func(timers shardWatch) bool {
		return timers.down && !isBlocked(timers)
	})

	for s, timers := range w.shards[:shards] {
		if isBlocked(timers) || (anyDown && !timers.down) {
			blocked = append(blocked, s)
		}
	}

	return blocked
}
