package rest

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"time"

	"tandem/gateway/front"
	"tandem/internal/ndjson"
	"tandem/shard"
	"tandem/shard/feed"
	"tandem/wire/api"
)

const (
	// maxFlushWait is how long a feed waits for a write to its client. If that takes longer, the feed continues beside
	// it, and collects a backlog of up to maxFeedBacklog bytes. See feed.Event.Backlog.
	maxFlushWait   = 100 * time.Millisecond
	maxFeedBacklog = 2 << 20

	// feedStopTimeout is how long a write may still block after the request is cancelled or a shutdown begins.
	feedStopTimeout = 500 * time.Millisecond
)

// writeOps maps the result of a write to its line's op.
var writeOps = [256]string{shard.Created: api.OpCreate, shard.Updated: api.OpUpdate, shard.Deleted: api.OpDelete}

// feedWriter writes the response of a feed. It delays the HTTP status until the first line, so that a feed that cannot
// begin gets an error status.
type feedWriter struct {
	w       http.ResponseWriter
	service *Service
	include api.Include // as requested, with the TagSuffix
	private []string    // the private attributes that the client was last told of
	started bool        // the first write has begun, so the status can no longer change
	buffer  []byte      // encoded lines that wait for a write

	// The write in progress, if written is not nil.
	written chan error // receives its outcome
	sending []byte     // its lines; afterwards, this memory and that of buffer change places
}

// writeFeedLines encodes lines and sends them to the client.
func writeFeedLines(out *feedWriter, runs []feed.Lines) error {
	// If the private attributes have changed, say so before any line that depends on them.
	include := includeOf(out.service, out.include)
	private := include.Hidden
	if include.Private {
		private = out.service.Router.Views.Load().Private.Keys
	}
	if len(runs) > 0 && !slices.Equal(private, out.private) {
		out.buffer = api.AppendFeedPrivate(out.buffer, private, include.Private)
		out.private = private
	}

	var copies, writes int
	for _, run := range runs {
		switch c := run.Checkpoint; {
		case c != nil:
			out.buffer = api.AppendFeedCheckpoint(out.buffer, api.FeedLine{Token: feed.EncodeToken(c.Token),
				Complete: len(c.Copying) == 0, CaughtUp: c.CaughtUp, Time: time.UnixMilli(c.Wall), Copying: c.Copying,
				Unavailable: c.Unavailable, Current: c.Current})
		case run.Reset:
			out.buffer = api.AppendFeedReset(out.buffer, run.Shard)
			out.service.Metrics.FeedLines.WithLabelValues("reset").Inc()
		}

		for i := range run.Copies {
			out.buffer = api.AppendFeedUser(out.buffer, api.OpCopy, run.Shard, &run.Copies[i], 0, include)
			if len(out.buffer) >= writeChunkBytes {
				if err := flushFeed(out); err != nil {
					return err
				}
			}
		}
		for i := range run.Writes {
			e := &run.Writes[i]
			user := shard.RecordOf(e)
			out.buffer = api.AppendFeedUser(out.buffer, writeOps[e.Result], run.Shard, &user, e.Wall, include)
			if isErasure := e.Result == shard.Deleted && e.Name != ""; isErasure { // see shard.EventOf
				out.buffer = api.MarkErased(out.buffer)
			}
			if len(out.buffer) >= writeChunkBytes {
				if err := flushFeed(out); err != nil {
					return err
				}
			}
		}
		copies += len(run.Copies)
		writes += len(run.Writes)
	}

	out.service.Metrics.FeedLines.WithLabelValues("copy").Add(float64(copies))
	out.service.Metrics.FeedLines.WithLabelValues("write").Add(float64(writes))

	return flushFeed(out)
}

// isWriting reports whether a write waits for the client.
func isWriting(out *feedWriter) bool { return out.written != nil && len(out.written) == 0 }

