package healing

import (
	"slices"

	"tandem/shard"
	"tandem/shard/space"
	"tandem/shard/views"
)

// Wish is what the time that has passed calls for.
type Wish struct {
	Without []int // the nodes that should have no replicas, in ring order
	Down    []int // the shards that are down until they have a new replica

	// Left has, by node, the ns until a dead or sick node joins Without, or until one that has returned leaves it.
	Left map[int]int64
}

// Wanted returns which nodes should have no replicas. The state's topology must be filled in, even if the nodes have
// never changed. pressed lists the shards whose witness is about to give up, or has.
func Wanted(state *views.State, w *Watch, timing Timing, pressed []int) Wish {
	t := &state.Topology
	wish := Wish{Left: map[int]int64{}}
	whole := shard.Unhealed(*t).Ring
	newlyDead := false

	for s := range state.Views {
		if w.shards[s].down && timing.After != space.Forever {
			wish.Down = append(wish.Down, s)
		}
	}

	for _, node := range whole {
		n := &w.nodes[node]

		// How much longer may the node be out of sync, or silent? A repair that advances is not interrupted.
		limit, stall := allowedAbsence(state.Views, node, timing, pressed, wish.Down)
		left := max(limit-n.lagging, stall-n.stalled)
		if w.Silent[node] > 0 {
			left = min(left, limit-w.Silent[node])
		}

		back := backAfter(n, timing)
		switch inRing := slices.Contains(t.Ring, node); {
		case !inRing && w.Present[node] < back: // it was taken out, and has not been well for long enough
			wish.Without = append(wish.Without, node)
			if w.Present[node] > 0 {
				wish.Left[node] = back - w.Present[node]
			}
		case w.Present[node] > 0 || timing.After == space.Forever: // it is well, or healing is off
			continue
		case left > 0:
			wish.Left[node] = left
		default:
			wish.Without = append(wish.Without, node)
			newlyDead = true
		}
	}

	// When another node dies, those that have returned are needed at once. One that was sick is the last resort.
	if newlyDead {
		tooFew := 2*len(wish.Without) >= len(whole)
		wish.Without = slices.DeleteFunc(wish.Without, func(node int) bool {
			return w.Present[node] > 0 && (w.nodes[node].sickness == 0 || tooFew)
		})
	}

	return wish
}

// backAfter returns how long a node must be well before it gets its replicas back. Without replicas, a sick node looks
// well, so it waits twice as long each time.
func backAfter(n *nodeWatch, timing Timing) int64 { return timing.Back << n.sickness }

// MayChange reports whether a survey of the nodes could affect Wanted, Plan or Blocked.
func MayChange(state *views.State, w *Watch, timing Timing) bool {
	t := &state.Topology
	unsettled := slices.ContainsFunc(state.Views, func(v shard.View) bool { return !v.InSync })
	if t.Operation.Kind != shard.NoOperation && (unsettled || len(shard.Moves(t, state.Views)) > 0) {
		return true
	}

	return slices.ContainsFunc(shard.Unhealed(*t).Ring, func(node int) bool {
		if !slices.Contains(t.Ring, node) {
			return w.Present[node] >= backAfter(&w.nodes[node], timing)
		}
		return timing.After != space.Forever && max(w.Silent[node], w.nodes[node].lagging) >= timing.Brief
	})
}

// allowedAbsence returns how long a node may be silent or out of sync, and how long its repair may go without advancing
// after that. The worse the state of a shard that it has left, the shorter they are.
func allowedAbsence(all []shard.View, node int, timing Timing, pressed, down []int) (limit, stall int64) {
	limit, stall = timing.After, timing.Stall
	for s, v := range all {
		switch {
		case v.Backup != node || v.InSync:
		case slices.Contains(down, s):
			limit, stall = min(limit, timing.Pressed), min(stall, timing.Pressed)
		case slices.Contains(pressed, s):
			limit = min(limit, timing.Pressed)
		case shard.Alone(v):
			limit = min(limit, timing.Alone)
		}
	}

	return limit, stall
}
