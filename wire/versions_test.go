package wire

import (
	"errors"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"tandem/shard"
)

// testCodec returns a codec for the versions least to most, with a fictional version 4. That version appends the field
// epoch to the greeting, lsn to the welcome frame and limit to the get frame. It also inserts the field touched at the
// start of pong, and removes the field state from leaseping.
func testCodec(least, most uint64) Codec {
	table, fields := slices.Clone(layouts), greetingElements
	if most > 3 {
		later, older, between := limit, state, touched
		later.since, older.until, between.since = 4, 3, 4
		table[Get] = []field{shardNumber, userID, revision, later}
		table[Pong] = []field{between, clock, text}
		table[LeasePing] = []field{start, at, lease, older, claims, lastEntries, syncTime, clock, urged}
		known := uintField("epoch", func(m *Message) *uint64 { return &m.Epoch })
		known.since = 4
		fields = append(slices.Clone(fields), known)
		late := uintField("lsn", func(m *Message) *uint64 { return &m.LSN })
		late.since = 4
		table[Welcome] = append(slices.Clone(table[Welcome]), late)
	}
	table[Hello] = []field{greetingField(fields, least, most)}
	table[Welcome] = append([]field{greetingField(fields, least, most)}, table[Welcome][1:]...)
	return Codec{least, most, most, table, nil}
}

// TestVersionNegotiation checks that both sides use the highest common version, whichever dials, and that each reads
// all the elements of the other's greeting that it knows.
func TestVersionNegotiation(t *testing.T) {
	for _, c := range []struct {
		name               string
		dialer, listener   Codec
		version            uint64 // the negotiated version; 0 if there is none
		atListener, atDial uint64 // the greeting's new field as the listener and the dialer decode it
	}{
		{"the same", testCodec(3, 3), testCodec(3, 3), 3, 0, 0},
		{"a newer node listens", testCodec(3, 3), testCodec(3, 4), 3, 0, 0},
		{"a newer node dials", testCodec(3, 4), testCodec(3, 3), 3, 0, 0},
		{"both are newer", testCodec(3, 4), testCodec(3, 4), 4, 7, 7},
		{"the dialer has dropped version 3", testCodec(4, 4), testCodec(3, 4), 4, 7, 7},
		{"the listener is too new", testCodec(3, 3), testCodec(4, 5), 0, 0, 0},
		{"the dialer is too new", testCodec(4, 5), testCodec(3, 3), 0, 0, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			say := func(from Codec, kind Kind) *Message {
				g := samples()[Hello].Greeting
				g.Least, g.Most = from.minVersion, from.maxVersion
				return &Message{Kind: kind, ID: 1, Greeting: g, Epoch: 7, LSN: 9, Clock: 5, Founders: []uint64{8}}
			}
			heard := &Message{}
			if err := c.listener.Decode(heard, c.dialer.AppendFrame(nil,
				say(c.dialer, Hello))[HeadSize:]); err != nil {
				t.Fatal(err)
			}
			there, meets := c.listener.Agree(heard.Greeting)
			if meets != (c.version > 0) || meets && there.Version() != c.version ||
				heard.Greeting.Most != c.dialer.maxVersion {
				t.Fatalf("listener: got the wrong version %d, compatible = %v", there.Version(), meets)
			}
			if !meets {
				// An error frame is understood in every version.
				refusal := &Message{Kind: Error, ID: 1, Code: WrongVersion, Text: "no"}
				if err := c.dialer.Decode(heard, c.listener.AppendFrame(nil, refusal)[HeadSize:]); err != nil ||
					heard.Text != "no" {
					t.Error(heard, err)
				}
				return
			}
			if heard.Epoch != c.atListener || heard.Greeting.Shards != 24 {
				t.Errorf("the listener decoded the wrong hello: %+v", heard)
			}
			if err := c.dialer.Decode(heard, there.AppendFrame(nil, say(c.listener, Welcome))[HeadSize:]); err != nil {
				t.Fatal(err)
			}
			here, meets := c.dialer.Agree(heard.Greeting)
			if !meets || here.Version() != c.version || heard.Epoch != c.atDial || heard.Clock != 5 ||
				(heard.LSN == 9) != (c.version == 4) {
				t.Errorf("dialer: got the wrong version %d, compatible = %v, or the wrong welcome %+v", here.Version(), meets, heard)
			}
			for _, m := range []*Message{{Kind: Get, ID: 2, Shard: 1, Record: shard.Record{ID: "a"}, Limit: 6},
				{Kind: Pong, Touched: 3, Clock: 1}, {Kind: LeasePing, Start: 1, At: 2, Lease: 3, State: 1}} {
				for _, way := range [][2]Codec{{here, there}, {there, here}} {
					if err := way[1].Decode(heard, way[0].AppendFrame(nil, m)[HeadSize:]); err != nil {
						t.Fatal(err)
					}
					if (heard.Limit == 6 || heard.Touched == 3) != (c.version == 4 && m.Kind != LeasePing) ||
						(heard.State == 1) != (c.version == 3 && m.Kind == LeasePing) {
						t.Errorf("version %d: got %+v, want only the fields of that version", c.version, heard)
					}
				}
			}
		})
	}
}

