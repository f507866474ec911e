// Package api defines the formats of the REST interface: users, problems, entity tags, list parameters, and the JSON of
// /status, /readyz and /purge. The server and the client share it. It does no I/O.
package api
