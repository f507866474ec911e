package router

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"tandem/internal/host"
	"tandem/shard/admit"
	"tandem/wire"
	"tandem/wire/api"
	"tandem/wire/peer"
)

// defaultSendTimeout does not grow with Config.Silence, because health checks wait for a link whose write is blocked.
const defaultSendTimeout = 80 * time.Millisecond

var errSilent = errors.New("ping timed out")

// session is a connection to a node of the served cluster, after the handshake.
type session struct {
	conn        net.Conn
	in          *bufio.Reader
	codec       wire.Codec // for the negotiated protocol version; only serveLink may use its buffers
	incarnation [16]byte   // the UUID of the node's cluster
	recovered   uint64     // the epoch of the latest recovery that the node's state comes from, or 0
	tagSuffix   string     // identifies the node's cluster in entity tags (ETags)
	process     uint32     // identifies the node's clock in stamps
	views       *ViewSet   // reloaded before each socket write

	largePass chan struct{} // closed by peer.WatchPath
	ended     chan struct{} // closed by runLink, together with conn
	progress  chan struct{} // readLink signals that a part of a large frame has arrived

	// Each pong from the node updates the following fields.
	clockOffset   int64           // a lower bound on wire.Message.Clock minus the gateway's clock, in nanoseconds
	uptimeOffset  int64           // likewise for the node's boot-time clock
	failingChecks string          // the node's health checks that fail
	pings         []int64         // when each unanswered ping was sent, oldest first
	roundTrips    []time.Duration // the latest ones, beginning with the handshake
	slowestPing   time.Duration   // the longest round trip since the last tick
	quickest      time.Duration   // the shortest round trip of all

	// timedPing is when the ping that may become a lapse was sent, or 0. Overlapping ones would be one endless lapse.
	timedPing int64
}

// serveLink sends a link's requests over a session and delivers the responses, until the connection fails. It then
// fails all pending requests and returns the cause.
func serveLink(router *Router, link *Link, s session) (err error) {
	responses := make(chan []*wire.Message, maxQueuedBatches)
	quit := make(chan struct{})
	readFailure := make(chan error, 1)
	s.progress = make(chan struct{}, 1)
	go readLink(link, s, responses, readFailure, quit)
	publishOffset(link, &s, true)
	defer publishOffset(link, &s, false)

	out := outgoing{pending: map[uint64]request{}, scratch: &wire.Message{}, holdTimer: time.NewTimer(maxHold)}
	defer link.pace.Store(nil)
	defer func() {
		close(quit)
		for _, r := range out.pending {
			failRequest(link, &r, classified{fmt.Errorf("%s: %w", link.name, err), []error{errLink}})
		}
		for _, waiting := range out.surveys {
			waiting.reply <- reply{err: errOutdated, to: waiting.to}
		}
	}()

	ticker := time.NewTicker(link.tick)
	defer ticker.Stop()
	renewals := leaseRenewals(&router.Config, link)

	var frames []byte // for the next socket write
	var beat heartbeat
	var backlog peer.Backlog     // zero unless the node is silent
	var pace admit.Pace          // zero unless the node is behind
	var wakeDue <-chan time.Time // fires when wakeReader is due; nil while few requests are pending

	// Each iteration handles one event, and then sends the frames that it has produced in one socket write.
	for {
		frames = frames[:0]
		ping := false

		select {
		case first := <-unlessHeld(link.requests, &out):
			host.LetOthersGo(link.requests) // so that their requests share the socket write
			holdIfBusy(&out, router.gate.IsBusy())
			frames = encodeRequests(frames, link, &s, &out, &first)

		case <-out.holdTimer.C:
			out.heldFor = 0 // release the held requests

		case batch, open := <-responses:
			if !open {
				return <-readFailure
			}
			beat.sinceFrame, beat.awaiting = 0, 0
			backlog = peer.Backlog{}
			if router.Config.Paced {
				pace = adjustPace(link, pace, out.pending, batch)
			}
			deliverResponses(link, &out, batch, &s)
			ping = len(s.pings) == 0 && slices.ContainsFunc(batch, isOverdue) // one of the clocks may have leapt

		case <-s.progress:
			beat.sinceFrame, beat.awaiting = 0, 0

		case response := <-link.State:
			response <- api.NodeHealth{Up: true, FailingChecks: s.failingChecks}

		case <-s.views.Changed: // the new ViewSet is examined below

		case <-s.largePass:
			return peer.ErrLargePacketsPass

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

				var hasMoved bool
				written, acknowledged := host.Sent(s.conn)
				backlog, hasMoved = peer.Advance(backlog, written, acknowledged)
				if hasMoved {
					beat.awaiting = min(beat.awaiting, 1)
					link.flow.moved.Store(host.Clock())
				}
			}

			now := host.Clock()
			freeStuckRoom(&link.flow, out.pending, now)
			link.flow.slack.Store(admit.SlackAt(link.flow.delays, now))

			// Late ticks and slow pongs show a busy machine, on which the node may be silent for longer.
			delay := time.Since(due)
			noteDelay(link, max(delay, s.slowestPing))
			noteConduct(router, link, observeTick(&s, delay))
			s.slowestPing = 0
			beat.slack = int(max(slackOf(link), time.Duration(link.transit.Load())) / link.tick)

			isLateTick := delay > link.tick/2
			isResponseDue := len(out.pending) > 0
			var dead bool
			ping, dead = advanceHeartbeat(&beat, isLateTick, isResponseDue)
			if dead {
				return errSilent
			}
		}

		if ping {
			frames = encodePing(frames, &s, &beat)
		}

		// With many requests pending, keep waking the reader (see wakeInterval). Paced requests are in no hurry.
		if wakeDue == nil && len(out.pending) >= wakeMinPending && !isPaced(pace) {
			wakeDue = time.After(wakeInterval)
		}

		// Check before every socket write, so that no request reaches a node that must not get it.
		s.views = router.Views.Load()
		if host.IsClosed(link.retired) {
			return errRetired
		}
		if LacksTokens(&router.Config, s.views) {
			return ErrTokensRequired
		}
		if len(frames) == 0 {
			continue
		}
		timeout := cmp.Or(router.Config.SendTimeout, defaultSendTimeout) + time.Duration(beat.slack)*link.tick
		_ = s.conn.SetWriteDeadline(time.Now().Add(timeout))
		if err := peer.Write(s.conn, frames, timeout); err != nil {
			return err
		}
	}
}

