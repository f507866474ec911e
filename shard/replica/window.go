package replica

import (
	"iter"
	"slices"

	"tandem/shard"
)

// Window is the request-id window. It holds the writes that are pending or were committed within shard.RememberFor, so
// that a retry gets the same response (rule R18). The windows make up most of a busy node's heap. To keep garbage
// collection cheap, the writes in them contain no pointers.
type Window struct {
	Places map[shard.RequestID]uint64 // for each request id, the serial number (see Chunk.First) of its last write
	Chunks []Chunk                    // the writes, in log order; no chunk is empty
	Bytes  int                        // bytes of memory that the chunks take
	Aging  uint64                     // the writes up to this LSN are committed, and so have an expiry time
}

// Chunk is a run of consecutive writes in a window.
type Chunk struct {
	First  uint64 // serial number of Writes[0] among all writes that were added to the window
	Writes []Done
	Text   []byte // the user ids, names and emails of Writes, concatenated
}

// Done is a write in the request-id window. It is a log entry whose strings are stored in Chunk.Text.
type Done struct {
	Request                    shard.RequestID
	Group, Wall                int64
	Epoch, LSN                 uint64
	Before                     shard.Before
	Until                      int64  // when the request id expires, in ns on the node's clock
	IDAt, NameAt, EmailAt, End uint32 // offsets in Chunk.Text: where each string starts, and where the last one ends
	Result                     shard.Result
	Touched                    uint8 // how many nodes had to store the write
}

// MaxWindow is the size of a window, in bytes, at which the leader rejects writes.
const MaxWindow = 64 << 20

const (
	chunkWrites      = 64                // max writes in a chunk
	minChunkText     = 6 << 10           // min capacity of Chunk.Text, in bytes
	chunkLargeWrites = 8                 // a chunk's text holds at least this many times its first write's text
	chunkBytes       = chunkWrites * 128 // bytes that a chunk takes without its text, including its keys in Places

	// largeText is the size of name and email, in bytes, above which a user counts as large.
	largeText = 1 << 10
)

func isLarge(user *shard.Record) bool { return len(user.Name)+len(user.Email) > largeText }

// isFull reports whether a window has no room for another write. The last quarter is reserved for small users, so that
// one client that keeps writing a large user cannot lock out all others.
func isFull(w *Window, large bool) bool {
	return w.Bytes >= MaxWindow || w.Bytes >= MaxWindow/4*3 && large
}

// recordOf returns the state of the user after an entry. After a delete, only the id and the version are meaningful.
func recordOf(e *shard.Entry) shard.Record {
	return shard.Record{ID: e.ID, Name: e.Name, Email: e.Email, Group: e.Group, Epoch: e.Epoch, LSN: e.LSN}
}

// entryOf converts a write in the window back to a log entry. text is the text of its chunk.
func entryOf(d *Done, text []byte) shard.Entry {
	return shard.Entry{
		Request: d.Request,
		Result:  d.Result,
		ID:      string(text[d.IDAt:d.NameAt]),
		Name:    string(text[d.NameAt:d.EmailAt]),
		Email:   string(text[d.EmailAt:d.End]),
		Group:   d.Group,
		Epoch:   d.Epoch,
		LSN:     d.LSN,
		Wall:    d.Wall,
		Before:  d.Before,
	}
}

