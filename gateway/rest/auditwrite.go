package rest

import (
	"cmp"
	"net/http"

	"tandem/gateway/audit"
	"tandem/wire"
)

// tokenName is the key of a request's context under which the name of its token is.
type tokenName struct{}

// opNames are what a batch calls its writes.
var opNames = map[wire.Op]string{wire.Create: "create", wire.Update: "update", wire.Delete: "delete"}

// cutID shortens what is no id of a user, since it is too long.
func cutID(id string) string { return id[:min(len(id), audit.MaxPathBytes)] }

// auditWrite has the audit log, if there is one, say what became of a write; of a batch, of each of its lines.
func auditWrite(a *audit.Log, c *call, status int) {
	r := c.http
	if a == nil || r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodOptions {
		return
	}
	by, _ := r.Context().Value(tokenName{}).(string)
	line := audit.NewEntry(r, by, requestID(r, c.request), status)
	if line.ID = cutID(cmp.Or(c.about, c.id)); len(c.lines) == 0 {
		audit.Record(a, line)
	}
	for i := range c.lines {
		at := &c.lines[i]
		if line.ID, line.Status = cutID(at.user.ID), at.answered.status; at.asks {
			line.Op = opNames[at.kind.op]
		}
		audit.Record(a, line)
		line.Op = ""
	}
}
