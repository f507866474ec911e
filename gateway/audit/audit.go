package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"tandem/wire/proc"
)

const (
	// MaxPathBytes is the length to which logged paths and ids are truncated, since any client can make them long.
	MaxPathBytes = 256

	queueSize  = 1 << 14 // the most entries that may wait to be written; more are dropped, so no request blocks
	flushBytes = 64 << 10

	// Entries about rejected requests are rate-limited and may use only half of the queue, so that they neither fill
	// the disk nor displace entries about writes.
	rejectedPerSecond = 100
	rejectedBurst     = 1000
	rejectedQueueSize = queueSize / 2
)

// Log is an open audit log.
type Log struct {
	lines    chan Entry
	rejected *rate.Limiter
	dropped  prometheus.Counter
}

func newLog() *Log {
	return &Log{
		lines:    make(chan Entry, queueSize),
		rejected: rate.NewLimiter(rejectedPerSecond, rejectedBurst),
		dropped: prometheus.NewCounter(prometheus.CounterOpts{Name: "tandem_audit_lines_dropped_total",
			Help: "Audit log entries that were dropped because they could not be written."}),
	}
}

// Entry records a write or a rejected request. It contains no user data except the id.
type Entry struct {
	Time    time.Time     `json:"time"`
	By      string        `json:"by,omitempty"` // the name of the token
	From    string        `json:"from"`
	Method  string        `json:"method"`
	Path    string        `json:"path"`
	Op      string        `json:"op,omitempty"` // the operation, if the entry is for a line of a batch
	ID      string        `json:"id,omitempty"` // the user's id
	Status  int           `json:"status"`
	Request string        `json:"request"`
	flushed chan struct{} // if set, this is a marker from Flush, closed once earlier entries are written
}

// Open opens the audit log at path and starts its loop. It returns nil for an empty path. Errors wrap proc.ErrSettings.
func Open(path string, registry prometheus.Registerer, log *slog.Logger) (*Log, error) {
	if path == "" {
		return nil, nil
	}

	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("%w: --audit-log: %w", proc.ErrSettings, err)
	}

	a := Start(file, proc.Reloads(), log)
	registry.MustRegister(a.dropped)

	return a, nil
}

// Start starts the loop that writes the audit log to file, and reopens the file whenever reopen delivers a signal.
func Start(file *os.File, reopen <-chan os.Signal, log *slog.Logger) *Log {
	a := newLog()
	go run(a, file, reopen, log)

	return a
}

// run is the loop that writes the log. On a signal it reopens the file by name, to support log rotation.
func run(a *Log, file *os.File, reopen <-chan os.Signal, log *slog.Logger) {
	var pending []byte
	failing := false

	for {
		var entry Entry
		rotate := false

		select {
		case entry = <-a.lines:
			if entry.flushed == nil {
				text, _ := json.Marshal(entry) // cannot fail for these field types
				pending = append(append(pending, text...), '\n')
			}
		case <-reopen:
			rotate = true
		}

		if len(a.lines) == 0 || len(pending) > flushBytes || entry.flushed != nil || rotate {
			n, err := file.Write(pending)
			if err != nil && !failing {
				log.Error("cannot write the audit log; dropping entries", "file", file.Name(), "error", err)
			}
			failing = err != nil

			var lost int
			pending, lost = afterWrite(pending, n)
			a.dropped.Add(float64(lost))
		}

		if entry.flushed != nil {
			close(entry.flushed)
		}
		if !rotate {
			continue
		}

		next, err := os.OpenFile(file.Name(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			log.Error("cannot reopen the audit log; continuing with the previous file", "error", err)
			continue
		}
		file.Close()
		file = next
		pending = pending[:0]
	}
}

// afterWrite handles a possibly incomplete write of the buffer pending. Only pending[:written] has reached the file.
// afterWrite returns the buffer for the next write and the number of lines lost. If the file now ends inside a line,
// that buffer starts with a newline, so that the next entry starts on a line of its own.
func afterWrite(pending []byte, written int) (next []byte, lost int) {
	lost = bytes.Count(pending[written:], []byte("\n"))
	if written == 0 && lost > 0 && pending[0] == '\n' { // the leading newline ends a line already counted as lost
		return pending[:1], lost - 1
	}
	if written > 0 && pending[written-1] != '\n' {
		return append(pending[:0], '\n'), lost
	}

	return pending[:0], lost
}

// Record queues an entry, or drops it if the queue is full.
func Record(a *Log, line Entry) {
	select {
	case a.lines <- line:
	default:
		a.dropped.Inc()
	}
}

// RecordRejected queues an entry about a rejected request, subject to the rate limit. It does nothing if the log is
// nil. The request metrics still count the rejections that are not logged.
func RecordRejected(a *Log, line Entry) {
	if a != nil && len(a.lines) < rejectedQueueSize && a.rejected.Allow() {
		Record(a, line)
	}
}

// NewEntry returns the entry for a request.
func NewEntry(r *http.Request, by, id string, status int) Entry {
	return Entry{Time: time.Now().UTC(), By: by, From: r.RemoteAddr, Method: r.Method,
		Path: r.URL.Path[:min(len(r.URL.Path), MaxPathBytes)], Status: status, Request: id}
}

// Flush waits until all queued entries are written or ctx is done.
func Flush(ctx context.Context, a *Log) {
	written := make(chan struct{})
	select {
	case a.lines <- Entry{flushed: written}:
	case <-ctx.Done():
	}

	select {
	case <-written:
	case <-ctx.Done():
	}
}
