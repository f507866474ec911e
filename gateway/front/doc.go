// Package front accepts HTTP connections, serves common requests on a fast path, hands all others to net/http, and
// shuts down without losing a request.
//
// # Plain requests
//
// A plain request is an HTTP/1.1 request under /api/user that fits in 4 KiB, arrives promptly and neither closes nor
// upgrades its connection. The front serves plain requests with one goroutine per connection (conn.go). It parses with
// net/http's parser (request.go), skips parsing if the headers repeat (headcache.go), calls the usual handlers, and
// writes the response in one system call (response.go). This avoids the per-request costs of net/http's server: a
// goroutine that watches the connection, three deadlines, and building and sorting header maps.
//
// The front never rejects a request. At the first one that is not plain (large, chunked, HEAD, HTTP/1.0, slow or
// malformed), it hands the connection and the bytes read so far to net/http for good. Tests and a fuzz target send the
// same bytes to the front and to net/http, and compare the results. With the test flag -bylibrary, the REST tests run
// without the front.
package front
