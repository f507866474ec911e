package rest

import (
	"net"
	"net/netip"
	"slices"
	"sync"
)

// maxExcessConnections is how many connections a client may open beyond its limit. On these excess connections, health
// checks are served and other requests get 429. Further connections are closed immediately.
const maxExcessConnections = 4

// LimitConnections returns a listener that limits the open connections of each client. Trusted proxies are exempt,
// because many clients share a proxy's connections. Without a limit, it returns listener itself.
func LimitConnections(service *Service, listener net.Listener) net.Listener {
	if service.Config.ClientConnections == 0 {
		return listener
	}
	return limitedListener{Listener: listener, service: service}
}

type limitedListener struct {
	net.Listener
	service *Service
}

func (l limitedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}

		remote := parseRemoteAddr(conn.RemoteAddr().String())
		if isTrusted(l.service.Config.TrustedProxies, remote.Addr()) {
			return conn, nil
		}
		exceeded := make(chan clientLimit, 1)
		l.service.clients <- clientMessage{event: clientConnects, remote: remote, exceeded: exceeded}
		if <-exceeded == "" {
			uncount := sync.OnceFunc(func() { removeConnection(l.service, remote) })
			return &countedConn{Conn: conn, uncount: uncount}, nil
		}

		l.service.Metrics.Limited.WithLabelValues(string(connectionLimit)).Inc()
		conn.Close()
	}
}

// countedConn is a connection that counts towards its client's limit until it is closed. It is used through a
// pointer, because connections are map keys and a func is not comparable.
type countedConn struct {
	net.Conn
	uncount func() // has an effect only the first time
}

func (c countedConn) Close() error {
	c.uncount()
	return c.Conn.Close()
}

// removeConnection stops counting a closed connection, or a finished request from a trusted proxy.
func removeConnection(service *Service, remote netip.AddrPort) {
	service.clients <- clientMessage{event: clientLeaves, remote: remote}
}

// clientConnections are the open connections of one client. Behind a trusted proxy, each request in flight counts as a
// connection.
type clientConnections struct {
	regular int              // number of connections within --client-connections
	excess  []netip.AddrPort // remote addresses of the connections beyond that limit, oldest first
}

// countConnection applies a message to its client's connections. It returns connectionLimit if the new connection or
// request must be rejected.
func countConnection(conns clientConnections, m clientMessage, limit int) (clientConnections, clientLimit) {
	excessIndex := slices.Index(conns.excess, m.remote)
	isExcess := excessIndex >= 0

	switch {
	case m.event == clientLeaves && isExcess:
		conns.excess = slices.Delete(conns.excess, excessIndex, excessIndex+1)
	case m.event == clientLeaves && len(conns.excess) > 0: // the oldest excess connection becomes a regular one
		conns.excess = slices.Delete(conns.excess, 0, 1)
	case m.event == clientLeaves:
		conns.regular--

	case m.event == clientRequests && !isForwarded(m.remote): // its connection is already counted
		if isExcess {
			return conns, connectionLimit
		}

	// What remains is a new connection, or a request through a proxy. Only the former may exceed the limit.
	case conns.regular < limit:
		conns.regular++
	case m.event == clientConnects && len(conns.excess) < maxExcessConnections:
		conns.excess = append(conns.excess, m.remote)
	default:
		return conns, connectionLimit
	}

	return conns, ""
}
