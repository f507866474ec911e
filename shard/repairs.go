package shard

import "slices"

// RepairWindow is how many bytes of repairs may be under way from a node to a neighbour, and at most one user more.
// They are one piece, of one shard, until the neighbour has stored it (rule R17). So what a node is sent to be filled
// takes no memory to speak of, and the next write of a slow disk is not long behind it: at 8 MiB/s it takes 16 ms.
const RepairWindow = 128 << 10

// PieceLeast is how many bytes a piece may have at least, and the first one of a stream. QueueMost is how many ns what
// follows a piece may wait for it to leave a slow link.
const (
	PieceLeast = 4 << 10
	QueueMost  = 10 * 1000 * 1000
)

// NextPiece returns how many bytes the next piece of a repair may have, where the last one might have size and had
// sent, and a ping behind it has come back queued ns later than one with nothing before it. So a repair fills no queue
// in which data and leases wait (a background transport that is told by delay: LEDBAT, RFC 6817). A piece that had less
// than it might says nothing about larger ones.
func NextPiece(size, sent int, queued int64) int {
	switch {
	case queued > QueueMost:
		size /= 2
	case queued < QueueMost/2 && sent >= size:
		size *= 2
	}
	return min(max(size, PieceLeast), RepairWindow)
}

// Repair is a shard that a node leads and whose backup at a neighbour lacks writes, with the stream by which it is sent
// them. Stream 0 is none.
type Repair struct {
	Shard  int
	Stream uint64
	Whole  bool // the whole shard is sent, in pieces
	AtOnce bool // its leader holds back new writes until this is sent: it takes no turn (rule R7)
	Urgent bool // it does not gain on its shard's new writes
}

// Repairs are those from a node to one neighbour.
type Repairs struct {
	Waiting []Repair // for their turn, in the order in which they were asked for
	Under   Repair   // whose piece is under way
}

// AddRepair returns all with a repair that waits for its turn. It takes the place of what was asked for that shard
// before, and whatever was under way by an older stream is so no more. A shard of which a piece was under way is the
// next of those that are sent whole: if the stream breaks, some are done.
func AddRepair(all Repairs, r Repair) Repairs {
	again := all.Under == r
	if all.Under.Shard == r.Shard || all.Under.Stream < r.Stream {
		all.Under = Repair{}
	}
	others := slices.DeleteFunc(slices.Clone(all.Waiting), func(old Repair) bool { return old.Shard == r.Shard })
	if all.Waiting = append(others, r); again {
		all.Waiting = append([]Repair{r}, others...)
	}
	return all
}

// EndRepair returns all without the repair of a shard: others may use the window.
func EndRepair(all Repairs, s int) Repairs {
	if all.Under.Shard == s {
		all.Under = Repair{}
	}
	all.Waiting = slices.DeleteFunc(slices.Clone(all.Waiting), func(r Repair) bool { return r.Shard == s })
	return all
}

// NextRepair returns the repair of which a piece is to be sent now, and all with that in flight; due is false if none
// is: a piece is still in flight, or the node rests from the last one. A backup that lacks only writes goes before one
// that needs a snapshot, as it is in sync sooner. Urgent repairs do not rest, and do not take turns: the lowest shard
// gets all pieces until it is in sync.
func NextRepair(all Repairs, rested bool) (rest Repairs, next Repair, due bool) {
	at := slices.IndexFunc(all.Waiting, func(r Repair) bool { return r.AtOnce })
	if at < 0 && (all.Under.Stream > 0 || len(all.Waiting) == 0) {
		return all, Repair{}, false
	}

	if at < 0 {
		for i, r := range all.Waiting {
			if r.Urgent && (at < 0 || r.Shard < all.Waiting[at].Shard) {
				at = i
			}
		}
	}
	if at < 0 && !rested {
		return all, Repair{}, false
	}
	if at < 0 {
		at = max(0, slices.IndexFunc(all.Waiting, func(r Repair) bool { return !r.Whole }))
	}

	next = all.Waiting[at]
	all.Waiting = slices.Delete(slices.Clone(all.Waiting), at, at+1)
	if !next.AtOnce {
		all.Under = next
	}
	return all, next, true
}
