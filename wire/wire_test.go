package wire

import (
	"bufio"
	"bytes"
	"errors"
	"reflect"
	"testing"

	"tandem/internal/capability"
	"tandem/shard"
	"tandem/shard/search"
)

// TestPreconditions checks that every form of precondition survives a round trip.
func TestPreconditions(t *testing.T) {
	most := shard.Condition{Kind: shard.OneOf}
	for i := range maxMatch {
		most.Versions = append(most.Versions, shard.Position{Epoch: uint64(i), LSN: 1 << 60})
	}
	shapes := []shard.Condition{{}, {Kind: shard.AnyVersion}, {Kind: shard.OneOf}, {Kind: shard.OneOf, Versions: []shard.Position{{Epoch: 1, LSN: 2}}}, most}
	for _, match := range shapes {
		for _, unless := range shapes {
			m := &Message{Kind: Write, Op: shard.Delete, Match: match, Unless: unless}
			if got, err := decoded(NewCodec().AppendFrame(nil, m)[HeadSize:]); err != nil ||
				!reflect.DeepEqual(got, m) {
				t.Errorf("the round trip returned %+v, %v", got, err)
			}
		}
	}
}

// samples returns one message of each kind, with every field of its layout set.
func samples() []*Message {
	r := shard.Record{ID: "13AE742", Name: "Ada", Email: "ada@example.org", Group: -7, Epoch: 1, LSN: 42,
		Attributes: `{"role":"admin"}`, Created: 1780000000001, Updated: 1790000000123}
	created := func(request shard.RequestID, epoch, lsn uint64) shard.Entry {
		return shard.Entry{Request: request, Result: shard.Created, ID: "a", Name: "n", Email: "e", Group: 4, Epoch: epoch, LSN: lsn,
			Wall: 1790000000123, Attributes: `{"k":1}`, Created: 5, Updated: 1790000000123}
	}
	replacing := func(e shard.Entry) shard.Entry {
		e.Replaced = `{"name":["o"]}`
		return e
	}
	g := Greeting{Least: Least, Most: Most, Cluster: "tandem", Role: "node", Name: "db-0", Build: "v1.0.0",
		Incarnation: [16]byte{0xa1, 15: 0x0f}, Ring: 1 << 63, Shards: 24,
		Lease: 100e6, Grace: 120e6, Store: 1 << 40, Start: StoreStart{1 << 60, 1 << 50}}
	nodes := []shard.Slot{{Name: "db-0", Address: "10.0.0.1:7400", Status: 2}, {}, {Name: "db-2", Address: "db-2:7400", Status: 3}, {Name: "db-3", Address: "[::1]:7400", Status: 1}}
	return []*Message{
		{Kind: Error, ID: 1, Code: NotLeader, Text: "db-1 leads"},
		{Kind: Hello, ID: 1, Greeting: g, Revision: 300, Slots: nodes},
		{Kind: Welcome, ID: 1, Greeting: g, Clock: 1 << 40, Uptime: 6, Founders: []uint64{1 << 40, 7, 9},
			Known: StoreStart{1 << 60, 3}, Revision: 300, Slots: nodes, Auth: shard.Auth{9, true}},
		{Kind: Ping, ID: 2},
		{Kind: Pong, ID: 2, Clock: 5, Uptime: 4},
		{Kind: Get, ID: 3, Shard: 23, Record: shard.Record{ID: "13AE742"}},
		{Kind: Write, ID: 4, Shard: 1, Earliest: 1 << 49, Deadline: 1 << 50,
			Request: shard.RequestID{1, 2, 15: 9}, Op: shard.Update,
			Fields: shard.HasName | shard.HasGroup, Record: r, Match: shard.Condition{Kind: shard.OneOf, Versions: []shard.Position{{Epoch: 1, LSN: 2}, {Epoch: 3, LSN: 4}}},
			Unless: shard.Condition{Kind: shard.AnyVersion}, If: []shard.Term{{Field: `"k"`, Op: 4, Value: "0", Then: 1}},
			Edits: []shard.Edit{{Op: shard.Add, Path: `"l"`, Value: "[1]"}}},
		{Kind: Outcome, ID: 4, Result: shard.Updated, Touched: 2, Record: r, Times: []uint64{900, 0, 1 << 20, 70}},
		{Kind: Count, ID: 5, Survey: 300, Set: []uint64{0, 7, 23}},
		{Kind: Counts, ID: 5, Counts: []ShardCount{{0, 12}, {7, 1 << 33}}},
		{Kind: List, ID: 6, Survey: 300, Shard: 2, Offset: 100000, After: []byte("u\x01k"), Limit: 100},
		{Kind: Page, ID: 6, Shard: 2, Users: 1000, More: true, Records: []shard.Record{r, r}, LastEpoch: 4, LSN: 3},
		{Kind: Ask, Shard: 1, Epoch: 2, Stream: 3, LSN: 4, History: []shard.Position{{Epoch: 1, LSN: 1}}},
		{Kind: Position, Shard: 1, Epoch: 2, LSN: 3, LastEpoch: 1},
		{Kind: Append, Clock: 1 << 60, Shard: 1, Epoch: 2, LSN: 3, Applied: 2,
			Entries: []shard.Entry{created(shard.RequestID{5}, 2, 3),
				{Request: shard.RequestID{6}, Result: shard.Deleted, ID: "a", Epoch: 2, LSN: 4, Wall: -1,
					Before: shard.Before{true, 1 << 31, -4}, Replaced: `{"attributes.k":[1]}`}}},
		{Kind: Stored, Shard: 1, Epoch: 2, LSN: 3},
		{Kind: Applied, Shard: 1, Epoch: 2, LSN: 3},
		{Kind: StreamError, Shard: 1, Epoch: 2, Code: Disk, Text: "no space left on device"},
		{Kind: SnapBegin, Shard: 1, Epoch: 2, LSN: 3},
		{Kind: SnapData, Shard: 1, Epoch: 2, Records: []shard.Record{r, {ID: "b", Epoch: 1, LSN: 2}}},
		{Kind: SnapEnd, Clock: 1 << 60, Shard: 1, Epoch: 2, LSN: 3,
			History: []shard.Position{{Epoch: 1, LSN: 1}, {Epoch: 2, LSN: 3}},
			Entries: []shard.Entry{replacing(created(shard.RequestID{5}, 2, 3))}},
		{Kind: LeasePing, Clock: 1 << 60, Urged: true, Start: 5, At: 1 << 50, Lease: 100e6, Sync: 300e6,
			State:  IsUnhealthy | IsLeaving,
			Claims: []Claim{{0, 1}, {23, 1 << 40}}, LastEntries: []LastEntry{{3, 7, 6, 1 << 33}}},
		{Kind: LeasePong, At: 1 << 50, State: IsUnanswered, Claims: []Claim{{23, 1 << 40}}},
		{Kind: Raft, Data: []byte{8, 1, 16, 2, 0xff}},
		{Kind: Views, Views: []View{{1, 0, 1, true}, {7, 2, 1, false}}, IndexRevision: 3,
			Indexed: []string{"attributes.org", "name"}, Auth: shard.Auth{9, true}},
		{Kind: StoredPiece, Shard: 23, Epoch: 7},
		{Kind: Ages, Clock: 1 << 60, Shard: 1, Epoch: 2, Expiry: []uint64{7, 7, 1 << 33}},
		{Kind: SnapSum, Shard: 1, Epoch: 2, Users: 1000, Checksum: 1<<63 + 5},
		{Kind: Scrub, Shard: 1, Epoch: 2, LSN: 3, Phase: 1, Users: 1000, Checksum: 9, Text: "they differ"},
		{Kind: Cluster, Revision: 300, Slots: nodes, Ring: []uint64{0, 3}, Targets: []Pair{{0, 3}, {3, 0}},
			Learners: []Learner{{1, 3}}},
		{Kind: Witness, Clock: 1 << 60, Shard: 1, Epoch: 5, LSN: 3, LastEpoch: 4, Applied: 2, More: true,
			Entries: []shard.Entry{replacing(created(shard.RequestID{5}, 5, 4))}},
		{Kind: Fetch, Shard: 1, Epoch: 5, LSN: 3, At: 6},
		{Kind: Suffix, Clock: 1 << 60, Shard: 1, Epoch: 7, Named: 5, Marker: 6, Base: 2, LSN: 1 << 33,
			History: []shard.Position{{Epoch: 4, LSN: 2}, {Epoch: 5, LSN: 4}}, Expiry: []uint64{0, 3},
			Entries: []shard.Entry{replacing(created(shard.RequestID{5}, 5, 4))}},
		{Kind: Changes, ID: 9, Cursors: []Cursor{{1, shard.FromPosition, shard.Position{Epoch: 4, LSN: 3}}, {2, shard.FromOldest, shard.Position{}}}},
		{Kind: Events, ID: 9, Text: "shard 2: no lease from db-1",
			Runs:    []Run{{1, shard.ChangesFound, shard.Position{Epoch: 4, LSN: 3}, shard.Position{Epoch: 5, LSN: 1 << 33}, 1}, {Shard: 2, State: shard.ChangesUnavailable}},
			Entries: []shard.Entry{created(shard.RequestID{5}, 5, 4)}},
		{Kind: SnapEvents, Shard: 1, Epoch: 7, Entries: []shard.Entry{created(shard.RequestID{}, 5, 4)}},
		{Kind: CountBy, ID: 10, Survey: 300, Set: []uint64{0, 7}, Fields: shard.HasEmail,
			Record: shard.Record{Email: "ada@example.org"}},
		{Kind: ListBy, ID: 11, Survey: 300, Shard: 2, Offset: 5, After: []byte("k"), Limit: 100,
			Fields: shard.HasEmail | shard.HasGroup,
			Record: shard.Record{Email: "ada@example.org", Group: -7}},
		{Kind: Matches, ID: 10, Counts: []ShardCount{{0, 1}, {7, 0}}, Records: []shard.Record{r}},
		{Kind: Search, ID: 12, Survey: 300, Shard: 2, After: []byte("k"), Limit: 100,
			Selection: &search.Query{Terms: []search.Term{{Field: "group", Op: 2, Value: "7", Then: 1}}, Order: "name",
				Descending: true, Above: []byte("a"), Below: []byte("b"), Index: "name"}, Set: []uint64{2, 5}, Wasted: 9},
		{Kind: Hits, ID: 12, Shard: 2, More: true, After: []byte("m"), Records: []shard.Record{r}, Code: TooMany,
			Rank: []byte("r"), Wasted: 10},
		{Kind: Private, Revision: 31, Text: "password totp"},
		{Kind: CopyEnd, Shard: 1, Epoch: 2, LSN: 3, LastEpoch: 1},
		{Kind: Copied, Shard: 1, Epoch: 2, LSN: 3},
		{Kind: Served, Shard: 1, Epoch: 2, LSN: 3, History: []shard.Position{{Epoch: 1, LSN: 1}, {Epoch: 2, LSN: 3}}, At: 4},
		{Kind: Echo, ID: 2, Data: []byte{7}},
		{Kind: Erasures, ID: 3, Shard: 1, Epoch: 2, LSN: 3, Limit: 4},
	}
}

