package server

import (
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/views"
	"tandem/wire"
	"tandem/wire/proc"
)

const (
	freeBufferBytes = 64 << 10 // bytes that a connection may buffer without using the shared budget
)

// batch is one write: its frames, how many bytes count as unread, how many requests it completes, and the channels to
// close once its pages are sent.
type batch struct {
	frames []byte
	unread int
	slots  int
	left   []chan<- struct{}
}

// newConn makes a connection that speaks frames. The requests that it may have under way, and the pages, are bounded.
func newConn(node *bus.Node, raw net.Conn, codec wire.Codec, hello *wire.Greeting) *bus.Conn {
	other := -1
	if hello.Role == shard.RoleNode {
		other = slices.IndexFunc(node.Members, func(n proc.Member) bool { return n.Name == hello.Name })
	}
	unheard := make(chan bus.PeerProcess, 1)
	unheard <- bus.PeerProcess{Member: hello.Store, Start: views.Start(hello.Start), Participates: true}
	return &bus.Conn{Raw: raw, Codec: codec, Peer: other, Store: hello.Store, Unconfirmed: unheard,
		Out:   make(chan bus.Responses, bus.MaxInFlight+bus.MaxInFlight/4),
		Slots: make(chan struct{}, bus.MaxInFlight),
		Pages: make(chan struct{}, max(1, node.Config.BufferedPerConnMB<<20/bus.MaxPageBytes)), Done: make(chan struct{})}
}

// sendResponses owns the sending side of a connection, and writes all queued responses in one system call. If the
// kernel does not take them all, a goroutine writes the rest while this loop keeps counting unread bytes; over the
// limit, the connection is closed. A request's slot is freed only once its response is sent. After finished is closed,
// the loop sends what is left and returns.
func sendResponses(node *bus.Node, clients *bus.Clients, conn *bus.Conn, finished <-chan struct{}) {
	defer close(conn.Done)

	send := sender(conn.Raw)
	codec := conn.Codec.WithBuffers()
	pushed := make(chan error, 1)

	var waiting []bus.Responses
	var moving batch      // being written by push, while it has frames
	var unread, added int // bytes
	var taken int         // units of clients.Buffered
	var last bool         // the reader has finished
	var broken error
	for broken == nil && (!last || len(waiting)+len(moving.frames) > 0) {
		select {
		case a := <-conn.Out:
			if a.Message == nil { // single messages, such as pongs, are not delayed
				runtime.Gosched() // lets other responses join this system call
			}
			waiting, added = queueResponses(codec, waiting, conn.Out, a)
			unread += added
		case broken = <-pushed:
			unread -= moving.unread
			moving = free(conn, moving)
		case <-finished:
			waiting, added = queueResponses(codec, waiting, conn.Out, bus.Responses{})
			unread = unread + added
			last = true
			finished = nil
		}

		for sent := 0; broken == nil && len(waiting) > 0 && len(moving.frames) == 0; {
			moving, waiting = fillBatch(moving, waiting)
			sent, broken = send(moving.frames)
			if sent == len(moving.frames) {
				unread -= moving.unread
				moving = free(conn, moving)
			} else if broken == nil {
				go push(conn.Raw, moving.frames[sent:], pushed)
			}
		}
		if broken == nil {
			taken, broken = reserveBuffer(node, clients, taken, unread)
		}
	}

	for range taken {
		<-clients.Buffered
	}
	if errors.Is(broken, errUnread) {
		clients.ConnEvents <- bus.ConnEvent{Raw: conn.Raw, SlowReason: broken.Error()}
	}
	if broken != nil {
		conn.Raw.Close() // which ends the reader, and whoever pushes
	}
}

// errUnread ends a connection whose client leaves too much unread, or reads nothing for too long.
var errUnread = errors.New("its client does not read")

// reserveBuffer adjusts a connection's units of the shared budget to cover bytes, and returns the new number. It
// returns errUnread if the connection's limit or the budget is exceeded.
func reserveBuffer(node *bus.Node, clients *bus.Clients, taken, bytes int) (int, error) {
	if most := max(freeBufferBytes, int(node.Config.BufferedPerConnMB<<20)); bytes > most {
		return taken, fmt.Errorf("%w: %d bytes are unread, %d are allowed (--buffered-per-conn-mb)",
			errUnread, bytes, most)
	}
	want := max(0, bytes-freeBufferBytes+bus.BufferUnit-1) / bus.BufferUnit
	for ; taken > want; taken-- {
		<-clients.Buffered
	}
	for ; taken < want; taken++ {
		select {
		case clients.Buffered <- struct{}{}:
		default:
			return taken, fmt.Errorf("%w: %d bytes are unread, and the shared limit is reached (--buffered-mb)",
				errUnread, bytes)
		}
	}
	return taken, nil
}

