// Package forward sends a gateway's reads to the aggregators. It watches each aggregator, so that no read waits for one
// that is known to be down. It also has both ends of their mutual TLS.
package forward