// remember adds entries to a window. touched is how many nodes must store them. They have no expiry until startAging
// sets one.
func remember(w Window, entries []shard.Entry, touched int) Window {
	if w.Places == nil && len(entries) > 0 {
		w.Places = map[shard.RequestID]uint64{}
	}

	for i := range entries {
		entry := &entries[i]
		size := len(entry.ID) + len(entry.Name) + len(entry.Email)

		c := &Chunk{}
		if len(w.Chunks) > 0 {
			c = &w.Chunks[len(w.Chunks)-1]
		}
		serial := c.First + uint64(len(c.Writes))

		if len(c.Writes) == cap(c.Writes) || size > cap(c.Text)-len(c.Text) {
			room := max(minChunkText, chunkLargeWrites*size)
			w.Chunks = append(w.Chunks, Chunk{serial, make([]Done, 0, chunkWrites), make([]byte, 0, room)})
			w.Bytes += chunkBytes + room
			c = &w.Chunks[len(w.Chunks)-1]
		}

		idAt := uint32(len(c.Text))
		c.Text = append(c.Text, entry.ID...)
		nameAt := uint32(len(c.Text))
		c.Text = append(c.Text, entry.Name...)
		emailAt := uint32(len(c.Text))
		c.Text = append(c.Text, entry.Email...)

		c.Writes = append(c.Writes, Done{
			Request: entry.Request,
			Group:   entry.Group,
			Wall:    entry.Wall,
			Before:  entry.Before,
			Epoch:   entry.Epoch,
			LSN:     entry.LSN,
			Until:   uncommitted,
			IDAt:    idAt,
			NameAt:  nameAt,
			EmailAt: emailAt,
			End:     uint32(len(c.Text)),
			Result:  entry.Result,
			Touched: uint8(touched),
		})
		w.Places[entry.Request] = serial
	}

	return w
}

// forgetExpired drops from the window the writes whose request ids have expired, either by this node's clock or on the
// leader. expired is the last LSN whose request id the leader has forgotten. A request id stays known if a later write
// has the same id.
func forgetExpired(w Window, now int64, expired uint64) Window {
	for len(w.Chunks) > 0 && (w.Chunks[0].Writes[0].Until < now || w.Chunks[0].Writes[0].LSN <= expired) {
		c := &w.Chunks[0]
		if request := c.Writes[0].Request; w.Places[request] == c.First {
			delete(w.Places, request)
		}

		c.First++
		c.Writes = c.Writes[1:]
		if len(c.Writes) == 0 {
			w.Bytes -= chunkBytes + cap(c.Text)
			*c = Chunk{}
			w.Chunks = w.Chunks[1:]
		}
	}

	if len(w.Chunks) == 0 {
		return Window{} // frees Places, because a Go map keeps its memory after deletions
	}

	return w
}

// forgetAfter drops the writes after an LSN. A deposed leader uses it for the writes that it abandons.
func forgetAfter(w Window, lsn uint64) Window {
	for len(w.Chunks) > 0 {
		c := &w.Chunks[len(w.Chunks)-1]
		last := len(c.Writes) - 1
		if c.Writes[last].LSN <= lsn {
			break
		}

		if request := c.Writes[last].Request; w.Places[request] == c.First+uint64(last) {
			delete(w.Places, request)
		}

		c.Writes = c.Writes[:last]
		if last == 0 {
			w.Bytes -= chunkBytes + cap(c.Text)
			*c = Chunk{}
			w.Chunks = w.Chunks[:len(w.Chunks)-1]
		}
	}

	return w
}

// findRequest returns the write that has the given request id, and the text of that write's chunk. It returns nil if
// the window has no such write.
func findRequest(w *Window, request shard.RequestID) (*Done, []byte) {
	serial, ok := w.Places[request]
	if !ok {
		return nil, nil
	}

	for i := len(w.Chunks) - 1; ; i-- {
		if c := &w.Chunks[i]; c.First <= serial {
			return &c.Writes[serial-c.First], c.Text
		}
	}
}

// newestFirst iterates backwards over the writes of a window, each with the text of its chunk.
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

// CopyChunks returns a copy of a window's chunks that another goroutine may read. The texts are shared, which is safe
// because they are append-only.
func CopyChunks(w *Window) []Chunk {
	chunks := slices.Clone(w.Chunks)
	for i := range chunks {
		chunks[i].Writes = slices.Clone(chunks[i].Writes)
	}

	return chunks
}

// EntriesOf returns the writes in a window's chunks as log entries, oldest first.
func EntriesOf(chunks []Chunk) (entries []shard.Entry) {
	for done, text := range newestFirst(chunks) {
		entries = append(entries, entryOf(done, text))
	}
	slices.Reverse(entries)

	return entries
}