// queueResponses appends a response and any others that are queued, up to about a page, and returns how many bytes
// count as unread.
func queueResponses(codec wire.Codec, waiting []bus.Responses, more <-chan bus.Responses,
	a bus.Responses) (queue []bus.Responses, unread int) {
	for size := 0; ; {
		if m := a.Message; m != nil {
			if m.Kind == wire.Outcome || m.Kind == wire.Counts || m.Kind == wire.Page || m.Kind == wire.Error {
				a.Count++
			}
			a.Message, a.Frames = nil, codec.AppendFrame(a.Frames, m)
		}
		if len(a.Frames) > 0 {
			waiting = append(waiting, a)
		}
		size += len(a.Frames)
		if a.Sent == nil {
			unread += len(a.Frames)
		}
		if size > wire.PageBytes {
			return waiting, unread
		}
		select {
		case a = <-more:
		default:
			return waiting, unread
		}
	}
}

// fillBatch moves answers that wait into an empty batch, up to about the size of a page. A page is not copied.
func fillBatch(b batch, waiting []bus.Responses) (batch, []bus.Responses) {
	n := 0
	for ; n < len(waiting); n++ {
		a := &waiting[n]
		if n > 0 && len(b.frames)+len(a.Frames) > wire.PageBytes {
			break
		}
		if n == 0 && len(a.Frames) > bus.BufferUnit {
			b.frames = a.Frames[:len(a.Frames):len(a.Frames)]
		} else {
			b.frames = append(b.frames, a.Frames...)
		}
		b.slots += a.Count
		if a.Sent != nil {
			b.left = append(b.left, a.Sent)
		} else {
			b.unread += len(a.Frames)
		}
	}
	rest := waiting[:copy(waiting, waiting[n:])]
	clear(waiting[len(rest):])
	return b, rest
}

// free releases a sent batch's slots and returns it empty. Only small buffers are kept.
func free(conn *bus.Conn, b batch) batch {
	for range b.slots {
		select {
		case <-conn.Slots:
		default: // an error that answers no request
		}
	}
	for _, left := range b.left {
		close(left)
	}
	clear(b.left)
	if cap(b.frames) > bus.BufferUnit {
		return batch{left: b.left[:0]}
	}
	return batch{frames: b.frames[:0], left: b.left[:0]}
}

// sender returns a function that writes as much as possible without blocking. It writes nothing if the connection has
// no file descriptor, as with TLS.
func sender(raw net.Conn) func(frames []byte) (int, error) {
	by, knows := raw.(syscall.Conn)
	if !knows {
		return func([]byte) (int, error) { return 0, nil }
	}
	file, bad := by.SyscallConn()
	var what []byte
	var sent int
	var err error
	once := func(fd uintptr) bool {
		sent, err = unix.Write(int(fd), what)
		return true
	}
	return func(frames []byte) (int, error) {
		if bad != nil {
			return 0, bad
		}
		what = frames
		if closed := file.Write(once); closed != nil {
			return 0, closed
		}
		if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EINTR) {
			err = nil
		}
		return max(sent, 0), err
	}
}

// push writes frames for as long as the client makes progress, and reports the outcome on pushed.
func push(raw net.Conn, frames []byte, pushed chan<- error) {
	for len(frames) > 0 {
		_ = raw.SetWriteDeadline(time.Now().Add(bus.WriteStallTimeout))
		sent, err := raw.Write(frames)
		frames = frames[sent:]
		if errors.Is(err, os.ErrDeadlineExceeded) && sent > 0 {
			continue
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			err = fmt.Errorf("%w: no progress for %v", errUnread, bus.WriteStallTimeout)
		}
		if err != nil {
			pushed <- err
			return
		}
	}
	_ = raw.SetWriteDeadline(time.Time{})
	pushed <- nil
}
