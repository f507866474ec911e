// Package audit writes the audit log: a line of JSON for each write and each rejected request. It never blocks a
// request.
package audit
