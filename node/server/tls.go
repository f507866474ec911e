package server

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"tandem/node/admin"
	"tandem/node/bus"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/certs"
)

// wantsTLS is what whoever speaks without it is told.
const wantsTLS = "this node speaks TLS only: a gateway or node needs --certs, a person a debug certificate"

// meetCaller does TLS's handshake, on a node that has certificates, and learns who calls. Who is refused goes on, to
// say what it speaks, and is told why in the same way.
func meetCaller(c accepted) accepted {
	conn, secured := c.raw.(certs.Conn)
	if !secured {
		return c
	}
	_ = conn.SetDeadline(time.Now().Add(helloFor))
	who, err := certs.Meet(conn)
	c.who = who
	switch {
	case errors.Is(err, certs.ErrCertificate):
		c.stranger = err.Error()
	case errors.Is(err, certs.ErrPlain):
		c.over = true
		refusePlain(c, err)
	case err != nil:
		c.over = true
	}
	_ = conn.SetDeadline(time.Time{})
	return c
}

// refusePlain tells who speaks without TLS that it is wanted, in what it speaks.
func refusePlain(c accepted, err error) {
	plain := tls.RecordHeaderError{}
	if !errors.As(err, &plain) || plain.Conn == nil {
		return
	}
	noteStranger(c, wantsTLS)
	answer := append([]byte(admin.ErrorResponse{Error: wantsTLS, Expected: "TLS 1.3"}.Line()), '\n')
	if isLetter := plain.RecordHeader[0]|0x20 >= 'a' && plain.RecordHeader[0]|0x20 <= 'z'; !isLetter {
		refusal := wire.Message{Kind: wire.Error, Code: wire.WrongCertificate, Text: wantsTLS}
		answer = wire.NewCodec().AppendFrame(nil, &refusal)
	}
	_, _ = plain.Conn.Write(answer)
}

// noteStranger has the log and STATUS say who was refused for its certificate.
func noteStranger(c accepted, text string) {
	host, _, _ := net.SplitHostPort(c.raw.RemoteAddr().String())
	bus.RecordRejection(&c.wiring.Peers, bus.Rejection{Peer: "somebody at " + host, Mismatch: shard.OtherCertificate, Text: text})
}

// refuseLines refuses lines of text to whom its certificate does not allow them. A gateway may ask how this node is.
func refuseLines(c accepted) accepted {
	if _, secured := c.raw.(certs.Conn); !secured || !c.letter {
		return c
	}
	cluster := c.wiring.Config.Cluster
	c.watches = c.stranger == "" && shard.Unentitled(c.who, cluster, shard.RoleGateway, "") == ""
	if c.stranger == "" && !c.watches {
		c.stranger = shard.Unentitled(c.who, cluster, shard.RoleDebug, "")
	}
	if c.over = c.stranger != ""; !c.over {
		return c
	}
	noteStranger(c, c.stranger)
	_ = c.raw.SetDeadline(time.Now().Add(helloFor))
	_, _ = c.in.ReadSlice('\n') // else the end of the connection would overtake the answer
	fmt.Fprintln(c.raw, admin.ErrorResponse{Error: c.stranger, Expected: "a certificate of the role debug"}.Line())
	return c
}

// refuseCertificate weighs the greeting of a connection with TLS against the certificate, and returns the error frame
// that refuses it, or nil. A gateway is called by the name in its certificate from then on.
func refuseCertificate(c accepted, err error) *wire.Message {
	if _, secured := c.raw.(certs.Conn); !secured || err != nil {
		return nil
	}
	m, text := c.message, c.stranger
	switch {
	case text == "" && m.Kind == wire.Error: // who has dialled refuses this node, and says why
		bus.RecordRejection(&c.wiring.Peers, bus.Rejection{Peer: c.who.Role + " " + c.who.Name, Mismatch: shard.OtherCertificate,
			Text: m.Text, ByPeer: true})
		return m
	case text == "" && m.Kind == wire.Hello:
		text = shard.Unentitled(c.who, c.wiring.Config.Cluster, m.Greeting.Role, m.Greeting.Name)
		m.Greeting.Name = c.who.Name
	}
	if text == "" {
		return nil
	}
	noteStranger(c, text)
	return &wire.Message{Kind: wire.Error, ID: m.ID, Code: wire.WrongCertificate, Text: text}
}
