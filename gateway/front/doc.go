// Package front accepts HTTP connections, serves common requests on a fast path, hands all others to net/http, and
// shuts down without losing a request.
//
// # Plain requests
//
// Most requests are short, come whole and want nothing special of their connection. These the front serves (front.go):
// one goroutine a connection, which reads with net/http's own parser, asks the same handlers, and writes an answer in
// one system call. net/http's server would start a goroutine for each request, which watches the connection meanwhile,
// set three deadlines, and build and sort maps of headers. A head like the one before is not parsed again
// (headcache.go). What is not plain (a request beyond 4 KiB, chunks, HEAD,
// HTTP/1.0, whatever is malformed, late or odd) the front does not judge: it passes the connection on to net/http, with
// the bytes that it has read, and net/http serves all that follows on it. Tests and a fuzz target send the same bytes
// to both and compare what is executed and answered, and all tests of the gateway also run without the front
// (-bylibrary).
package front
