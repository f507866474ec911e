package router

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"net"
	"time"

	"tandem/gateway/api"
	"tandem/shard"
	"tandem/shard/admit"
	"tandem/wire"
	"tandem/wire/host"
)

// defaultSendTimeout does not grow with Config.Silence, because health checks wait for a link whose write is blocked.
const defaultSendTimeout = 80 * time.Millisecond

// session is a connection to a node of the served cluster, after the handshake.
type session struct {
	conn        net.Conn
	in          *bufio.Reader
	codec       wire.Codec // for the negotiated protocol version; only serveLink may use its buffers
	incarnation [16]byte   // the UUID of the node's cluster
	recovered   uint64     // as in shard.Greeting
	tagSuffix   string     // identifies the node's cluster in entity tags (ETags)
	process     uint32     // identifies the node's clock in stamps
	views       *ViewSet   // reloaded before each socket write, to check that the node's cluster is still served

	// Each pong from the node updates the following fields.
	clockOffset   int64 // a lower bound on the node's clock minus the gateway's, in nanoseconds
	failingChecks string
	pings         []int64       // when each unanswered ping was sent, oldest first
	slowestPing   time.Duration // since the last tick
}

// serveLink sends a link's requests over a session and delivers the responses, until the connection fails. It then
// fails all pending requests and returns the cause.
func serveLink(router *Router, link *Link, s session) error {
	responses := make(chan []*wire.Message, 16)
	quit := make(chan struct{})
	readFailure := make(chan error, 1)
	go readLink(link, s, responses, readFailure, quit)

	ticker := time.NewTicker(link.tick)
	defer ticker.Stop()

	var renewals <-chan time.Time // nil if the heartbeat pings often enough
	if router.Config.Leased && link.tick*pingTicks > shard.PrivateLease/2 {
		renewals = time.Tick(shard.PrivateLease / 2)
	}

	out := outgoing{pending: map[uint64]request{}, scratch: &wire.Message{}, holdTimer: time.NewTimer(maxHold)}
	var frames []byte
	var beat heartbeat
	var pace admit.Pace
	defer link.pace.Store(nil)
	var wakeDue <-chan time.Time // fires when wakeReader is due; nil while few requests are pending
	var err error

	for err == nil {
		frames = frames[:0]
		ping := false

		select {
		case r := <-unlessHeld(link.requests, &out):
			// Let other goroutines queue their requests first, and then encode all queued requests, so that one socket
			// write carries them all.
			host.LetOthersGo(link.requests)
			holdIfBusy(&out, router.gate.IsBusy())
			now := host.Clock()
			for more := true; more; {
				switch {
				case r.message.Kind == wire.Changes && s.codec.Version() < changesSince:
					failRequest(&r, outdatedError(link.name, "a change feed; upgrade the nodes", errOutdated))
				case (r.message.Kind == wire.CountBy || r.message.Kind == wire.ListBy) && s.codec.Version() < wire.Indexes:
					failRequest(&r, outdatedError(link.name, "indexes, so the nodes must be upgraded first", ErrNoIndex))
				case r.message.Kind == wire.Search && s.codec.Version() < searchVersion(r.message):
					failRequest(&r, outdatedError(link.name, "this search, so the nodes must be upgraded first", ErrNoSearch))
				case s.codec.Version() < wire.Attributes && shard.NeedsAttributes(r.message.Op, r.message.Record.Attributes):
					r.reply <- reply{message: withoutAttributes(), attempt: r.attempt, to: r.to}
				case len(out.pending) < maxPending:
					frames = s.codec.AppendFrame(frames, addPending(&out, &r, &s, now))
				default:
					failRequest(&r, queueFullError(link.name))
				}
				more = len(frames) <= wire.PageBytes && pollRequest(link, &r)
			}

		case <-out.holdTimer.C:
			out.heldFor = 0

		case batch, open := <-responses:
			if !open {
				err = <-readFailure
			}
			beat.sinceFrame = 0
			beat.awaiting = 0
			if router.Config.Paced {
				pace = adjustPace(link, pace, out.pending, batch)
			}
			deliverResponses(link, out.pending, batch, &s)

		case response := <-link.State:
			response <- api.NodeHealth{Up: true, FailingChecks: s.failingChecks}

		case <-s.views.Changed: // the checks after this select handle a new ViewSet

		case <-link.Nudge:
			ping = beat.awaiting == 0

		case <-renewals:
			ping = beat.awaiting == 0

		case <-wakeDue:
			wakeReader(s.conn)
			wakeDue = nil

		case due := <-ticker.C:
			if len(out.pending) > 0 || beat.awaiting > 0 {
				wakeReader(s.conn)
			}

			delay := time.Since(due)
			noteDelay(link, max(delay, s.slowestPing))
			s.slowestPing = 0
			beat.slack = int(slackOf(link) / link.tick)

			var dead bool
			ping, dead = advanceHeartbeat(&beat, delay > link.tick/2, len(out.pending) > 0)
			if dead {
				err = errors.New("ping timed out")
			}
		}

		if ping {
			frames = s.codec.AppendFrame(frames, &wire.Message{Kind: wire.Ping})
			s.pings = append(s.pings, host.Clock())
			beat.sincePing = 0
			beat.awaiting = 1
		}
		if wakeDue == nil && len(out.pending) >= wakeMinPending && pace == (admit.Pace{}) { // bursts are in no hurry
			wakeDue = time.After(wakeInterval)
		}

		// Before every socket write, check that the gateway still serves this node's cluster, and that the node has
		// neither left nor been given another number.
		s.views = router.Views.Load()
		if err == nil && s.views.Cluster != s.incarnation {
			err = errors.New("the gateway switched to another cluster")
		}
		if err == nil && host.IsClosed(link.retired) {
			err = errRetired
		}

		if err == nil && len(frames) > 0 {
			timeout := cmp.Or(router.Config.SendTimeout, defaultSendTimeout) + time.Duration(beat.slack)*link.tick
			_ = s.conn.SetWriteDeadline(time.Now().Add(timeout))
			_, err = s.conn.Write(frames)
		}
	}

	close(quit)
	for _, r := range out.pending {
		failRequest(&r, classified{fmt.Errorf("%s: %w", link.name, err), []error{errLink}})
	}
	return err
}