// sentBy returns a sample as it is sent by a process whose highest protocol version is the given one.
func sentBy(version uint64, m Message) *Message {
	if m.Kind == Hello || m.Kind == Welcome {
		m.Greeting.Least, m.Greeting.Most = 11, max(version, lastReleased) // as the last release has sent them
	}
	if m.Kind == Ask && version < capability.SharedLog {
		m.LSN, m.History = 0, nil
	}
	if version > SimpleVersion {
		return &m
	}

	m.Auth, m.Uptime, m.Earliest, m.If, m.Edits = shard.Auth{}, 0, 0, nil, nil
	if m.Kind == Get || m.Kind == Outcome {
		m.Survey, m.Epoch = 0, 0
	}
	return &m
}

// TestEarlierVersionsOmitLaterFields checks that new fields leave no trace in a frame of a released version.
func TestEarlierVersionsOmitLaterFields(t *testing.T) {
	for _, version := range Versions()[1:] {
		codec := NewCodec().As(version)
		for _, m := range samples()[Ping:] {
			got, want := codec.AppendFrame(nil, m), codec.AppendFrame(nil, sentBy(version, *m))
			if !bytes.Equal(got, want) {
				t.Errorf("kind %d in version %d: got % x, want % x", m.Kind, version, got, want)
			}
		}
	}
}

