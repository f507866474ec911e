package rest

import (
	"cmp"
	"net/http"

	"tandem/gateway/audit"
	"tandem/wire"
)

// tokenNameKey is the context key for the name of the token that authorized a request.
type tokenNameKey struct{}

// opNames maps each kind of write to its name in the audit log, which is also its "op" in a batch request.
var opNames = map[wire.Op]string{wire.Create: "create", wire.Update: "update", wire.Delete: "delete"}

// auditWrite records the result of a write in the audit log, with one entry for each line of a batch. It ignores reads.
func auditWrite(log *audit.Log, c *call, requestID string, status int) {
	if isRead(c.req.Method) || c.req.Method == http.MethodOptions {
		return
	}

	tokenName, _ := c.req.Context().Value(tokenNameKey{}).(string)
	entry := audit.NewEntry(c.req, tokenName, requestID, status)
	if len(c.lines) == 0 {
		entry.ID = truncateID(cmp.Or(c.bodyID, c.pathID))
		audit.Record(log, entry)
		return
	}

	for i := range c.lines {
		line := &c.lines[i]
		entry.ID = truncateID(line.user.ID)
		entry.Op = opNames[line.kind.op] // empty for an invalid line
		entry.Status = line.result.status
		audit.Record(log, entry)
	}
}

// truncateID keeps an overlong, invalid id from inflating the audit log.
func truncateID(id string) string { return id[:min(len(id), audit.MaxPathBytes)] }
