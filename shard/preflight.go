package shard

import (
	"fmt"

	"tandem/shard/space"
)

const (
	// spareSpacePercent is how much free space a node needs on top of the replicas that it receives, as a percentage of
	// their size.
	spareSpacePercent = 20

	// WriteReserve is the free space, in bytes, below which a node accepts no writes.
	WriteReserve = 32 << 20

	// A repair sends at most --repair-mb, whose default is peakBytesPerSecond. It pauses after each chunk for as long
	// as the chunk took, so the expected speed of a move is half of that.
	peakBytesPerSecond = 16 << 20
	copyBytesPerSecond = peakBytesPerSecond / 2

	// moveOverheadSeconds is the time that a move takes apart from copying: the Raft decision that starts it, and the
	// switch to the new replica at its end.
	moveOverheadSeconds = 0.3
)

// Transfer is a planned move of one replica, with the size and state of its shard.
type Transfer struct {
	Shard   int
	To      string // the name of the Receiver
	Bytes   uint64 // on disk
	Raw     uint64 // Bytes before compression, as they pass through the WAL; 0 if unknown
	Sized   bool   // false if no replica of the shard has reported its size
	Differs string // how the shard's two replicas differ; "" if no difference is known
}

// Receiver is a node to which replicas may move.
type Receiver struct {
	Name     string
	Free     uint64 // free disk space, in bytes
	Measured bool   // false if the node has not reported its free space
}

// Intake totals the replicas that an operation copies to one node.
type Intake struct {
	Receiver
	Replicas int
	Bytes    uint64
	Needs    uint64 // free space required: Bytes plus spareSpacePercent, the WAL and WriteReserve
}

// Preflight is the result of checking a change of the cluster's nodes before it begins.
type Preflight struct {
	Bytes      uint64   // of all transfers
	Intakes    []Intake // the nodes that receive replicas
	Objections []string // reasons to refuse the operation
	Notes      []string // what could not be checked
}

// AssessTransfers checks that each receiver has enough free space, and that no shard moves whose replicas are known to
// differ. Such a move would drop one of the two replicas, which may be the correct one. Space that the operation frees
// is not counted, because it may become free only at the end.
func AssessTransfers(transfers []Transfer, receivers []Receiver) Preflight {
	var p Preflight

	// Check the shards.
	seen := map[int]bool{} // a shard is listed twice if both its replicas move
	var unsized []int
	for _, t := range transfers {
		p.Bytes += t.Bytes
		if t.Differs != "" && !seen[t.Shard] {
			p.Objections = append(p.Objections, fmt.Sprintf("shard %d would move, but its replicas differ (%s); "+
				"first remove the wrong one with tandem-node discard", t.Shard, t.Differs))
		}
		if !t.Sized && !seen[t.Shard] {
			unsized = append(unsized, t.Shard)
		}
		seen[t.Shard] = true
	}
	if unsized != nil {
		p.Notes = append(p.Notes, fmt.Sprintf("no node reports the size of shards %v, so the estimates of space "+
			"and time leave them out", unsized))
	}

	// Check the receivers.
	for _, r := range receivers {
		in := Intake{Receiver: r}
		var raw uint64
		for _, t := range transfers {
			if t.To == r.Name {
				in.Replicas++
				in.Bytes += t.Bytes
				raw += t.Raw
			}
		}
		staging := space.StagingNeeds(in.Bytes, raw, peakBytesPerSecond)
		in.Needs = staging + in.Bytes*spareSpacePercent/100 + WriteReserve

		switch {
		case in.Replicas == 0:
			continue
		case !r.Measured:
			p.Notes = append(p.Notes, r.Name+" is not reachable, so its free space was not checked")
		case r.Free < in.Needs:
			p.Objections = append(p.Objections, fmt.Sprintf("%s needs %.1f MiB for %d replicas, its WAL and a reserve, "+
				"but has %.1f MiB free", r.Name, float64(in.Needs)/(1<<20), in.Replicas, float64(r.Free)/(1<<20)))
		}
		p.Intakes = append(p.Intakes, in)
	}

	return p
}

// MoveSeconds estimates how long the given number of moves take to copy bytes in total. bytesPerSecond is the speed
// observed so far, or 0 if none has been measured.
func MoveSeconds(moves int, bytes uint64, bytesPerSecond float64) float64 {
	if bytesPerSecond <= 0 {
		bytesPerSecond = copyBytesPerSecond
	}

	return float64(bytes)/bytesPerSecond + float64(moves)*moveOverheadSeconds
}

// Headway records when an operation last made progress.
type Headway struct {
	Operation string  // identifies the operation
	Left      float64 // lowest number of replicas left to move so far; a partly copied one counts as a fraction
	At        int64   // when Left was reached, in ns
}

// NoteHeadway returns h updated with a new observation. Only a new minimum of Left counts as progress, so a move that
// keeps starting over is seen as stalled.
func NoteHeadway(h, observed Headway) Headway {
	if observed.Operation != h.Operation || observed.Left < h.Left {
		return observed
	}

	return h
}
