package disk

import (
	"errors"
	"fmt"
	"time"

	"tandem/internal/host"
	"tandem/node/bus"
	"tandem/node/store"
	"tandem/node/wal"
	"tandem/shard"
	"tandem/shard/replica"
)

// errNotInWAL means that the WAL does not have the first requested entry, usually because it was pruned.
var errNotInWAL = errors.New("the requested write is not in the WAL")

const (
	maxReadaheadBytes = 2 << 20 // limit of a shard's readahead; one batch may exceed it
	// readaheadFor is how long, in ns, a shard's entries are still read ahead after its last request.
	readaheadFor = int64(500 * time.Millisecond)
	// maxRewindBatches limits how many batches earlier a pass (one sequential read of the WAL) may start in order to
	// serve another shard as well.
	maxRewindBatches = uint64(1 << 11)
)

// WALRequest asks for a shard's entries from LSN First up to at most Last, in order.
type WALRequest struct {
	Shard       int
	History     []shard.Position // the shard's epoch history; an entry whose epoch contradicts it is ignored
	First, Last uint64
	MaxEntries  int
	MaxBytes    int // the response ends with the entry that reaches this size; 0 for no limit
	// If Reply is nil, nothing is read. The request then only announces a later one from First, so that the shard's
	// entries can be read ahead.
	Reply chan<- WALResponse
}

// WALResponse is the result of a WALRequest. It has either at least one entry, or an error.
type WALResponse struct {
	Entries []shard.Entry
	Err     error
}

// readahead buffers the entries of one shard that a pass over the WAL has read before they were requested. They have
// not been checked against the shard's epoch history yet, so some may be obsolete writes of a former leader.
type readahead struct {
	next        uint64 // the LSN at which the shard's next request is expected to start
	requestedAt int64  // time of the shard's last request, in ns on the node's clock
	contiguous  bool   // the current pass has missed none of the shard's entries from the LSN in next on
	bytes       int    // total size of the buffered entries
	entries     []shard.Entry
}

// RunWALReader serves requests until the channel is closed. The WAL interleaves the entries of all shards. To avoid
// reading it once per shard, it makes one sequential read (a pass) for all recently requested shards, and buffers each
// shard's entries until they are requested.
func RunWALReader(node *bus.Node, db store.DB, lookups chan<- bus.IndexLookup, requests <-chan WALRequest) {
	var reader wal.Reader
	defer func() { wal.CloseReader(reader) }()

	readaheads := make([]readahead, node.Layout.Shards)
	inPass := make([]bool, node.Layout.Shards) // the shards that the current pass decodes

	for request := range requests {
		own := &readaheads[request.Shard]
		own.requestedAt = host.Clock()
		if request.Reply == nil {
			own.next = request.First
			continue
		}

		var response WALResponse
		reopened := false // a request starts at most one new pass
		for {
			// Take what has been read ahead.
			canContinue := own.contiguous
			if canContinue {
				response.Entries, *own, canContinue = takeEntries(response.Entries, *own, request)
			}
			if remaining(request, response.Entries) == 0 {
				break
			}

			// Read the next WAL batch of the current pass.
			var batch []byte
			var parts []store.Logged
			var err error
			if canContinue {
				reader, batch, err = wal.NextBatch(reader)
			}
			if batch != nil && err == nil {
				parts, err = store.ReadBatch(batch, inPass)
			}
			if batch != nil && err == nil {
				addToReadaheads(readaheads, inPass, parts, request.Shard)
				continue
			}
			if store.IsDiskError(err) { // a retry may succeed
				node.Log.Warn("reading the WAL failed", "error", err)
			}

			// The current pass over the WAL has no more entries for the requested shard.
			switch {
			case len(response.Entries) > 0: // the next request will start a new pass
			case !reopened: // start a new pass, because the old one may have gone past the entry or missed it
				reopened = true
				own.next = request.First
				wal.CloseReader(reader)

				from := planPass(lookups, readaheads, inPass, request.Shard)
				reader, response.Err = wal.OpenReader(store.ForWAL(db), from)
				resetReadaheads(readaheads, inPass, response.Err == nil)
				if response.Err == nil {
					continue
				}
			case err != nil:
				response.Err = err
			default:
				response.Err = fmt.Errorf("%w: LSN %d of shard %d", errNotInWAL, request.First, request.Shard)
			}

			own.contiguous = false
			break
		}

		own.next = request.First + uint64(len(response.Entries))
		request.Reply <- response
	}
}

