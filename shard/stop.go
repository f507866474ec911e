package shard

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// A witness takes new writes only while this many bytes are free, or this fraction of a very small disk.
const (
	WitnessReserve        = 2 * WriteReserve
	WitnessReserveDivisor = 4
)

// CanWitness reports whether a disk with the given free and total bytes has the space to be a witness's.
func CanWitness(free, size uint64) bool {
	return free >= min(WitnessReserve, size/WitnessReserveDivisor)
}

// Standing is what a node could contribute if another stopped.
type Standing struct {
	Slot
	Ready      bool   // it responds, and passes its readiness checks
	Free, Size uint64 // of its disk
}

// StopObstacles has a sentence for each ready node whose stop would fail writes, with the reason. nodes is indexed by
// node number. needsWitness is false if shards continue on one disk in time.
func StopObstacles(nodes []Standing, views []View, needsWitness bool) (obstacles []string) {
	var voters, ready int
	var witnesses uint64 // a bit for each node that could be one
	var faults []string
	for node, n := range nodes {
		if n.Ready || n.Status == SlotActive { // a joining or leaving node that is away has no vote for long
			voters++
		}

		switch {
		case n.Ready && CanWitness(n.Free, n.Size):
			ready++
			witnesses |= 1 << node
		case n.Ready:
			ready++
			faults = append(faults, fmt.Sprintf("the disk of %s has only %d MiB left", n.Name, n.Free>>20))
		case n.Status == SlotActive:
			faults = append(faults, n.Name+" is down or not ready")
		}
	}

	for node, n := range nodes {
		isNeeded := func(v View) bool {
			isWhole := v.InSync && nodes[v.Leader].Ready && nodes[v.Backup].Ready
			return !isWhole && (v.Leader == node || IsWitness(v, node) || v.InSync && v.Backup == node)
		}
		lacksWitness := func(v View) bool {
			return needsWitness && v.InSync && HasRole(v, node) && witnesses&^(1<<v.Leader|1<<v.Backup) == 0
		}

		var reason string
		switch {
		case !n.Ready:
			continue
		case 2*(ready-1) <= voters:
			reason = "the others would be no majority"
		case slices.ContainsFunc(views, isNeeded):
			reason = fmt.Sprintf("shard %d depends on it", slices.IndexFunc(views, isNeeded))
		case slices.ContainsFunc(views, lacksWitness):
			reason = fmt.Sprintf("shard %d would have no witness", slices.IndexFunc(views, lacksWitness))
		default:
			continue
		}

		cause := cmp.Or(strings.Join(faults, ", and "), "a replica is catching up")
		obstacles = append(obstacles, "stopping "+n.Name+" would fail writes: "+reason+", because "+cause)
	}

	return obstacles
}