// deliverResponses replies to the pending requests that a batch completes, and updates the session from any pongs.
func deliverResponses(link *Link, pending map[uint64]request, batch []*wire.Message, s *session) {
	for _, m := range batch {
		if m.Kind == wire.Pong {
			s.clockOffset = m.Clock // readLink has already converted the node's time to an offset
			s.failingChecks = m.Text
			if len(s.pings) > 0 {
				sampleClock(link, s, s.pings[0], host.Clock())
				s.slowestPing = max(s.slowestPing, time.Duration(host.Clock()-s.pings[0]))
				link.confirmed.Store(new(s.pings[0]))
				s.pings = s.pings[1:]
			}
		}

		r, ok := pending[m.ID]
		if !ok {
			continue
		}

		if m.Kind == wire.Page && !mergePage(&r, m) {
			pending[m.ID] = r
			select {
			case r.progress <- struct{}{}:
			default:
			}
			continue
		}

		delete(pending, m.ID)
		m.At = r.written
		r.reply <- reply{message: m, tagSuffix: s.tagSuffix, attempt: r.attempt, to: r.to}
	}
}

// mergePage prepends the records of a list's earlier frames to page, and reports whether the response is complete. A
// response that exceeds the requested limit counts as complete, so that it cannot grow forever; ReadPage rejects it.
func mergePage(r *request, page *wire.Message) bool {
	if len(r.records) > 0 {
		page.Records = append(r.records, page.Records...)
	}
	r.records = page.Records

	return !page.More || uint64(len(page.Records)) > r.message.Limit
}