// flushFeed sends the buffered lines. If the client is slow, it returns before they are written. If the client has not
// even accepted the previous write, it keeps them for a later call, unless they exceed maxFeedBacklog.
func flushFeed(out *feedWriter) error {
	if isWriting(out) && len(out.buffer) < maxFeedBacklog {
		return nil
	}
	if err := awaitWrite(out, nil); err != nil || len(out.buffer) == 0 {
		return err
	}

	startWrite(out)
	return awaitWrite(out, time.After(maxFlushWait))
}

// finishFeed sends all remaining lines, however slow the client is.
func finishFeed(out *feedWriter) error {
	if err := awaitWrite(out, nil); err != nil || len(out.buffer) == 0 {
		return err
	}

	startWrite(out)
	return awaitWrite(out, nil)
}

// startWrite begins to write the buffered lines. The first write also sends the response headers.
func startWrite(out *feedWriter) {
	out.started = true
	out.sending, out.buffer = out.buffer, out.sending[:0]
	out.written = make(chan error, 1)
	go sendLines(out.w, out.sending, out.written)
}

// awaitWrite waits for the write in progress, if any. A timeout leaves the write running, and is not an error.
func awaitWrite(out *feedWriter, timeout <-chan time.Time) error {
	if out.written == nil {
		return nil
	}

	select {
	case err := <-out.written:
		out.written = nil
		return err
	case <-timeout:
		return nil
	}
}

// sendLines writes lines to the client, and reports the outcome on written.
func sendLines(w http.ResponseWriter, lines []byte, written chan<- error) {
	controller := http.NewResponseController(w)
	for chunk := range slices.Chunk(ndjson.Escape(lines), writeChunkBytes) {
		// A stuck client must not count towards maxFeeds forever.
		_ = controller.SetWriteDeadline(time.Now().Add(front.StallTimeout)) // fails only for a test's recorder
		if _, err := w.Write(chunk); err != nil {
			written <- err
			return
		}
	}

	written <- controller.Flush()
}

// failFeed ends a feed with a problem: as the response if nothing has been sent, and otherwise as the last line.
func failFeed(out *feedWriter, code, detail string, fields []api.FieldError) {
	status := api.CodeStatuses[code]
	body := api.EncodeProblem(code, detail, fields)

	switch status {
	case http.StatusBadRequest, http.StatusForbidden: // the request was invalid, so no feed has ended
	case http.StatusGone:
		out.service.Metrics.FeedEnds.WithLabelValues("gap").Inc()
	default:
		out.service.Metrics.FeedEnds.WithLabelValues("unavailable").Inc()
	}

	if out.started {
		out.buffer = api.AppendFeedError(out.buffer, body)
		_ = finishFeed(out) // the client may be gone
		return
	}

	header := out.w.Header()
	header.Set("Content-Type", problemType)
	header.Set("Content-Length", strconv.Itoa(len(body)))
	header.Set("Cache-Control", "no-store") // a cache may otherwise keep a 410 or a 501
	if status == http.StatusServiceUnavailable {
		header.Set("Retry-After", retryAfter)
	}
	out.w.WriteHeader(status)
	_, _ = out.w.Write(body)
}

// The reasons for endFeed, as the metrics label them.
const (
	endedByClient = "client"
	endedCaughtUp = "caught_up"
)

// endFeed counts, in the metrics, a feed that ends without an error.
func endFeed(out *feedWriter, reason string) {
	out.service.Metrics.FeedEnds.WithLabelValues(reason).Inc()
}

// interruptFeed aborts blocked writes to a slow client once the request is cancelled or the gateway shuts down. It runs
// until it receives from done. The handler must send on done before it returns, because w may not be used afterwards.
func interruptFeed(w http.ResponseWriter, request context.Context, draining, done <-chan struct{}) {
	select {
	case <-done:
		return
	case <-request.Done():
	case <-draining:
	}

	// Expire the write deadline repeatedly, because sendLines sets a new one for each write.
	for {
		select {
		case <-done:
			return
		case <-time.After(feedStopTimeout):
			_ = http.NewResponseController(w).SetWriteDeadline(time.Now())
		}
	}
}