// TestFrameOfOtherVersionIsRejected checks that decoding is strict, for both older and newer frames.
func TestFrameOfOtherVersionIsRejected(t *testing.T) {
	older, newer := testCodec(3, 4), testCodec(3, 4)
	older.version = 3
	get := &Message{Kind: Get, ID: 2, Shard: 1, Record: shard.Record{ID: "a"}, Limit: 6}
	if err := older.Decode(&Message{}, newer.AppendFrame(nil, get)[HeadSize:]); !errors.Is(err, ErrFrame) ||
		!strings.Contains(err.Error(), "expected 5 elements for kind 5, found 6") {
		t.Error(err)
	}
	if err := newer.Decode(&Message{}, older.AppendFrame(nil, get)[HeadSize:]); !errors.Is(err, ErrFrame) ||
		!strings.Contains(err.Error(), "expected 6 elements for kind 5, found 5") {
		t.Error(err)
	}
}

// TestNewerCodecSpeaksOlderVersion checks that a future frame table encodes version 3 exactly as this one does.
func TestNewerCodecSpeaksOlderVersion(t *testing.T) {
	later := testCodec(3, 4)
	later.version = 3
	for _, m := range samples() {
		m = sentBy(3, *m)
		if m.Kind == Hello || m.Kind == Welcome {
			continue // TestVersionNegotiation has those
		}
		if got, want := later.AppendFrame(nil, m), NewCodec().As(3).AppendFrame(nil, m); !slices.Equal(got, want) {
			t.Errorf("kind %d: got % x, want % x", m.Kind, got, want)
		}
		got := &Message{}
		if err := later.Decode(got, NewCodec().As(3).AppendFrame(nil, m)[HeadSize:]); err != nil ||
			!reflect.DeepEqual(got, m) {
			t.Errorf("kind %d: the round trip returned %+v, %v", m.Kind, got, err)
		}
	}
}

// TestUnsupportedVersionRangeIsDecoded checks that a hello decodes whatever follows its range, so that it can be
// rejected for its version.
func TestUnsupportedVersionRangeIsDecoded(t *testing.T) {
	for body, want := range map[string]Greeting{
		"\x93\x01\x01\x92\x01\x02":                                                               {Least: 1, Most: 2},
		"\x93\x01\x01\x97\x01\x02\xa6tandem\xa4node\xa4db-0\x03\x18":                             {Least: 1, Most: 2},
		"\x93\x01\x01\x99\x62\x63\xc0\xa1a\xc4\x01a\xc3\x92\x01\x91\x01\xca\x00\x00\x00\x00\xff": {Least: 98, Most: 99},
		"\x95\x02\x01\x92\x62\xcf\xff\xff\xff\xff\xff\xff\xff\xff\xc0\xc0": {Least: 98,
			Most: math.MaxUint64},
	} {
		m, err := decoded([]byte(body))
		if err != nil || m.Greeting != want {
			t.Errorf("% x: got %+v, %v; want only the version range", body, m, err)
		}
		if _, meets := NewCodec().Agree(m.Greeting); meets {
			t.Errorf("% x: got a common version, want none", body)
		}
	}
}

// TestNegotiationDoesNotAllocate checks that neither agreeing on a version nor encoding with buffers allocates.
func TestNegotiationDoesNotAllocate(t *testing.T) {
	m, buffer := samples()[Get], make([]byte, 0, 4096)
	buffered := NewCodec().WithBuffers()
	before := testing.AllocsPerRun(100, func() { buffer = buffered.AppendFrame(buffer[:0], m) })
	g, c := samples()[Hello].Greeting, NewCodec()
	if n := testing.AllocsPerRun(100, func() { c, _ = c.Agree(g) }); n != 0 || before > 0 {
		t.Errorf("got %v allocations to negotiate and %v to encode a frame, want 0", n, before)
	}
}

func TestOnlyTheSimpleClientMayNameItsVersion(t *testing.T) {
	for _, c := range []struct {
		role        string
		least, most uint64
		accepted    bool
	}{{"client", 7, 7, true}, {"gateway", 7, 7, false}, {"node", 7, 7, false}, {"client", 3, 7, false}, {"client", 7, 11, false}} {
		hello := &Message{Kind: Hello, Greeting: Greeting{Least: c.least, Most: c.most, Role: c.role}}
		heard, err := decoded(NewCodec().AppendFrame(nil, hello)[HeadSize:])
		if err != nil {
			t.Fatal(err)
		}
		if codec, ok := NewCodec().Agree(heard.Greeting); ok != c.accepted || ok && codec.Version() != SimpleVersion {
			t.Errorf("%+v: got version %d, accepted = %t", c, codec.Version(), ok)
		}
	}
}
