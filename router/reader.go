package router

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire"
)

// readLink passes responses to serveLink in batches.
const (
	usualBatch       = 16 // the responses for which a new batch has room
	maxBatch         = 64 // the most responses in a batch
	maxQueuedBatches = 16 // the most batches that may wait for serveLink
)

// The Go runtime learns of readable sockets in the order in which they became readable, 128 at a time. A node's
// response can thus wait behind thousands of new client requests. Timers bypass that queue, so a link that expects
// responses uses a timer to make its reader goroutine check the socket.
const (
	wakeInterval   = 3 * time.Millisecond
	wakeMinPending = 8 // with fewer pending requests, the reader is woken only on heartbeat ticks
)

// errUndecodable ends a connection on which the node has sent something other than a valid frame.
var errUndecodable = errors.New("cannot decode a frame from the node")

// readLink decodes a session's frames and sends them to out in batches, until the connection fails or quit is closed.
// It then closes out. After a failure it first sends the cause to failure, which must have room for it.
func readLink(link *Link, s session, out chan<- []*wire.Message, failure chan<- error, quit <-chan struct{}) {
	defer close(out)

	in := bufio.NewReaderSize(wakeableReader{s.conn, s.in}, s.in.Size())
	codec := s.codec.WithBuffers()
	var buffer []byte
	progress := func() {
		select {
		case s.progress <- struct{}{}:
		default:
		}
	}

	var revision uint64 // of the last topology
	for {
		// Wait for one frame, and add those that have already begun to arrive.
		batch := make([]*wire.Message, 0, usualBatch)
		for len(batch) == 0 || (in.Buffered() >= wire.HeadSize && len(batch) < maxBatch) {
			body, err := wire.ReadFrameUpTo(in, buffer, wire.MaxFrame, progress)
			if err != nil {
				failure <- readError(err)
				return
			}
			buffer = body

			m := &wire.Message{}
			if err := codec.Decode(m, body); err != nil {
				failure <- readError(err)
				return
			}

			switch m.Kind {
			case wire.Pong:
				// Replace the node's readings by their offsets from the gateway's clock. Network delay can only make an
				// offset too small, so a converted deadline errs on the early side.
				now := host.Clock()
				m.Clock, m.Uptime = m.Clock-now, m.Uptime-now
			case wire.Private:
				if !adoptPrivate(link, s.incarnation, m, quit) {
					return
				}
			case wire.Views, wire.Cluster:
				// Views and topology share one channel, so that views never overtake the topology that they refer to.
				select {
				case link.viewReports <- newViewReport(link.name, &s, m, revision):
				case <-quit:
					return
				}
				if m.Kind == wire.Cluster {
					revision = m.Revision
				}
			}
			batch = append(batch, m)
		}

		select {
		case out <- batch:
		case <-quit:
			return
		}
	}
}

// newViewReport returns the report of a wire.Views or wire.Cluster frame. revision is that of the session's previous
// topology.
func newViewReport(node string, s *session, m *wire.Message, revision uint64) viewReport {
	report := viewReport{node: node, incarnation: s.incarnation, recovered: s.recovered, views: m.Views,
		revision: revision}
	if m.Kind == wire.Cluster {
		report.topology = m
		return report
	}

	report.indexed = Indexed{Revision: m.IndexRevision, Names: m.Indexed}
	report.constraints = constraintsOf(m)
	report.auth = m.Auth

	return report
}

// constraintsOf returns the constraints in a wire.Views frame.
func constraintsOf(m *wire.Message) shard.Constraints {
	all := shard.Constraints{Revision: m.Revision}
	for _, c := range m.Constraints {
		all.List = append(all.List, shard.Constraint{Field: c.Field, State: c.State})
	}

	return all
}

// adoptPrivate waits until the keys in a wire.Private frame are published, so that no later response overtakes them
// (rule R86). It reports false if quit is closed first.
func adoptPrivate(link *Link, incarnation [16]byte, m *wire.Message, quit <-chan struct{}) bool {
	report := viewReport{incarnation: incarnation, adopted: make(chan struct{}),
		private: shard.Private{Revision: m.Revision, Keys: strings.Fields(m.Text)}}

	select {
	case link.viewReports <- report:
	case <-quit:
		return false
	}

	select {
	case <-report.adopted:
		return true
	case <-quit:
		return false
	}
}

// readError describes why a connection can no longer be read.
func readError(err error) error {
	switch {
	case errors.Is(err, wire.ErrFrame), errors.Is(err, wire.ErrChecksum):
		return fmt.Errorf("%w: %v", errUndecodable, err)
	case err == io.EOF:
		return errors.New("connection lost")
	}

	return fmt.Errorf("connection lost: %v", err)
}

// wakeReader makes a connection's wakeableReader check the socket now, by letting its read deadline expire.
func wakeReader(conn net.Conn) { _ = conn.SetReadDeadline(time.Unix(1, 0)) }

// wakeableReader reads a connection through its buffer, and retries whenever wakeReader interrupts it.
type wakeableReader struct {
	conn net.Conn
	in   io.Reader
}

func (r wakeableReader) Read(b []byte) (int, error) {
	for {
		n, err := r.in.Read(b)
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}

		_ = r.conn.SetReadDeadline(time.Time{})
		if n > 0 {
			return n, nil
		}
	}
}
