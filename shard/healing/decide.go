package healing

import (
	"fmt"
	"slices"

	"tandem/internal/capability"
	"tandem/shard"
	"tandem/shard/space"
	"tandem/shard/views"
)

// Wish is what the time that has passed calls for.
type Wish struct {
	Without []int // the nodes that should have no replicas, in ring order

	// Left has, by node, the ns until a dead or sick node joins Without, or until one that has returned leaves it.
	Left map[int]int64
}

// Wanted returns which nodes should have no replicas. The state's topology must be filled in, even if the nodes have
// never changed. pressed lists the shards whose witness is about to give up, or has.
func Wanted(state *views.State, w *Watch, timing Timing, pressed []int) Wish {
	t := &state.Topology
	wish := Wish{Left: map[int]int64{}}
	newlyDead := false

	for _, node := range shard.Unhealed(*t).Ring {
		n, inRing := &w.nodes[node], slices.Contains(t.Ring, node)
		limit := patience(state.Views, node, timing, pressed)
		left := max(limit-n.lagging, timing.Stall-n.stalled)
		if w.Silent[node] > 0 {
			left = min(left, limit-w.Silent[node])
		}

		// Without replicas, a sick node looks well. So it waits twice as long each time.
		switch back := timing.Back << n.sickness; {
		case !inRing && w.Present[node] < back:
			wish.Without = append(wish.Without, node)
			if w.Present[node] > 0 {
				wish.Left[node] = back - w.Present[node]
			}
		case w.Present[node] > 0 || timing.After == space.Forever:
			continue
		case left > 0:
			wish.Left[node] = left
		default:
			wish.Without = append(wish.Without, node)
			newlyDead = true
		}
	}

	if newlyDead { // a node that has returned is needed now, but one that was sick is the last resort
		tooFew := 2*len(wish.Without) >= len(shard.Unhealed(*t).Ring)
		wish.Without = slices.DeleteFunc(wish.Without, func(node int) bool {
			return w.Present[node] > 0 && (w.nodes[node].sickness == 0 || tooFew)
		})
	}

	return wish
}

// MayChange reports whether a survey of the nodes could affect Wanted, Plan or Blocked.
func MayChange(state *views.State, w *Watch, timing Timing) bool {
	t := &state.Topology
	unsettled := slices.ContainsFunc(state.Views, func(v shard.View) bool { return !v.InSync })
	if t.Operation.Kind != shard.NoOperation && (unsettled || len(shard.Moves(t, state.Views)) > 0) {
		return true
	}

	return slices.ContainsFunc(shard.Unhealed(*t).Ring, func(node int) bool {
		if !slices.Contains(t.Ring, node) {
			return w.Present[node] >= timing.Back<<w.nodes[node].sickness
		}
		return timing.After != space.Forever && max(w.Silent[node], w.nodes[node].lagging) >= timing.Brief
	})
}

// patience returns how long a node may be silent or out of sync.
func patience(all []shard.View, node int, timing Timing, pressed []int) int64 {
	limit := timing.After
	for s, v := range all {
		if v.Backup == node && shard.Alone(v) {
			limit = min(limit, timing.Alone)
		}
		if v.Backup == node && !v.InSync && slices.Contains(pressed, s) {
			limit = min(limit, timing.Pressed)
		}
	}

	return limit
}

// Survey is what the nodes have reported.
type Survey struct {
	Shards []shard.Transfer // by shard: its size
	Room   map[int]int64    // by node that has responded: its space.Room
}

