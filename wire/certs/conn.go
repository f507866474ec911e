package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"time"

	"tandem/shard"
)

// ErrPlain means that the peer sent something other than TLS.
var ErrPlain = errors.New("peer does not use TLS")

// closeTimeout is how long Close waits for the peer to accept the TLS close notification.
const closeTimeout = 5 * time.Millisecond

// Conn is a TLS connection between two processes of a cluster.
type Conn struct {
	*tls.Conn
	source Source
	own    *x509.Certificate // the certificate that this side presents
}

// connEvent tells the watch loop about a connection. chain is the peer's verified certificate chain, or nil if the
// connection has been closed.
type connEvent struct {
	conn  Conn
	chain []*x509.Certificate
	peer  shard.Identity
}

// Answer wraps an accepted connection. It does no I/O; call Meet next.
func Answer(s Source, raw net.Conn) Conn {
	current := s.Now()
	return Conn{Conn: tls.Server(raw, current.server), source: s, own: current.Leaf}
}

// Call wraps a dialed connection. It does no I/O; call Meet next.
func Call(s Source, raw net.Conn) Conn {
	current := s.Now()
	return Conn{Conn: tls.Client(raw, current.client), source: s, own: current.Leaf}
}

// Meet performs the TLS handshake within the connection's deadlines, verifies the peer's certificate and returns its
// identity. From then on, the connection is closed if that certificate becomes invalid.
//
// It returns ErrCertificate, ErrPlain, or an error from tls or net. After ErrCertificate the connection is still open,
// so that the caller can tell the peer why it was rejected.
func Meet(c Conn) (shard.Identity, error) {
	err := c.Handshake()
	if errors.As(err, &tls.RecordHeaderError{}) {
		return shard.Identity{}, fmt.Errorf("%w: %w", ErrPlain, err)
	}
	if err != nil {
		return shard.Identity{}, err
	}

	chain := c.ConnectionState().PeerCertificates
	uris, _, err := verifyChain(c.source.Now().trust, chain, time.Now())
	if err != nil {
		return shard.Identity{}, err
	}
	identity, err := shard.ReadIdentity(uris)
	if err != nil {
		return shard.Identity{}, invalidError{cert: chain[0], cause: err}
	}

	c.source.events <- connEvent{conn: c, chain: chain, peer: identity}
	return identity, nil
}

// Close closes the connection and promptly unblocks pending reads and writes. tls.Conn.Close alone would wait up to 5 s
// for a peer that is not reading.
func (c Conn) Close() error {
	timer := time.AfterFunc(closeTimeout, func() { c.NetConn().Close() })
	defer timer.Stop()

	c.source.events <- connEvent{conn: c}
	return c.Conn.Close()
}
