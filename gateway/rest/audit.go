package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"tandem/internal/ndjson"
	"tandem/internal/proc"
)

const (
	auditQueueSize  = 1 << 14  // the most entries that may wait to be written; more are dropped, so no request blocks
	auditFlushBytes = 64 << 10 // entries are written once they exceed this size, even if more are waiting

	// Entries about rejected requests are rate-limited and may use only half of the queue, so that they neither fill
	// the disk nor displace entries about writes.
	rejectedPerSecond = 100
	rejectedBurst     = 1000
	rejectedQueueSize = auditQueueSize / 2
)

// AuditLog is an open audit log.
type AuditLog struct {
	lines    chan auditEntry // to runAuditLog
	rejected *rate.Limiter   // for the entries about rejected requests
	dropped  prometheus.Counter
}

func newAuditLog() *AuditLog {
	return &AuditLog{
		lines:    make(chan auditEntry, auditQueueSize),
		rejected: rate.NewLimiter(rejectedPerSecond, rejectedBurst),
		dropped: prometheus.NewCounter(prometheus.CounterOpts{Name: "tandem_audit_lines_dropped_total",
			Help: "Audit log entries that were dropped because they could not be written."}),
	}
}

// OpenAuditLog opens the audit log at path and starts its loop. It returns nil for an empty path. Errors wrap
// proc.ErrSettings.
func OpenAuditLog(path string, registry prometheus.Registerer, log *slog.Logger) (*AuditLog, error) {
	if path == "" {
		return nil, nil
	}

	file, err := openAuditFile(path)
	if err != nil {
		return nil, fmt.Errorf("%w: --audit-log: %w", proc.ErrSettings, err)
	}

	a := startAuditLog(file, proc.Reloads(), log)
	registry.MustRegister(a.dropped)

	return a, nil
}

func openAuditFile(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
}

// startAuditLog starts the loop that writes the audit log to file, and reopens the file whenever reopen delivers a
// signal.
func startAuditLog(file *os.File, reopen <-chan os.Signal, log *slog.Logger) *AuditLog {
	a := newAuditLog()
	go runAuditLog(a, file, reopen, log)

	return a
}

// runAuditLog is the loop that writes the log. On a signal it reopens the file by name, to support log rotation.
func runAuditLog(a *AuditLog, file *os.File, reopen <-chan os.Signal, log *slog.Logger) {
	var pending []byte // encoded entries that are not written yet
	failing := false   // the last write has failed, and that has been logged

	for {
		// Take an entry, a request to flush, or a signal.
		var entry auditEntry
		rotate := false
		select {
		case entry = <-a.lines:
			if entry.flushed == nil {
				text, _ := json.Marshal(entry) // cannot fail for these field types
				pending = append(append(pending, ndjson.Escape(text)...), '\n')
			}
		case <-reopen:
			rotate = true
		}

		// Write, unless further entries are waiting and can share the system call.
		mustWrite := entry.flushed != nil || rotate
		canGather := len(a.lines) > 0 && len(pending) <= auditFlushBytes
		if mustWrite || !canGather {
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

		// Reopen the file.
		next, err := openAuditFile(file.Name())
		if err != nil {
			log.Error("cannot reopen the audit log; continuing with the previous file", "error", err)
			continue
		}
		file.Close()
		file = next
		pending = pending[:0] // at most a newline from afterWrite, which was meant for the previous file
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

// recordAudit queues an entry, or drops it if the queue is full.
func recordAudit(a *AuditLog, line auditEntry) {
	select {
	case a.lines <- line:
	default:
		a.dropped.Inc()
	}
}

// auditRejected queues an entry about a rejected request, subject to the rate limit. It does nothing if the log is
// nil. The request metrics still count the rejections that are not logged.
func auditRejected(a *AuditLog, line auditEntry) {
	if a != nil && len(a.lines) < rejectedQueueSize && a.rejected.Allow() {
		recordAudit(a, line)
	}
}

// FlushAuditLog waits until all queued entries are written or ctx is done.
func FlushAuditLog(ctx context.Context, a *AuditLog) {
	written := make(chan struct{})
	select {
	case a.lines <- auditEntry{flushed: written}:
	case <-ctx.Done():
	}

	select {
	case <-written:
	case <-ctx.Done():
	}
}
