package rest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"tandem/gateway/api"
	"tandem/internal/ndjson"
	"tandem/internal/proc"
	"tandem/wire"
)

const (
	// maxLoggedPathBytes is the length to which logged paths and ids are truncated, since any client can make them
	// long.
	maxLoggedPathBytes = 256

	// maxAuditIDs is enough for any login, and keeps an export from filling the queue's memory and the disk.
	maxAuditIDs = 10

	auditQueueSize  = 1 << 14 // the most entries that may wait to be written; more are dropped, so no request blocks
	auditFlushBytes = 64 << 10

	// Entries about rejected requests are rate-limited and may use only half of the queue, so that they neither fill
	// the disk nor displace entries about writes.
	rejectedPerSecond = 100
	rejectedBurst     = 1000
	rejectedQueueSize = auditQueueSize / 2
)

// AuditLog is an open audit log.
type AuditLog struct {
	lines    chan auditEntry
	rejected *rate.Limiter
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

// auditEntry records a write, a read of private attributes, or a rejected request. Of a user, it has only the id.
type auditEntry struct {
	Time    time.Time     `json:"time"`
	By      string        `json:"by,omitempty"` // the name of the token
	From    string        `json:"from"`
	Method  string        `json:"method"`
	Path    string        `json:"path"`
	Op      string        `json:"op,omitempty"`      // the operation, if the entry is for a line of a batch
	ID      string        `json:"id,omitempty"`      // the user's id
	Private bool          `json:"private,omitempty"` // see call.private
	Page    *auditPage    `json:"page,omitempty"`
	Status  int           `json:"status"`
	Code    string        `json:"code,omitempty"` // the problem's, if it has one
	Request string        `json:"request"`
	flushed chan struct{} // if set, this is a marker from FlushAuditLog, closed once earlier entries are written
}

// auditPage says whom a list has returned, which tells a login from a read of everybody's secrets.
type auditPage struct {
	Users int      `json:"users"`
	IDs   []string `json:"ids,omitempty"` // of the first maxAuditIDs
}

func newAuditPage(users []wire.Record) *auditPage {
	page := &auditPage{Users: len(users)}
	for i := range min(len(users), maxAuditIDs) {
		page.IDs = append(page.IDs, strings.Clone(users[i].ID)) // a queued entry must not keep whole users in memory
	}

	return page
}

// OpenAuditLog opens the audit log at path and starts its loop. It returns nil for an empty path. Errors wrap
// proc.ErrSettings.
func OpenAuditLog(path string, registry prometheus.Registerer, log *slog.Logger) (*AuditLog, error) {
	if path == "" {
		return nil, nil
	}

	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("%w: --audit-log: %w", proc.ErrSettings, err)
	}

	a := startAuditLog(file, proc.Reloads(), log)
	registry.MustRegister(a.dropped)

	return a, nil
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
	var pending []byte
	failing := false

	for {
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

		if len(a.lines) == 0 || len(pending) > auditFlushBytes || entry.flushed != nil || rotate {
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

// newAuditEntry returns the entry for a request.
func newAuditEntry(r *http.Request, by, id string, resp *response) auditEntry {
	return auditEntry{Time: time.Now().UTC(), By: by, From: r.RemoteAddr, Method: r.Method,
		Path: r.URL.Path[:min(len(r.URL.Path), maxLoggedPathBytes)], Status: resp.status, Code: resp.code, Request: id}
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

// opNames maps each kind of write to its name in the audit log, which is also its "op" in a batch request.
var opNames = map[wire.Op]string{wire.Create: "create", wire.Update: "update", wire.Delete: "delete",
	wire.Replace: "replace"}

// auditCall records the result of a write or of a read of private attributes, with one entry for each line of a batch.
func auditCall(log *AuditLog, c *call, requestID string, resp *response) {
	onlyAsked := resp.code == api.CodeStaleStamp && c.req.Header.Get(api.StampHeader) == api.NoStamp
	if (isRead(c.req.Method) && !c.private) || c.req.Method == http.MethodOptions || onlyAsked {
		return
	}

	token, _ := tokenOf(c.req)
	entry := newAuditEntry(c.req, token.Name, requestID, resp)
	entry.Private = c.private
	if resp.status == http.StatusOK {
		entry.Page = c.page
	}
	if resp.status == http.StatusForbidden {
		auditRejected(log, entry)
		return
	}
	if len(c.lines) == 0 {
		if strings.TrimSuffix(c.req.URL.Path, "/") != countPath { // which is routed like a user's path
			entry.ID = truncateID(cmp.Or(c.auditID, c.pathID))
		}
		recordAudit(log, entry)
		return
	}

	for i := range c.lines {
		line := &c.lines[i]
		entry.ID = truncateID(line.user.ID)
		entry.Op = opNames[line.kind.op] // empty for an invalid line
		entry.Status, entry.Code = line.result.status, line.result.code
		recordAudit(log, entry)
	}
}

// truncateID keeps an overlong, invalid id from inflating the audit log.
func truncateID(id string) string { return id[:min(len(id), maxLoggedPathBytes)] }
