package shard

import "slices"

// RepairWindow is the max size in bytes of a chunk of repair data; the chunk's last user may go beyond it. A node sends
// a neighbour the next chunk, of any shard, only after the neighbour has stored the previous one (rule R17). So a node
// under repair needs little memory, and a chunk barely delays the next write even on a slow disk: at 8 MiB/s it takes
// 16 ms.
const RepairWindow = 128 << 10

const (
	// PieceLeast is the lowest value, in bytes, of the adaptive size limit for repair chunks. A stream starts with it.
	PieceLeast = 4 << 10

	// QueueMost is the max time in ns for which a repair chunk may delay other traffic on a slow network.
	QueueMost = 10 * millisecond
)

// NextPiece returns the size limit of the next repair chunk. size was the limit of the last chunk, and sent its actual
// size. queued is the extra delay in ns of a ping that was sent right after that chunk. Adapting to that delay keeps a
// repair from filling network queues, where it would delay writes and lease pings, as in LEDBAT (RFC 6817). The limit
// grows only after a full chunk, because a smaller chunk does not show that the network can carry more.
func NextPiece(size, sent int, queued int64) int {
	switch {
	case queued > QueueMost:
		size /= 2
	case queued < QueueMost/2 && sent >= size:
		size *= 2
	}

	return min(max(size, PieceLeast), RepairWindow)
}

// Repair is a request to send repair data to the out-of-sync backup of a shard that this node leads.
type Repair struct {
	Shard  int
	Stream uint64 // the stream to send on; 0 means that there is no repair
	Whole  bool   // the repair sends a snapshot, not writes from the WAL
	AtOnce bool   // the repair skips the queue, because the leader holds back new writes until it is sent (rule R7)
	Urgent bool   // the backup is not catching up, because new writes arrive too fast
}

// Repairs is the queue of repairs from a node to one neighbour.
type Repairs struct {
	Waiting []Repair // the repairs that wait to send a chunk, oldest request first
	Under   Repair   // the repair whose chunk is in flight
}

// AddRepair queues a repair, replacing any earlier one for the same shard. If r is on a newer stream than the chunk in
// flight, the queue stops waiting for that chunk. If r continues the repair that sent the last chunk, r goes to the
// front of the queue. Snapshots thus finish one at a time, and a broken stream interrupts only one of them.
func AddRepair(all Repairs, r Repair) Repairs {
	continues := all.Under == r
	if all.Under.Shard == r.Shard || all.Under.Stream < r.Stream {
		all.Under = Repair{}
	}

	others := slices.DeleteFunc(slices.Clone(all.Waiting), func(old Repair) bool { return old.Shard == r.Shard })
	if continues {
		all.Waiting = append([]Repair{r}, others...)
	} else {
		all.Waiting = append(others, r)
	}

	return all
}

// EndRepair removes the repair of shard s, so that another shard's repair can send its next chunk.
func EndRepair(all Repairs, s int) Repairs {
	if all.Under.Shard == s {
		all.Under = Repair{}
	}
	all.Waiting = slices.DeleteFunc(slices.Clone(all.Waiting), func(r Repair) bool { return r.Shard == s })

	return all
}

// NextRepair chooses the repair that sends a chunk now, and returns the queue with that chunk in flight. due is false
// if none may send. rested means that the pause that the sender makes between two chunks is over.
func NextRepair(all Repairs, rested bool) (rest Repairs, next Repair, due bool) {
	atOnce := slices.IndexFunc(all.Waiting, func(r Repair) bool { return r.AtOnce })
	urgent := lowestUrgent(all.Waiting)
	fromWAL := slices.IndexFunc(all.Waiting, func(r Repair) bool { return !r.Whole })
	chunkInFlight := all.Under.Stream > 0

	var at int
	switch {
	case atOnce >= 0: // writes wait for it, so it does not even wait for the chunk in flight
		at = atOnce
	case chunkInFlight, len(all.Waiting) == 0:
		return all, Repair{}, false
	case urgent >= 0: // it neither pauses nor takes turns, until its backup is in sync
		at = urgent
	case !rested:
		return all, Repair{}, false
	case fromWAL >= 0: // it finishes sooner than a snapshot
		at = fromWAL
	default: // the snapshot at the front of the queue
		at = 0
	}

	next = all.Waiting[at]
	all.Waiting = slices.Delete(slices.Clone(all.Waiting), at, at+1)
	if !next.AtOnce {
		all.Under = next
	}

	return all, next, true
}

// lowestUrgent returns the index of the urgent repair with the lowest shard number, or -1 if none is urgent.
func lowestUrgent(repairs []Repair) int {
	at := -1
	for i, r := range repairs {
		if r.Urgent && (at < 0 || r.Shard < repairs[at].Shard) {
			at = i
		}
	}

	return at
}
