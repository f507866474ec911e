package healing

import (
	"cmp"
	"fmt"
	"slices"

	"tandem/shard"
	"tandem/shard/views"
)

// Wish is what the time that has passed calls for.
type Wish struct {
	Without []int // the nodes that should have no replicas, in ring order

	// Left has, by node, the ns until a silent node joins Without, or until one that has returned leaves it.
	Left map[int]int64
}

// Wanted returns which nodes should have no replicas. The state's topology must be filled in, even if the nodes have
// never changed. pressed lists the shards whose witness is about to give up, or has.
func Wanted(state *views.State, w *Watch, timing Timing, pressed []int) Wish {
	t := &state.Topology
	wish := Wish{Left: map[int]int64{}}
	newlyDead := false

	for _, node := range shard.Unhealed(*t).Ring {
		inRing := slices.Contains(t.Ring, node)
		switch left := patience(state.Views, node, timing, pressed) - w.Silent[node]; {
		case !inRing && w.Present[node] < timing.Back:
			wish.Without = append(wish.Without, node)
			if w.Present[node] > 0 {
				wish.Left[node] = timing.Back - w.Present[node]
			}
		case w.Silent[node] == 0 || timing.After == shard.Forever:
			continue
		case left > 0:
			wish.Left[node] = left
		default:
			wish.Without = append(wish.Without, node)
			newlyDead = true
		}
	}

	if newlyDead { // a node that has returned is needed now
		wish.Without = slices.DeleteFunc(wish.Without, func(node int) bool { return w.Present[node] > 0 })
	}

	return wish
}

// MayChange reports whether Wanted could ask for another ring, whichever shards are pressed. Only then do the nodes
// have to be surveyed.
func MayChange(state *views.State, w *Watch, timing Timing) bool {
	t := &state.Topology

	return slices.ContainsFunc(shard.Unhealed(*t).Ring, func(node int) bool {
		if !slices.Contains(t.Ring, node) {
			return w.Present[node] >= timing.Back
		}
		return timing.After != shard.Forever && w.Silent[node] >= min(timing.After, timing.Alone, timing.Pressed)
	})
}

// patience returns how long a node may be silent.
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
	Shards []shard.Transfer // by shard: its size and any dispute
	Room   map[int]int64    // by node that has responded: its shard.Room
}

// Plan returns the topology to propose in order to fulfil a wish. It returns nil if the cluster already has that ring,
// or else with the reason why healing waits.
func Plan(state *views.State, wish Wish, survey Survey) (_ *shard.Topology, waiting string) {
	t := &state.Topology
	ring := slices.DeleteFunc(slices.Clone(shard.Unhealed(*t).Ring), func(node int) bool {
		return slices.Contains(wish.Without, node)
	})

	switch {
	case slices.Equal(ring, t.Ring):
		return nil, ""
	case state.Version < shard.HealingSince:
		return nil, fmt.Sprintf("protocol version %d is not active yet", shard.HealingSince)
	case t.Operation.Kind != shard.NoOperation && !t.Operation.Healing:
		return nil, fmt.Sprintf("another operation (%s) is running", shard.OperationNames[t.Operation.Kind])
	case len(ring) <= len(wish.Without):
		return nil, "half of the nodes or more do not respond"
	}

	next := shard.Healed(*t, ring, state.Views)
	waiting = cmp.Or(sharedZone(&next), objection(&next, shard.Moves(&next, state.Views), survey))
	if waiting != "" {
		return nil, waiting
	}

	return &next, ""
}

// sharedZone describes a pair in one zone to which a shard would move, or returns "".
func sharedZone(t *shard.Topology) string {
	for s, pair := range t.Targets {
		former := t.Operation.FormerTargets[s]
		stays := pair == former || pair == [2]int{former[1], former[0]}
		if zone := shard.ZoneOf(t.Zones, pair[0]); !stays && zone != "" && zone == shard.ZoneOf(t.Zones, pair[1]) {
			return fmt.Sprintf("both replicas of shard %d would be in the zone %s, on %s and %s", s, zone,
				t.Slots[pair[0]].Name, t.Slots[pair[1]].Name)
		}
	}

	return ""
}

// objection makes the checks of an operator's drain, but lets healing use only a disk's room.
func objection(t *shard.Topology, moves []shard.Move, survey Survey) string {
	var transfers []shard.Transfer
	for _, m := range moves {
		transfer := survey.Shards[m.Shard]
		transfer.Shard, transfer.To = m.Shard, t.Slots[m.To].Name
		transfers = append(transfers, transfer)
		if _, known := survey.Room[m.To]; !known {
			return transfer.To + ", which would receive replicas, does not respond"
		}
	}

	var receivers []shard.Receiver
	for _, node := range t.Ring {
		room := uint64(max(0, survey.Room[node]))
		receivers = append(receivers, shard.Receiver{Name: t.Slots[node].Name, Free: room, Measured: true})
	}
	checked := shard.AssessTransfers(transfers, receivers)
	for _, in := range checked.Intakes {
		if in.Free < in.Needs {
			return fmt.Sprintf("%s needs %d MiB more free space for %s", in.Name, (in.Needs-in.Free)>>20+1,
				shard.Quantity(in.Replicas, "replica"))
		}
	}
	if len(checked.Objections) > 0 {
		return checked.Objections[0]
	}

	return ""
}
