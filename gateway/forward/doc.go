// Package forward sends a gateway's reads to the aggregators. It probes each aggregator, so that no read waits for one
// that is known to be down. It also implements both ends of the mutual TLS between gateways and aggregators.
package forward