func TestFormatTime(t *testing.T) {
	texts := map[int64]string{0: "", 1: "1970-01-01T00:00:00.001Z", 1790000000000: "2026-09-21T14:13:20.000Z"}
	for ms, want := range texts {
		if got := FormatTime(ms); got != want {
			t.Errorf("FormatTime(%d) = %q, want %q", ms, got, want)
		}
	}
}

func TestEveryKindRoundTrips(t *testing.T) {
	var stream []byte
	for _, m := range samples() {
		stream = NewCodec().AppendFrame(stream, m)
	}
	in := bufio.NewReader(bytes.NewReader(stream))
	for i, want := range samples() {
		if int(want.Kind) != i {
			t.Fatalf("sample %d has kind %d", i, want.Kind)
		}
		body, err := ReadFrame(in, nil)
		if err != nil {
			t.Fatal(err)
		}
		got, err := decoded(body)
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("kind %d:\n got %+v\nwant %+v", want.Kind, got, want)
		}
	}
	if len(samples()) != int(kindEnd) {
		t.Errorf("%d samples for %d kinds", len(samples()), kindEnd)
	}
}

func TestTruncationAndBitFlipsAreDetected(t *testing.T) {
	for _, m := range samples() {
		body := NewCodec().AppendFrame(nil, m)[HeadSize:]
		for cut := range body {
			if _, err := decoded(body[:cut]); !errors.Is(err, ErrFrame) {
				t.Errorf("kind %d truncated at byte %d: got %v, want ErrFrame", m.Kind, cut, err)
			}
		}
		for at := 0; hasChecksum[m.Kind] && at < len(body); at++ {
			broken := bytes.Clone(body)
			broken[at] ^= 0x10
			if got, err := decoded(broken); err == nil {
				t.Errorf("kind %d with byte %d flipped decoded as %+v", m.Kind, at, got)
			}
		}
	}
}

// decoded decodes a body into a new message.
func decoded(body []byte) (*Message, error) {
	m := &Message{}
	if err := NewCodec().Decode(m, body); err != nil {
		return nil, err
	}
	return m, nil
}

func TestTokensAndConstraintsRoundTrip(t *testing.T) {
	for _, m := range []*Message{
		{Kind: Get, Record: shard.Record{ID: "#a"}, Revision: 1 << 40},
		{Kind: Write, Op: shard.Fence, Revision: 7, Tokens: []shard.Token{{"#a", 1, 1 << 40, 3}, {"#b", 4, 5, 6}}},
		{Kind: Views, Revision: 7, Constraints: []Constraint{{"attributes.näme", 1}, {"email", 3}}},
	} {
		if got, err := decoded(NewCodec().AppendFrame(nil, m)[HeadSize:]); err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("got %+v, %v; want %+v", got, err, m)
		}
	}
}
