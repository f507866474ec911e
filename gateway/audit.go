package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"tandem/wire"
	"tandem/wire/proc"
)

const (
	auditedMost  = 1 << 14 // lines that may wait to be written; those beyond are dropped, and no request waits
	auditedPath  = 256     // bytes of a path, and of an id, that a line has: strangers choose them
	auditedBytes = 64 << 10
	refusedRate  = 100 // lines a second about calls that were refused, or strangers would fill the disk …
	refusedBurst = 1000
	refusedMost  = auditedMost / 2 // … and push out those about writes
)

// auditing is where the lines of the audit log go.
type auditing struct {
	lines   chan auditLine
	refused *rate.Limiter // of lines about calls that were refused
	dropped prometheus.Counter
}

// newAuditing makes what an audit log is written by; nobody writes it yet.
func newAuditing() *auditing {
	return &auditing{make(chan auditLine, auditedMost), rate.NewLimiter(refusedRate, refusedBurst),
		prometheus.NewCounter(prometheus.CounterOpts{Name: "tandem_audit_lines_dropped_total",
			Help: "Lines about writes that the audit log lacks, since they could not be written."})}
}

// auditLine is what the audit log says of a write, or of a call that was refused: nothing of a user but the id.
type auditLine struct {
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

// tokenName is the key of a request's context under which the name of its token is.
type tokenName struct{}

// opNames are what a batch calls its writes.
var opNames = map[wire.Op]string{wire.Create: "create", wire.Update: "update", wire.Delete: "delete"}

// withAudit returns how a gateway is wired that has an audit log, if its settings name one, and sets its loop going. It
// passes an error on that is there already. Error: errConfig.
func withAudit(w *wiring, err error) (*wiring, error) {
	if err != nil || w.Config.AuditLog == "" {
		return w, err
	}
	file, err := os.OpenFile(w.Config.AuditLog, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("%w: --audit-log: %w", errConfig, err)
	}
	a := newAuditing()
	w.Metrics.Registry.MustRegister(a.dropped)
	go runAudit(a, file, proc.Reloads(), w.Log)
	audited := *w
	audited.Audit = a
	return &audited, nil
}

// runAudit is the loop that writes the audit log. When it is told to it opens the file anew, by its name: what rotates
// logs has moved the former one away.
func runAudit(a *auditing, file *os.File, reopen <-chan os.Signal, log *slog.Logger) {
	held, isBroken := []byte(nil), false // lines to be written
	for {
		line, isSignal := auditLine{}, false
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

// audit hands a line about a write to the audit log. It never waits.
func audit(a *auditing, line auditLine) {
	select {
	case a.lines <- line:
	default:
		a.dropped.Inc()
	}
}

// auditRefused has the audit log, if there is one, say that a call was refused, unless there are too many such lines:
// metrics count all of these calls.
func auditRefused(a *auditing, line auditLine) {
	if a != nil && len(a.lines) < refusedMost && a.refused.Allow() {
		audit(a, line)
	}
}

// lineOf begins the line about a request.
func lineOf(r *http.Request, by, id string, status int) auditLine {
	return auditLine{Time: time.Now().UTC(), By: by, From: r.RemoteAddr, Method: r.Method,
		Path: r.URL.Path[:min(len(r.URL.Path), auditedPath)], Status: status, Request: id}
}

// cutID shortens what is no id of a user, since it is too long.
func cutID(id string) string { return id[:min(len(id), auditedPath)] }

// auditWrite has the audit log, if there is one, say what became of a write; of a batch, of each of its lines.
func auditWrite(a *auditing, c *call, status int) {
	r := c.http
	if a == nil || r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodOptions {
		return
	}
	by, _ := r.Context().Value(tokenName{}).(string)
	line := lineOf(r, by, requestID(r, c.request), status)
	if line.ID = cutID(cmp.Or(c.about, c.id)); len(c.lines) == 0 {
		audit(a, line)
	}
	for i := range c.lines {
		at := &c.lines[i]
		if line.ID, line.Status = cutID(at.user.ID), at.answered.status; at.asks {
			line.Op = opNames[at.kind.op]
		}
		audit(a, line)
		line.Op = ""
	}
}

// flushAudit waits until all lines are written, or it is late.
func flushAudit(late context.Context, a *auditing) {
	written := make(chan struct{})
	select {
	case a.lines <- auditLine{written: written}:
	case <-late.Done():
	}
	select {
	case <-written:
	case <-late.Done():
	}
}
