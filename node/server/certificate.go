package server

import (
	"crypto/tls"
	"errors"
	"net"

	"tandem/node/admin"
	"tandem/node/bus"
	"tandem/shard"
	"tandem/wire"
)

// tlsRequired is the error for clients that connect without TLS.
const tlsRequired = "this node accepts TLS only: gateways and nodes need --certs, operators a debug certificate"

// rejectPlaintext tells a client, in its own protocol, that TLS is required.
func rejectPlaintext(c client, err error) {
	plain := tls.RecordHeaderError{}
	if !errors.As(err, &plain) || plain.Conn == nil {
		return
	}

	bus.RecordRejection(c.wiring.Rejected, certRejection(c, tlsRequired))

	var response []byte
	if isText(plain.RecordHeader[0]) {
		response = []byte(admin.ErrorResponse{Error: tlsRequired, Expected: "TLS 1.3"}.Line() + "\n")
	} else {
		response = wire.NewCodec().AppendFrame(nil, bus.ErrorFrame(0, wire.WrongCertificate, tlsRequired))
	}
	_, _ = plain.Conn.Write(response)
}

// certRejection describes a client's rejected certificate, for the log and STATUS.
func certRejection(c client, text string) bus.Rejection {
	host, _, _ := net.SplitHostPort(c.raw.RemoteAddr().String())
	return bus.Rejection{Peer: "client at " + host, Mismatch: shard.OtherCertificate, Text: text}
}

// checkCertificate checks a hello against the client's certificate, and returns the error frame to send, or nil. It
// replaces the name in the hello with the name in the certificate.
func checkCertificate(c client, m *wire.Message) *wire.Message {
	text := c.certError
	switch {
	case text == "" && m.Kind == wire.Error: // the client rejects this node's certificate
		bus.RecordRejection(c.wiring.Rejected,
			bus.Rejection{Peer: c.identity.Role + " " + c.identity.Name, Mismatch: shard.OtherCertificate,
				Text: m.Text, ByPeer: true})
		return m
	case text == "" && m.Kind == wire.Hello:
		text = shard.Unentitled(c.identity, c.wiring.Config.Cluster, m.Greeting.Role, m.Greeting.Name)
		m.Greeting.Name = c.identity.Name
	}
	if text == "" {
		return nil
	}

	bus.RecordRejection(c.wiring.Rejected, certRejection(c, text))
	return bus.ErrorFrame(m.ID, wire.WrongCertificate, text)
}
