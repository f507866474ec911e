package healing

import (
	"slices"

	"tandem/shard"
	"tandem/shard/views"
)

// Watch has the timers of healing, in ns. Every node keeps one, so that elections do not postpone a healing.
type Watch struct {
	// By node: how long it has been silent, or present with its replicas in sync, without interruption.
	Silent, Present [shard.MaxNodes]int64

	nodes  [shard.MaxNodes]nodeWatch
	shards [shard.MaxShards]shardWatch
}

// nodeWatch tracks whether a node keeps its replicas in sync. One that responds but cannot do that is called sick.
type nodeWatch struct {
	lagging int64 // time with a replica out of sync, less the time without
	stalled int64 // surveyed time out of sync since its repair last advanced

	leastLag uint64 // the fewest writes that it has lacked, if lagKnown
	lagKnown bool

	out      bool // it is out of the ring
	ailing   bool // it has been out of sync for much longer than it has been silent
	sickness int  // how often it has lately left the ring without being dead
}

// shardWatch tracks whether a shard's repair and its move get anywhere.
type shardWatch struct {
	mostSent float64 // the highest Progress.Sent
	blocked  int64   // time for which it was blocked, less the time for which it was not; at most Timing.Brief
	retryIn  int64   // time until a move that was blocked is worth another try
	down     bool    // see Progress.Down
}

// maxDoublings limits the wait of a node that keeps falling sick to 64 times Timing.Back.
const maxDoublings = 6

// Observe returns the watch after elapsed ns. heard is the result of views.Responding, which is nil without a majority.
// That time does not count, or the last node to start after a long power failure would be taken for dead.
func Observe(w Watch, heard []bool, elapsed int64) Watch {
	for node, responds := range heard {
		if responds {
			w.Silent[node] = 0
			w.Present[node] += elapsed
		} else {
			w.Silent[node] += elapsed
			w.Present[node] = 0
		}
	}

	return w
}

// ObserveReplicas advances the timers that depend on the views. Call it after each call of Observe with a majority.
// progress is by shard, and nil without a survey.
func ObserveReplicas(w *Watch, state *views.State, progress []Progress, timing Timing, elapsed int64) {
	ring := shard.Unhealed(state.Topology).Ring
	lags := laggards(w, state.Views, progress)

	unwell := 0
	for _, node := range ring {
		if lags[node] || w.Silent[node] > 0 {
			w.Present[node] = 0
			unwell++
		}
	}

	for _, node := range ring {
		n := &w.nodes[node]
		switch {
		case lags[node] && 2*unwell < len(ring): // if most nodes are slow, copying would only add to their load
			n.lagging += elapsed
		case w.Present[node] < timing.Stall: // a sick node is in sync now and then
			n.lagging = max(0, n.lagging-elapsed)
		default:
			n.lagging = 0
		}

		if lags[node] && progress != nil {
			n.stalled += elapsed
		}
		if advances(w, state.Views, node, progress, timing) || n.lagging == 0 {
			n.stalled = 0
		}

		// Count each time that it leaves the ring for being sick. It is forgiven after twice the longest wait.
		out := !slices.Contains(state.Topology.Ring, node)
		if out && !n.out && n.ailing {
			n.sickness = min(n.sickness+1, maxDoublings)
		} else if w.Present[node] > 2*timing.Back<<maxDoublings {
			n.sickness = 0
		}
		n.out = out
		n.ailing = w.Silent[node] < n.lagging/2
	}

	watchMoves(w, state, progress, timing, elapsed)
}

// laggards reports, by node, whether it has a replica out of sync for which the shard's leader is not to blame.
func laggards(w *Watch, all []shard.View, progress []Progress) (lags [shard.MaxNodes]bool) {
	var behind [shard.MaxNodes][shard.MaxNodes]bool // by backup and leader
	for s, v := range all {
		canRepair := w.Silent[v.Leader] == 0 && (progress == nil || progress[s].Intact)
		if !v.InSync && canRepair {
			behind[v.Backup][v.Leader] = true
		}
	}

	for _, v := range all {
		// The ends of a broken link can each be behind the other. That is one fault, so they take turns.
		waits := behind[v.Leader][v.Backup] && v.Backup < v.Leader
		if behind[v.Backup][v.Leader] && !waits {
			lags[v.Backup] = true
		}
	}

	return lags
}

// advances records how far a node's repair has got, and reports whether that is further than ever. So a repair that
// keeps starting over does not advance.
func advances(w *Watch, all []shard.View, node int, progress []Progress, timing Timing) bool {
	n := &w.nodes[node]

	// Once a node has caught up, or has long been silent, its next repair is judged afresh.
	if n.lagging == 0 || w.Silent[node] >= timing.Stall {
		for s, v := range all {
			if v.Backup == node {
				n.lagKnown = false
				w.shards[s].mostSent = 0
			}
		}
		return false
	}
	if progress == nil {
		return false
	}

	var lag uint64
	for s, v := range all {
		if v.Backup != node || v.InSync {
			continue
		}

		lag += progress[s].Lag
		if progress[s].Sent > w.shards[s].mostSent { // a snapshot advances although the lag grows meanwhile
			n.lagKnown = false
			w.shards[s].mostSent = progress[s].Sent
		}
	}
	if w.Silent[node] > 0 || (n.lagKnown && lag >= n.leastLag) {
		return false
	}

	n.leastLag = lag
	n.lagKnown = true

	return true
}

// IsSick reports whether a node that responds is, or has just been, unable to keep its replicas in sync.
func IsSick(w *Watch, node int, timing Timing) bool {
	n := &w.nodes[node]
	if n.out {
		return w.Present[node] == 0 || (n.sickness > 0 && n.lagging > 0)
	}

	return w.Present[node] == 0 && n.stalled >= timing.Brief
}
