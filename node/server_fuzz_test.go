package main

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"tandem/node/bus"
	"tandem/wire"
	"tandem/wire/peer"
)

// FuzzUnauthenticatedClient sends arbitrary text or frames on a new connection, before any handshake. The node must
// respond or close the connection, and keep running.
func FuzzUnauthenticatedClient(f *testing.F) {
	configs, listeners := configsOf(f)
	wirings := startConfigured(f, configs, listeners)
	at := configs[0].Listen
	hello := wire.NewCodec().AppendFrame(nil, &wire.Message{Kind: wire.Hello, ID: 1, Greeting: peer.Say(bus.Handshake(&wirings[1].Node))})
	for _, text := range []string{"STATUS\n", "GET x\n", "list 0 1\nWAL 0 1 1\n", "GET / HTTP/1.1\r\n\r\n", "\xce\xff\xff\xff\xff",
		"PING", "\x16\x03\x01\x40\x00", strings.Repeat("A", 2000), string(hello), string(hello[:len(hello)-1]) + "x",
		string(hello) + "\xce\x00\x00\x00\x02\x91\x03"} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		raw, err := net.Dial("tcp", at)
		if err != nil {
			t.Fatal(err)
		}
		defer raw.Close()
		_ = raw.SetDeadline(time.Now().Add(time.Minute))
		_, _ = raw.Write(text) // the node may have closed the connection
		_ = raw.(*net.TCPConn).CloseWrite()
		if _, err = io.Copy(io.Discard, raw); err != nil {
			if late, is := err.(net.Error); is && late.Timeout() {
				t.Errorf("input %.80q: the node neither responded nor closed the connection", text)
			}
		}
	})
}
