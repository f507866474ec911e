package inspect

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	proxyDialTimeout = time.Second
	acceptRetryDelay = 50 * time.Millisecond
)

type proxyCommand struct {
	Filter
	Output
	Link []string `arg:"" help:"LISTEN=NODE, both host:port: the address to listen on and the node to forward to." placeholder:"LISTEN=NODE"`
}

// Help gives an example.
func (proxyCommand) Help() string {
	return `Start an extra gateway that reaches the nodes through the proxy:

  bench wire proxy 127.0.0.1:7500=127.0.0.1:7400 \
    127.0.0.1:7501=127.0.0.1:7401 127.0.0.1:7502=127.0.0.1:7402 &
  gateway --listen 127.0.0.1:8081 --nodes \
    db-0=127.0.0.1:7500,db-1=127.0.0.1:7501,db-2=127.0.0.1:7502

If printing falls behind, frames are omitted from the output; the connections never wait.`
}

// Run forwards connections and prints their frames until it is interrupted.
func (c proxyCommand) Run(interrupted Early) error {
	if err := validateFilter(c.Filter); err != nil {
		return err
	}

	var links []link
	for _, arg := range c.Link {
		l, err := openLink(arg)
		if err != nil {
			return err
		}
		links = append(links, l)
	}

	segments := make(chan segment, 4096)
	for _, l := range links {
		go acceptConns(l, segments)
	}
	return watch(segments, interrupted, c.Filter, c.Format, os.Stdout)
}

// link is a listener whose connections are forwarded to one node.
type link struct {
	listener net.Listener
	target   string
}

// openLink parses a LISTEN=NODE argument and opens its listener.
func openLink(arg string) (link, error) {
	listen, target, ok := strings.Cut(arg, "=")
	_, _, listenErr := net.SplitHostPort(listen)
	_, _, targetErr := net.SplitHostPort(target)
	if !ok || listenErr != nil || targetErr != nil {
		return link{}, fmt.Errorf("%w: LISTEN=NODE: expected host:port=host:port, found %q", ErrSettings, arg)
	}

	listener, err := net.Listen("tcp", listen)
	if err != nil {
		return link{}, fmt.Errorf("%w: %s: %w", ErrSettings, arg, err)
	}
	return link{listener, target}, nil
}

// acceptConns accepts and forwards connections until the listener is closed.
func acceptConns(l link, segments chan<- segment) {
	for {
		client, err := l.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // for example, too many open files
			time.Sleep(acceptRetryDelay)
			continue
		}

		go forwardConn(client, l.target, segments)
	}
}

// forwardConn connects a client to the target and returns when both directions have ended.
func forwardConn(client net.Conn, target string, segments chan<- segment) {
	defer client.Close()

	node, err := net.DialTimeout("tcp", target, proxyDialTimeout)
	if err != nil {
		return
	}
	defer node.Close()

	clientAddr := client.RemoteAddr().String()
	done := make(chan struct{}, 2)
	go forwardBytes(client, node, segment{From: clientAddr, To: target}, segments, done)
	go forwardBytes(node, client, segment{From: target, To: clientAddr}, segments, done)
	<-done
	<-done
}

// forwardBytes copies one direction of a connection. It sends each chunk to segments for printing before it forwards
// the chunk, so that a response is never printed before its request. If segments is full, the chunk is forwarded
// without being printed, so that the connection is not delayed. The summary counts such chunks as missed bytes.
func forwardBytes(from, to net.Conn, s segment, segments chan<- segment, done chan<- struct{}) {
	buffer := make([]byte, 64<<10)
	for {
		n, readErr := from.Read(buffer)
		if n > 0 {
			s.At = time.Now()
			s.Data = slices.Clone(buffer[:n])
			select {
			case segments <- s:
			default:
			}
			s.Seq += uint32(n)

			if _, err := to.Write(buffer[:n]); err != nil {
				break
			}
		}
		if readErr != nil {
			break
		}
	}

	// Close only this direction, because the opposite direction may still carry data. For example, nc -N closes its
	// side before it reads the response.
	if conn, ok := to.(interface{ CloseWrite() error }); ok {
		_ = conn.CloseWrite()
	}
	done <- struct{}{}
}