// Plan returns the topology to propose in order to fulfil a wish, or nil if there is none. waiting says why some or all
// of the wish remains.
func Plan(state *views.State, wish Wish, survey Survey) (_ *shard.Topology, waiting string) {
	t := &state.Topology
	whole := shard.Unhealed(*t).Ring
	unwanted := func(node int) bool { return slices.Contains(wish.Without, node) }
	ring := slices.DeleteFunc(slices.Clone(whole), unwanted)
	sameNodes := len(ring) == len(t.Ring) && !slices.ContainsFunc(t.Ring, unwanted)

	var open []int // the shards to place
	for s, v := range state.Views {
		if !sameNodes || (!v.InSync && slices.ContainsFunc(t.Targets[s][:], unwanted)) {
			open = append(open, s)
		}
	}

	switch {
	case open == nil:
		return nil, ""
	case state.Version < capability.Healing:
		return nil, fmt.Sprintf("protocol version %d is not active yet", capability.Healing)
	case t.Operation.Kind != shard.NoOperation && !t.Operation.Healing:
		return nil, fmt.Sprintf("another operation (%s) is running", shard.OperationNames[t.Operation.Kind])
	case len(ring) <= len(wish.Without):
		return nil, "half of the nodes or more do not respond or keep up"
	}

	// The neighbours of a node that leaves may share a zone (rule R91).
	for sharedZones(ring, t.Zones) > sharedZones(whole, t.Zones) {
		better, _ := shard.Reorder(shard.Topology{Ring: ring, Zones: t.Zones})
		if sharedZones(better.Ring, t.Zones) == sharedZones(ring, t.Zones) {
			break
		}
		ring = better.Ring
	}

	next := shard.Healed(*t, ring, state.Views)
	waiting = objection(&next, shard.Moves(&next, state.Views), survey, ring)
	switch {
	case waiting == "" && !sameNodes:
		return &next, ""
	case len(wish.Without) == 0: // the former placement returns as a whole
		return nil, waiting
	}

	// Place the shards one by one. Those that fit nowhere keep their targets, until a later call finds room.
	even, placed := next.Targets, 0
	next.Targets = slices.Clone(t.Targets)
	for _, s := range open {
		v := state.Views[s]
		for _, pair := range choices(&next, v, even[s]) {
			next.Targets[s] = pair
			receivers := slices.DeleteFunc(pair[:], func(node int) bool { return shard.HasRole(v, node) })
			if objection(&next, shard.Moves(&next, state.Views), survey, receivers) == "" {
				placed++
				break
			}
			next.Targets[s] = t.Targets[s]
		}
	}
	if placed == len(open) {
		return &next, ""
	}
	if !slices.ContainsFunc(open, func(s int) bool { return !state.Views[s].InSync && next.Targets[s] != t.Targets[s] }) {
		return nil, waiting
	}

	return &next, waiting
}

// sharedZones counts the neighbours in a ring that are in one zone.
func sharedZones(ring []int, zones shard.Zones) (pairs int) {
	for i, node := range ring {
		if shard.ZoneOf(zones, node) == shard.ZoneOf(zones, ring[(i+1)%len(ring)]) {
			pairs++
		}
	}

	return pairs
}

// choices returns the pairs that could hold a shard: best and, if it lacks a replica, its leader with either neighbour.
func choices(t *shard.Topology, v shard.View, best [2]int) [][2]int {
	at, n := slices.Index(t.Ring, v.Leader), len(t.Ring)
	if v.InSync || at < 0 {
		return [][2]int{best}
	}

	return [][2]int{best, {v.Leader, t.Ring[(at+1)%n]}, {t.Ring[(at+n-1)%n], v.Leader}}
}

// objection returns why one of the given nodes cannot receive its moves, or "". Healing may use only a disk's room.
func objection(t *shard.Topology, moves []shard.Move, survey Survey, nodes []int) string {
	var transfers []shard.Transfer
	for _, m := range moves {
		transfer := survey.Shards[m.Shard]
		transfer.Shard, transfer.To = m.Shard, t.Slots[m.To].Name
		transfers = append(transfers, transfer)
	}

	var receivers []shard.Receiver
	for _, node := range nodes {
		room, known := survey.Room[node]
		receivers = append(receivers, shard.Receiver{Name: t.Slots[node].Name, Free: uint64(max(0, room)), Measured: known})
	}
	for _, in := range shard.AssessTransfers(transfers, receivers).Intakes {
		if !in.Measured {
			return in.Name + ", which would receive replicas, does not respond"
		}
		if in.Free < in.Needs {
			return fmt.Sprintf("%s needs %d MiB more free space for %s", in.Name, (in.Needs-in.Free)>>20+1,
				shard.Quantity(in.Replicas, "replica"))
		}
	}

	return ""
}
