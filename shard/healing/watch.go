// Package healing decides when a dead node's replicas are rebuilt on the other nodes, and when it gets them back
// (rules R97, R98). It only chooses the ring. The planner of package views then moves the replicas, as in a drain.
package healing

import "tandem/shard"

// Watch has, by node, how long it has been silent or present without interruption, in ns. Every node keeps one, so that
// elections do not postpone a healing.
type Watch struct{ Silent, Present [shard.MaxNodes]int64 }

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

// Timing says how long healing waits, in ns.
type Timing struct {
	After   int64 // for a silent node; shard.Forever turns healing off
	Alone   int64 // at most, if one of its shards is on one disk
	Pressed int64 // at most, if a witness is about to give up; it outlasts a restart
	Back    int64 // before a node that has returned gets its share
}

// TimingOf returns the timing for a value of --heal-after.
func TimingOf(after int64) Timing {
	return Timing{After: after, Alone: 120e9, Pressed: 5e9, Back: min(after, 600e9)}
}
