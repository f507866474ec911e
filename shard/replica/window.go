package replica

import (
	"iter"
	"slices"

	"tandem/shard"
)

// Window is the request-id window: the writes that are pending or were committed within shard.RememberFor, so that a
// repeated request gets the same response (rule R18). It is most of a busy node's heap, so a write in it has no pointer
// for the garbage collector to follow.
type Window struct {
	Places map[shard.RequestID]uint64 // of the last write under each request id: its place among all that ever came in
	Chunks []Chunk                    // in the order of the log; none is empty
	Bytes  int                        // of memory that the chunks take
	Aging  uint64                     // the writes up to this LSN have their expiry
}

// Chunk is some writes of a window, one after another.
type Chunk struct {
	First  uint64 // the place of the first one
	Writes []Done
	Text   []byte // their ids, names and emails
}

// Done is a write whose request id is remembered: its entry, with the texts in those of its chunk.
type Done struct {
	Request                    shard.RequestID
	Group, Wall                int64
	Epoch, LSN                 uint64
	Until                      int64  // ns on the node's clock; then its request id may be forgotten
	IDAt, NameAt, EmailAt, End uint32 // where each text begins, and the last one ends
	Result                     shard.Result
	Touched                    uint8 // how many nodes its answer needed
}

// MaxWindow is how many bytes a window may take before its leader refuses writes.
const MaxWindow = 64 << 20

const (
	chunkWrites      = 64
	chunkText        = 6 << 10           // bytes, at least
	chunkLargeWrites = 8                 // writes as large as its first one fit into a chunk
	chunkBytes       = chunkWrites * 128 // that a chunk takes beside its text, with its part of Places
)

// largeText is the bytes of name and email beyond which a user is large.
const largeText = 1 << 10

// isLarge tells whether a user is.
func isLarge(user *shard.Record) bool { return len(user.Name)+len(user.Email) > largeText }

// isFull tells whether a window has no room for a write of a user. Its last quarter is for small users: one client that
// writes a large one again and again would keep everybody else out.
func isFull(w *Window, large bool) bool {
	return w.Bytes >= MaxWindow || w.Bytes >= MaxWindow/4*3 && large
}

// recordOf returns the user after an entry; of one that is deleted only the id and the version say something.
func recordOf(n *shard.Entry) shard.Record {
	return shard.Record{ID: n.ID, Name: n.Name, Email: n.Email, Group: n.Group, Epoch: n.Epoch, LSN: n.LSN}
}

// entryOf returns the entry of a write, of the text of its chunk.
func entryOf(d *Done, text []byte) shard.Entry {
	return shard.Entry{Request: d.Request, Result: d.Result, ID: string(text[d.IDAt:d.NameAt]),
		Name: string(text[d.NameAt:d.EmailAt]), Email: string(text[d.EmailAt:d.End]),
		Group: d.Group, Epoch: d.Epoch, LSN: d.LSN, Wall: d.Wall}
}

// remember adds writes to a window, whose responses needed so many nodes. They do not age before startAging.
func remember(w Window, entries []shard.Entry, touched int) Window {
	if w.Places == nil && len(entries) > 0 {
		w.Places = map[shard.RequestID]uint64{}
	}
	for i := range entries {
		n, c := &entries[i], &Chunk{}
		if len(w.Chunks) > 0 {
			c = &w.Chunks[len(w.Chunks)-1]
		}
		place, size := c.First+uint64(len(c.Writes)), len(n.ID)+len(n.Name)+len(n.Email)
		if len(c.Writes) == cap(c.Writes) || size > cap(c.Text)-len(c.Text) {
			room := max(chunkText, chunkLargeWrites*size)
			w.Chunks = append(w.Chunks, Chunk{place, make([]Done, 0, chunkWrites), make([]byte, 0, room)})
			c, w.Bytes = &w.Chunks[len(w.Chunks)-1], w.Bytes+chunkBytes+room
		}
		id := uint32(len(c.Text))
		name := id + uint32(len(n.ID))
		c.Text = append(append(append(c.Text, n.ID...), n.Name...), n.Email...)
		c.Writes = append(c.Writes, Done{Request: n.Request, Group: n.Group, Wall: n.Wall, Epoch: n.Epoch, LSN: n.LSN,
			Until: uncommitted,
			IDAt:  id, NameAt: name, EmailAt: name + uint32(len(n.Name)), End: uint32(len(c.Text)),
			Result: n.Result, Touched: uint8(touched)})
		w.Places[n.Request] = place
	}
	return w
}

// forget drops the request ids that have expired here, and those up to LSN expired, which have at the leader. An id
// stays if a later write has it.
func forget(w Window, now int64, expired uint64) Window {
	for len(w.Chunks) > 0 && (w.Chunks[0].Writes[0].Until < now || w.Chunks[0].Writes[0].LSN <= expired) {
		c := &w.Chunks[0]
		if request := c.Writes[0].Request; w.Places[request] == c.First {
			delete(w.Places, request)
		}
		if c.First, c.Writes = c.First+1, c.Writes[1:]; len(c.Writes) == 0 {
			w.Bytes -= chunkBytes + cap(c.Text)
			*c, w.Chunks = Chunk{}, w.Chunks[1:]
		}
	}
	if len(w.Chunks) == 0 {
		return Window{} // a map keeps the memory that it once needed
	}
	return w
}

// forgetBehind drops the writes behind an LSN, which are lost.
func forgetBehind(w Window, lsn uint64) Window {
	for len(w.Chunks) > 0 {
		c := &w.Chunks[len(w.Chunks)-1]
		last := len(c.Writes) - 1
		if c.Writes[last].LSN <= lsn {
			break
		}
		if request := c.Writes[last].Request; w.Places[request] == c.First+uint64(last) {
			delete(w.Places, request)
		}
		if c.Writes = c.Writes[:last]; last == 0 {
			w.Bytes -= chunkBytes + cap(c.Text)
			*c, w.Chunks = Chunk{}, w.Chunks[:len(w.Chunks)-1]
		}
	}
	return w
}

// doneUnder returns the write that was done under a request id, with the text of its chunk; nil if none is remembered.
func doneUnder(w *Window, request shard.RequestID) (*Done, []byte) {
	place, known := w.Places[request]
	for i := len(w.Chunks) - 1; known; i-- {
		if c := &w.Chunks[i]; c.First <= place {
			return &c.Writes[place-c.First], c.Text
		}
	}
	return nil, nil
}

// newestFirst walks over the writes of a window, each with the text of its chunk.
func newestFirst(chunks []Chunk) iter.Seq2[*Done, []byte] {
	return func(yield func(*Done, []byte) bool) {
		for _, c := range slices.Backward(chunks) {
			for i := len(c.Writes) - 1; i >= 0; i-- {
				if !yield(&c.Writes[i], c.Text) {
					return
				}
			}
		}
	}
}

// CopyChunks returns the chunks of a window as they are now, for another goroutine. Texts only grow: it shares them.
func CopyChunks(w *Window) []Chunk {
	chunks := slices.Clone(w.Chunks)
	for i := range chunks {
		chunks[i].Writes = slices.Clone(chunks[i].Writes)
	}
	return chunks
}

// EntriesOf returns the writes in chunks of a window, oldest first.
func EntriesOf(chunks []Chunk) (entries []shard.Entry) {
	for done, text := range newestFirst(chunks) {
		entries = append(entries, entryOf(done, text))
	}
	slices.Reverse(entries)
	return entries
}
