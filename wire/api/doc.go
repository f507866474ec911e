// Package api defines the formats of the REST interface: users, problems, entity tags, list parameters and filters, the
// lines of the change feed, and the JSON of /status, /readyz, /purge and /admin. The server and the client share it. It
// does no I/O.
package api
