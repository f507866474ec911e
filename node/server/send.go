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
	unreadOwn = 64 << 10 // bytes of answers that a connection may leave unread for nothing
)

// batch is what is sent at once: frames, how many bytes of them count as unread, how many requests they answer, and who
// waits for pages among them to leave.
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

// sendAnswers is the loop that owns what a connection has to send: all that waits goes out in one system call. What the
// system does not take at once, as the client does not read, a goroutine pushes on while the loop takes what comes, so
// that it always knows how much is unread; beyond the connection's share, or when all connections have no more, the
// connection is closed. A request's slot is free when its answer has left, so that a client that does not read is read
// no further. After the reader has finished the loop sends what is left and ends.
func sendAnswers(node *bus.Node, clients *bus.Clients, conn *bus.Conn, finished <-chan struct{}) {
	defer close(conn.Done)
	send, waiting, codec := sender(conn.Raw), []bus.Responses(nil), conn.Codec.WithBuffers()
	var moving batch // what the goroutine pushes; it does while there are frames
	unread, taken, added := 0, 0, 0
	pushed, last, broken := make(chan error, 1), false, error(nil)
	for broken == nil && (!last || len(waiting)+len(moving.frames) > 0) {
		select {
		case a := <-conn.Out:
			if a.Message == nil { // a pong waits for nobody
				runtime.Gosched() // what else is about to be answered shares the system call
			}
			waiting, added = queueAnswers(codec, waiting, conn.Out, a)
			unread += added
		case broken = <-pushed:
			unread -= moving.unread
			moving = free(conn, moving)
		case <-finished:
			waiting, added = queueAnswers(codec, waiting, conn.Out, bus.Responses{})
			unread, last, finished = unread+added, true, nil
		}
		for sent := 0; broken == nil && len(waiting) > 0 && len(moving.frames) == 0; {
			moving, waiting = fillBatch(moving, waiting)
			if sent, broken = send(moving.frames); sent == len(moving.frames) {
				unread -= moving.unread
				moving = free(conn, moving)
			} else if broken == nil {
				go push(conn.Raw, moving.frames[sent:], pushed)
			}
		}
		if broken == nil {
			taken, broken = takeUnread(node, clients, taken, unread)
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

// errUnread is the end of a connection that leaves too much unread, or anything for too long.
var errUnread = errors.New("its client does not read")

// takeUnread takes units of what all connections may leave unread, or gives them back, so that they cover one that
// leaves so many bytes. Error: errUnread, if that is more than its share, or all are taken.
func takeUnread(node *bus.Node, clients *bus.Clients, taken, bytes int) (int, error) {
	if most := max(unreadOwn, int(node.Config.BufferedPerConnMB<<20)); bytes > most {
		return taken, fmt.Errorf("%w: %d bytes are unread, %d are allowed (--buffered-per-conn-mb)", errUnread, bytes, most)
	}
	want := max(0, bytes-unreadOwn+bus.BufferUnit-1) / bus.BufferUnit
	for ; taken > want; taken-- {
		<-clients.Buffered
	}
	for ; taken < want; taken++ {
		select {
		case clients.Buffered <- struct{}{}:
		default:
			return taken, fmt.Errorf("%w: %d bytes are unread, and others leave unread all that is allowed (--buffered-mb)",
				errUnread, bytes)
		}
	}
	return taken, nil
}

// queueAnswers appends an answer and what else waits, up to about the size of a page, and returns how many bytes of it
// count as unread until they have left.
func queueAnswers(codec wire.Codec, waiting []bus.Responses, more <-chan bus.Responses, a bus.Responses) (queue []bus.Responses, unread int) {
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

// free empties a batch that has left: the requests that it answers are no longer under way. Its buffer is kept, but
// not a large one.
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

// sender returns a function that sends as many bytes as the system takes without waiting, and returns how many those
// are; none of a connection that knows no such sending.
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

// push sends bytes for as long as the client takes some of them, and tells when they have left, or why they cannot.
func push(raw net.Conn, frames []byte, pushed chan<- error) {
	for len(frames) > 0 {
		_ = raw.SetWriteDeadline(time.Now().Add(bus.WriteStallTimeout))
		sent, err := raw.Write(frames)
		frames = frames[sent:]
		if errors.Is(err, os.ErrDeadlineExceeded) && sent > 0 {
			continue
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			err = fmt.Errorf("%w: it took nothing for %v", errUnread, bus.WriteStallTimeout)
		}
		if err != nil {
			pushed <- err
			return
		}
	}
	_ = raw.SetWriteDeadline(time.Time{})
	pushed <- nil
}
