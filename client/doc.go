// Package client reads and writes the users of a Tandem cluster.
//
// [Connect] returns a [Client], which is safe for concurrent use. Keep one for the life of the program. The URL chooses
// one of two transports, behind the same API:
//
//	https://gw-0:8080,https://gw-1:8080    REST, through gateways
//	tandem://db-0:7400,db-1:7400           straight to the nodes
//
// The direct transport is for trusted services only, because it bypasses the gateways' tokens, client limits and audit
// log. It has no change feed.
//
// # Errors and retries
//
// The client retries temporary failures for 5 s, or until the context ends, and never applies a write twice. It then
// returns an [Error], whose class errors.Is finds: [ErrNotFound], [ErrUnavailable] and so on. A failed write has had no
// effect, unless its error also matches [ErrUncertain].
package client
