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
	// dialTimeout limits a TCP connection with its name lookup, and then the TLS handshake.
	dialTimeout = 2 * time.Second

	idleTimeout = time.Minute
	acceptPause = 100 * time.Millisecond // after a failure, such as too many open files
)

// NewTransport returns the transport for requests to aggregators. Their URLs begin with http://, even though the
// connections use mutual TLS if source is on. It ignores proxies in the environment.
func NewTransport(source certs.Source) *http.Transport {
	return &http.Transport{DialContext: dialer(source), MaxIdleConnsPerHost: maxReads, MaxConnsPerHost: maxReads + 1,
		IdleConnTimeout: idleTimeout, DisableCompression: true}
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

// finishHandshake takes the result of certs.Meet, and closes a connection that it rejects. Both ends need a gateway's
// certificate, because both may read every user.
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

// gatewayListener yields only the connections of gateways.
type gatewayListener struct {
	net.Listener
	accepted chan net.Conn
	closed   chan struct{}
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
	l := gatewayListener{inner, make(chan net.Conn), make(chan struct{})}
	go runAccept(l, source, log)

	return l
}

// runAccept gives each handshake a goroutine, so that a silent client delays no other.
func runAccept(l gatewayListener, source certs.Source, log *slog.Logger) {
	defer close(l.closed)
	logLimit := rate.NewLimiter(1, 10)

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
