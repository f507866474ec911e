// Package peer dials a node and performs the handshake, for both nodes and gateways. It only returns the result;
// logging, metrics and retries are up to the caller.
package peer
