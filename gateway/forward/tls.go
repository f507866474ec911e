package forward

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"golang.org/x/time/rate"

	"tandem/shard"
	"tandem/wire/certs"
)

const (
	// dialTimeout limits the name lookup and TCP connect together. It applies again to the TLS handshake.
	dialTimeout = 2 * time.Second

	idleTimeout = time.Minute            // an unused connection to an aggregator is closed after this
	acceptPause = 100 * time.Millisecond // the pause after Accept fails, as with too many open files
	logBurst    = 10                     // how many rejected connections are logged in a burst; then one per second
)

// NewTransport returns the transport for requests to aggregators. If source has certificates, its dialer adds mutual
// TLS itself, so URLs must begin with http:// either way. The transport ignores proxy settings in the environment.
func NewTransport(source certs.Source) *http.Transport {
	return &http.Transport{
		DialContext:         dialer(source),
		MaxIdleConnsPerHost: maxReads,
		MaxConnsPerHost:     maxReads + 1, // one for probes
		IdleConnTimeout:     idleTimeout,
		DisableCompression:  true,
	}
}

func dialer(source certs.Source) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		tcp := net.Dialer{Timeout: dialTimeout}
		raw, err := tcp.DialContext(ctx, network, address)
		if err != nil || !source.On() {
			return raw, err
		}

		conn := certs.Call(source, raw)
		_ = conn.SetDeadline(time.Now().Add(dialTimeout))
		peer, err := certs.Meet(conn)
		if err = finishHandshake(conn, source, peer, err); err != nil {
			return nil, err
		}

		return conn, nil
	}
}

// finishHandshake checks peer and err, the results of the TLS handshake (certs.Meet), and closes the connection if they
// are not acceptable. Aggregators need a gateway's certificate too, because they can also read every user.
func finishHandshake(conn certs.Conn, source certs.Source, peer shard.Identity, err error) error {
	if reason := shard.Unentitled(peer, source.Now().Who.Cluster, shard.RoleGateway, ""); err == nil && reason != "" {
		err = errors.New(reason)
	}
	if err != nil {
		conn.Close()
		return fmt.Errorf("TLS (--certs): %w", err)
	}

	return conn.SetDeadline(time.Time{})
}

// gatewayListener accepts only connections whose client presents a gateway's certificate.
type gatewayListener struct {
	net.Listener
	accepted chan net.Conn // the connections whose handshake has succeeded
	closed   chan struct{} // closed once the inner listener is
}

func (l gatewayListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.accepted:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// AcceptGateways wraps an aggregator's listener in mutual TLS.
func AcceptGateways(inner net.Listener, source certs.Source, log *slog.Logger) net.Listener {
	l := gatewayListener{Listener: inner, accepted: make(chan net.Conn), closed: make(chan struct{})}
	go runAccept(l, source, log)

	return l
}

// runAccept is the loop that accepts connections. Each TLS handshake runs in its own goroutine, so that a stalled
// client delays no other.
func runAccept(l gatewayListener, source certs.Source, log *slog.Logger) {
	defer close(l.closed)
	logLimit := rate.NewLimiter(1, logBurst)

	for {
		raw, err := l.Listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(acceptPause)
			continue
		}

		go func() {
			conn := certs.Answer(source, raw)
			_ = conn.SetDeadline(time.Now().Add(dialTimeout))
			peer, err := certs.Meet(conn)
			if err = finishHandshake(conn, source, peer, err); err != nil {
				if logLimit.Allow() {
					log.Warn("rejected a connection", "remote", raw.RemoteAddr().String(), "error", err)
				}
				return
			}

			select {
			case l.accepted <- conn:
			case <-l.closed:
				conn.Close()
			}
		}()
	}
}
