package rest

import (
	"cmp"
	"net/http"
	"strings"
	"time"

	"tandem/shard"
	"tandem/wire/api"
)

const (
	// maxLoggedPathBytes is the length to which logged paths and ids are truncated, since any client can make them
	// long.
	maxLoggedPathBytes = 256

	// maxAuditIDs is enough for any login, and keeps an export from filling the queue's memory and the disk.
	maxAuditIDs = 10
)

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

func newAuditPage(users []shard.Record) *auditPage {
	page := &auditPage{Users: len(users)}
	for i := range min(len(users), maxAuditIDs) {
		page.IDs = append(page.IDs, strings.Clone(users[i].ID)) // a queued entry must not keep whole users in memory
	}

	return page
}

// newAuditEntry returns the entry for a request.
func newAuditEntry(r *http.Request, by, id string, resp *response) auditEntry {
	return auditEntry{Time: time.Now().UTC(), By: by, From: r.RemoteAddr, Method: r.Method,
		Path: r.URL.Path[:min(len(r.URL.Path), maxLoggedPathBytes)], Status: resp.status, Code: resp.code, Request: id}
}

// opNames maps each kind of write to its name in the audit log, which is also its "op" in a batch request.
var opNames = map[shard.Op]string{shard.Create: "create", shard.Update: "update", shard.Delete: "delete",
	shard.Replace: "replace"}

// auditCall records the result of a write or of a read of private attributes, with one entry for each line of a batch.
func auditCall(log *AuditLog, c *call, requestID string, resp *response) {
	isPublicRead := isRead(c.req.Method) && !c.private
	onlyAskedForStamp := resp.code == api.CodeStaleStamp && c.req.Header.Get(api.StampHeader) == api.NoStamp
	if isPublicRead || onlyAskedForStamp || c.req.Method == http.MethodOptions {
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
