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
	auditedMost  = 1 << 14 // lines that may wait to be written; those beyond are dropped, and no request waits
	MaxPathBytes = 256     // bytes of a path, and of an id, that a line has: strangers choose them
	auditedBytes = 64 << 10
	refusedRate  = 100 // lines a second about calls that were refused, or strangers would fill the disk …
	refusedBurst = 1000
	refusedMost  = auditedMost / 2 // … and push out those about writes
)

// Log is where the lines of the audit log go.
type Log struct {
	lines   chan Entry
	refused *rate.Limiter // of lines about calls that were refused
	dropped prometheus.Counter
}

// newAuditing makes what an audit log is written by; nobody writes it yet.
func newAuditing() *Log {
	return &Log{make(chan Entry, auditedMost), rate.NewLimiter(refusedRate, refusedBurst),
		prometheus.NewCounter(prometheus.CounterOpts{Name: "tandem_audit_lines_dropped_total",
			Help: "Lines about writes that the audit log lacks, since they could not be written."})}
}

// Entry is what the audit log says of a write, or of a call that was refused: nothing of a user but the id.
type Entry struct {
	Time    time.Time     `json:"time"`
	By      string        `json:"by,omitempty"` // the name of the token
	From    string        `json:"from"`
	Method  string        `json:"method"`
	Path    string        `json:"path"`
	Op      string        `json:"op,omitempty"` // of a line of a batch
	ID      string        `json:"id,omitempty"` // of the user
	Status  int           `json:"status"`
	Request string        `json:"request"`
	written chan struct{} // if it is there this is no line: it is closed when those before are written
}

// Open opens the audit log at path and starts its loop. It returns nil for an empty path. Error: proc.ErrSettings.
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

// Start starts the loop that writes the audit log to file, and reopens it at each signal.
func Start(file *os.File, reopen <-chan os.Signal, log *slog.Logger) *Log {
	a := newAuditing()
	go runAudit(a, file, reopen, log)

	return a
}

// runAudit is the loop that writes the audit log. When it is told to it opens the file anew, by its name: what rotates
// logs has moved the former one away.
func runAudit(a *Log, file *os.File, reopen <-chan os.Signal, log *slog.Logger) {
	held, isBroken := []byte(nil), false // lines to be written
	for {
		line, isSignal := Entry{}, false
		select {
		case line = <-a.lines:
			if line.written == nil {
				text, _ := json.Marshal(line) // texts and numbers always can be
				held = append(append(held, text...), '\n')
			}
		case <-reopen:
			isSignal = true
		}
		if len(a.lines) == 0 || len(held) > auditedBytes || line.written != nil || isSignal {
			n, err := file.Write(held)
			rest, lost := cutLines(held, n)
			a.dropped.Add(float64(lost))
			if held = rest; err != nil && !isBroken {
				log.Error("the audit log cannot be written, and lacks lines until it can", "file", file.Name(), "error", err)
			}
			isBroken = err != nil
		}
		if line.written != nil {
			close(line.written)
		}
		if !isSignal {
			continue
		}
		next, err := os.OpenFile(file.Name(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			log.Error("the audit log cannot be opened anew; it goes on in the former file", "error", err)
			continue
		}
		file.Close()
		file, held = next, held[:0]
	}
}

// cutLines returns what is to be written next when only so many bytes of lines were, and how many lines are lost: where
// the file ends within a line that line has to end, or the next one could not be read either.
func cutLines(held []byte, written int) (next []byte, lost int) {
	lost = bytes.Count(held[written:], []byte("\n"))
	if written == 0 && lost > 0 && held[0] == '\n' { // the end of a line that counts as lost already
		return held[:1], lost - 1
	}
	if written > 0 && held[written-1] != '\n' {
		return append(held[:0], '\n'), lost
	}
	return held[:0], lost
}

// Record hands a line about a write to the audit log. It never waits.
func Record(a *Log, line Entry) {
	select {
	case a.lines <- line:
	default:
		a.dropped.Inc()
	}
}

// RecordRejected has the audit log, if there is one, say that a call was refused, unless there are too many such lines:
// metrics count all of these calls.
func RecordRejected(a *Log, line Entry) {
	if a != nil && len(a.lines) < refusedMost && a.refused.Allow() {
		Record(a, line)
	}
}

// NewEntry begins the line about a request.
func NewEntry(r *http.Request, by, id string, status int) Entry {
	return Entry{Time: time.Now().UTC(), By: by, From: r.RemoteAddr, Method: r.Method,
		Path: r.URL.Path[:min(len(r.URL.Path), MaxPathBytes)], Status: status, Request: id}
}

// Flush waits until all lines are written, or it is late.
func Flush(late context.Context, a *Log) {
	written := make(chan struct{})
	select {
	case a.lines <- Entry{written: written}:
	case <-late.Done():
	}
	select {
	case <-written:
	case <-late.Done():
	}
}