func isOverdue(m *wire.Message) bool { return m.Kind == wire.Error && m.Code == wire.Overdue }

// deliverResponses replies to the pending requests that a batch completes, and updates the session from any pongs.
func deliverResponses(link *Link, out *outgoing, batch []*wire.Message, s *session) {
	pending := out.pending
	for _, m := range batch {
		if m.Kind == wire.Pong {
			s.clockOffset, s.uptimeOffset = m.Clock, m.Uptime // readLink has already converted the times to offsets
			publishOffset(link, s, true)
			s.failingChecks = m.Text
			if len(s.pings) > 0 { // pongs come in the order of their pings
				asked := s.pings[0]
				s.pings = s.pings[1:]
				sampleRoundTrip(link, s, asked, host.Clock())
				s.slowestPing = max(s.slowestPing, time.Duration(host.Clock()-asked))
				link.confirmed.Store(asked)
				if asked == s.timedPing {
					s.timedPing = 0
				}
			}
		}

		r, ok := pending[m.ID]
		if !ok {
			continue
		}

		// A page may come in several frames. Until the last, only show the caller that the node is alive.
		if m.Kind == wire.Page && !mergePage(&r, m) {
			pending[m.ID] = r
			select {
			case r.progress <- struct{}{}:
			default:
			}
			continue
		}

		delete(pending, m.ID)
		if isBulk := r.room.load > 0; isBulk { // free its room, and learn from how long it took
			f, now := &link.flow, host.Clock()
			inNetwork := networkTime(time.Duration(now-r.written), m)
			f.load.Add(-r.room.bytes)
			f.moved.Store(now)
			f.delays = admit.AddDelay(f.delays, int64(inNetwork), now)
			if m.Kind == wire.Outcome || isOverdue(m) { // other refusals say nothing about the speed
				f.window.Store(nextWindow(f.window.Load(), r.room.load, inNetwork, s.quickest))
			}
		}
		out.surveys = answerSurveys(out.surveys, &r, m)
		if r.reply != nil {
			m.At = r.written
			r.reply <- reply{message: m, tagSuffix: s.tagSuffix, attempt: r.attempt, to: r.to}
		}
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
