package peer

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"net"
	"time"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/certs"
)

const readBufferSize = 64 << 10

// Options are the optional arguments of Dial.
type Options struct {
	FullSegments bool // faster for bulk data, but the connection blocks if the path drops large packets; see WatchPath
}

// Conn is the result of dialing a node. If Err is set, nothing is open and the other fields are zero.
type Conn struct {
	Raw    net.Conn        // the connection, with no deadlines set
	In     *bufio.Reader   // reads Raw; may already hold frames that follow the welcome
	Codec  wire.Codec      // encodes and decodes the negotiated protocol version
	Mine   shard.Greeting  // this process's greeting
	Theirs shard.Greeting  // the node's greeting, including its cluster's Founders
	Known  wire.StoreStart // the last start of this process's store that the dialed node knows of; zero if none

	// A store that is behind the checkpoint that its cluster knows of it is an old copy.
	Reached uint64 // the latest checkpoint of this process's store that the cluster knows
	Resumed uint64 // 1 + the checkpoint of the node's store when it started; 0 until it takes part

	Auth    shard.Auth // as the node knew it
	Options Options    // with which it was dialed
	Offset  int64      // lower bound, in ns, on how far wire.Message.Clock is ahead of this machine's boot-time clock
	Uptime  int64      // likewise for the node's boot-time clock
	Err     error
}

// Dial connects to the node called nodeName and performs the handshake, over mutual TLS if source is enabled.
//
// It gets the address from names, and tells names whether the connection succeeded. timeout applies separately to each
// step: the DNS lookup, the TCP connection, the TLS handshake, and the exchange of hello and welcome. greeting is
// called only once the connection is established, so that its result is current.
//
// Conn.Err is host.ErrName if no address is known yet, or if the greeting has no incarnation and the address is only
// remembered. It is a MisfitError if either side rejects the other or the response is not a welcome.
// It may also be wire.ErrFrame, wire.ErrChecksum or an I/O error.
func Dial(names host.Names, timeout time.Duration, greeting func() shard.Greeting, nodeName string,
	source certs.Source, options ...Options) Conn {
	address, err := names.Next(timeout)
	if err != nil {
		return Conn{Err: err}
	}

	o := cmp.Or(options...)
	raw, err := connect(address, timeout, nodeName, source, o)
	if err != nil {
		names.Tell(address, verdictOf(err))
		return Conn{Err: err}
	}

	// Any cluster of the same name accepts a greeting without an incarnation, so only DNS can vouch for the node.
	var conn Conn
	mine := greeting()
	if mine.Incarnation == [16]byte{} {
		err = names.Confirm(address, timeout)
	}
	if err == nil {
		conn, err = handshake(raw, timeout, mine, nodeName)
	}

	names.Tell(address, verdictOf(err))
	if err != nil {
		raw.Close()
		return Conn{Err: err}
	}
	conn.Options = o
	return conn
}

// verdictOf translates the error of a dial for host.Names.Tell.
func verdictOf(err error) error {
	mismatch, isRejected := errors.AsType[MisfitError](err)
	switch {
	case mismatch.In == shard.OtherCluster || mismatch.In == shard.OtherIncarnation:
		return host.ErrTaken
	case isRejected:
		return host.ErrRejected
	}

	return err
}

// Reach connects to a node for text commands. It is like Dial, but sends no hello and sets only Raw and In. It does not
// call names.Tell, because without a handshake it cannot know that the right node is at the address.
func Reach(names host.Names, timeout time.Duration, nodeName string, source certs.Source) Conn {
	address, err := names.Responding(timeout)
	if err != nil {
		return Conn{Err: err}
	}

	raw, err := connect(address, timeout, nodeName, source, Options{})
	if err != nil {
		return Conn{Err: err}
	}
	return Conn{Raw: raw, In: bufio.NewReaderSize(raw, readBufferSize)}
}

// connect opens a TCP connection and, if source is enabled, secures it with TLS.
func connect(address string, timeout time.Duration, nodeName string, source certs.Source, o Options) (net.Conn, error) {
	dialer := net.Dialer{Timeout: timeout}
	if !o.FullSegments {
		dialer.Control = host.SmallSegments
	}

	raw, err := dialer.Dial("tcp", address)
	if err != nil || !source.On() {
		return raw, err
	}

	conn := certs.Call(source, raw)
	_ = conn.SetDeadline(time.Now().Add(timeout))
	if err := authenticate(conn, source.Now().Who, nodeName); err != nil {
		conn.Close()
		return nil, err
	}

	_ = conn.SetDeadline(time.Time{})
	return conn, nil
}

// authenticate performs the TLS handshake and checks that the peer's certificate belongs to the node called nodeName in
// this process's cluster. If it rejects the certificate, it sends the peer the reason.
func authenticate(conn certs.Conn, self shard.Identity, nodeName string) error {
	identity, err := certs.Meet(conn)

	var reason string
	switch {
	case errors.Is(err, certs.ErrPlain):
		text := fmt.Sprintf("%s does not use TLS, but this process does (--certs)", nodeName)
		return MisfitError{In: shard.OtherCertificate, Text: text}
	case errors.Is(err, certs.ErrCertificate):
		reason = err.Error()
	case err != nil:
		return err
	default:
		reason = shard.Unentitled(identity, self.Cluster, shard.RoleNode, nodeName)
	}
	if reason == "" {
		return nil
	}

	text := self.String() + " rejected this node: " + reason
	rejection := &wire.Message{Kind: wire.Error, Code: wire.WrongCertificate, Text: text}
	_, _ = conn.Write(wire.NewCodec().AppendFrame(nil, rejection))
	return MisfitError{In: shard.OtherCertificate, Text: reason}
}

// handshake sends hello, reads the welcome and checks that the two greetings are compatible. It treats any other
// response as a rejection.
func handshake(raw net.Conn, timeout time.Duration, mine shard.Greeting, nodeName string) (Conn, error) {
	codec := wire.NewCodec()
	hello := codec.AppendFrame(nil, Introduce(wire.Hello, 1, mine))
	_ = raw.SetDeadline(time.Now().Add(timeout))
	if _, err := raw.Write(hello); err != nil {
		return Conn{}, err
	}

	in := bufio.NewReaderSize(raw, readBufferSize)
	body, err := wire.ReadFrame(in, nil)
	if err != nil {
		return Conn{}, err
	}
	var response wire.Message
	if err := codec.Decode(&response, body); err != nil {
		return Conn{}, err
	}
	if response.Kind != wire.Welcome {
		return Conn{}, MisfitError{In: mismatches[response.Code], Text: response.Text, Refused: true}
	}

	// The node read its clock before this process does, so the true offset is at least this.
	now := host.Clock()
	offset, uptime := response.Clock-now, response.Uptime-now
	theirs := Hear(&response)
	if mismatch, text := shard.Fits(mine, theirs, nodeName); mismatch != "" {
		rejection := MisfitError{In: mismatch, Text: text}
		if shard.IsLeftOutBy(&mine, &theirs, nodeName) {
			rejection.LeftOutIn = theirs.Recovered
		}
		return Conn{}, rejection
	}

	codec, _ = codec.Agree(response.Greeting) // Fits has checked the versions
	_ = raw.SetDeadline(time.Time{})
	return Conn{Raw: raw, In: in, Codec: codec, Mine: mine, Theirs: theirs, Known: response.Known, Offset: offset,
		Uptime: uptime, Reached: response.Reached, Resumed: response.Resumed, Auth: response.Auth}, nil
}