// remaining returns how many more entries may be added to a response that already has the given ones.
func remaining(request WALRequest, entries []shard.Entry) uint64 {
	next := request.First + uint64(len(entries))
	if next > request.Last {
		return 0
	}
	if request.MaxBytes > 0 && bus.EntriesSize(entries) >= request.MaxBytes {
		return 0
	}

	return min(request.Last-next+1, uint64(request.MaxEntries-len(entries)))
}

// takeEntries moves entries from a shard's readahead buffer to the entries of a response.
//
// The WAL reader silently skips pruned segments, and the WAL may contain obsolete writes of a former leader. So an
// entry is taken only if it has the next LSN, and the epoch that request.History gives for that LSN (rule R16). Other
// entries are dropped. ok is false if the entry with the next LSN is missing, that is, if a valid entry with a higher
// LSN is found first.
func takeEntries(entries []shard.Entry, ahead readahead, request WALRequest) (
	_ []shard.Entry, rest readahead, ok bool) {
	size := bus.EntriesSize(entries)

	for i := range ahead.entries {
		entry := &ahead.entries[i]
		next := request.First + uint64(len(entries))

		gap := entry.LSN > next && replica.Follows(request.History, entry.LSN, entry)
		reachedMaxBytes := request.MaxBytes > 0 && size >= request.MaxBytes
		full := len(entries) >= request.MaxEntries || reachedMaxBytes
		if gap || full || next > request.Last {
			ahead.entries = append([]shard.Entry(nil), ahead.entries[i:]...)
			return entries, ahead, !gap
		}

		ahead.bytes -= shard.ChangeSize(entry)
		if replica.Follows(request.History, next, entry) {
			entries = append(entries, *entry)
			size += shard.ChangeSize(entry)
		}
	}

	ahead.entries = nil
	ahead.bytes = 0

	return entries, ahead, true
}

// planPass plans a new pass over the WAL: it sets inPass for the shards to decode, and returns the batch to start from.
// The pass includes the requested shard. It also includes other recently requested shards, unless their entries begin
// much earlier in the WAL.
func planPass(lookups chan<- bus.IndexLookup, readaheads []readahead, inPass []bool, requested int) uint64 {
	now := host.Clock()

	starts := make([]uint64, len(readaheads))
	for s := range readaheads {
		recent := now-readaheads[s].requestedAt < readaheadFor && readaheads[s].next > 0
		inPass[s] = recent || s == requested
		if inPass[s] {
			reply := make(chan uint64, 1)
			lookups <- bus.IndexLookup{Shard: s, LSN: readaheads[s].next, Reply: reply}
			starts[s] = <-reply
		}
	}

	from := starts[requested]
	for s := range readaheads {
		inPass[s] = inPass[s] && starts[s]+maxRewindBatches >= starts[requested]
		if inPass[s] {
			from = min(from, starts[s])
		}
	}

	return from
}

// resetReadaheads discards all buffered entries at the start of a pass. opened says whether the WAL could be opened.
func resetReadaheads(readaheads []readahead, inPass []bool, opened bool) {
	for s, ahead := range readaheads {
		readaheads[s] = readahead{next: ahead.next, requestedAt: ahead.requestedAt, contiguous: inPass[s] && opened}
	}
}

// addToReadaheads buffers the entries of a batch. If the buffer of a shard other than the requested one overflows, that
// shard is dropped from the pass, and its next request starts a new pass.
func addToReadaheads(readaheads []readahead, inPass []bool, parts []store.Logged, requested int) {
	for i := range parts {
		s := parts[i].Shard
		ahead := &readaheads[s]

		for k := range parts[i].Entries {
			if entry := &parts[i].Entries[k]; inPass[s] && entry.LSN >= ahead.next {
				ahead.entries = append(ahead.entries, *entry)
				ahead.bytes += shard.ChangeSize(entry)
			}
		}

		if ahead.bytes > maxReadaheadBytes && s != requested {
			inPass[s] = false
			*ahead = readahead{next: ahead.next, requestedAt: ahead.requestedAt}
		}
	}
}
