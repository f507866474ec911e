package api

import (
	"encoding/json/v2"
	"math"
	"reflect"
	"slices"
	"testing"
	"time"

	"tandem/shard"
)

var feedUser = shard.Record{ID: "0b8f3c1e-5a57-4f0b-9d53-0e6f4c7a1b22", Name: "Ada Lovelace é", Email: "ada@example.org",
	Group: math.MinInt64, Epoch: 7, LSN: 1042}

// extendedUser has times, and attributes that look like the rest of a line.
var extendedUser = shard.Record{ID: feedUser.ID, Name: feedUser.Name, Email: feedUser.Email, Group: feedUser.Group,
	Epoch: 7, LSN: 1042, Created: 1, Updated: 1790000000123, Attributes: `{"a":{"n":1.0},"etag":"\"1-2\"","b":[null]}`}

// releasedLine is from a gateway of release 9d73a358.
const releasedLine = `{"op":"copy","shard":3,"epoch":7,"lsn":9,"user":{"id":"a","name":"n","email":"","group":1}}` + "\n"

// ordinaryLines returns a line of each form that has a user.
func ordinaryLines() [][]byte {
	lines := [][]byte{[]byte(releasedLine)}
	for _, op := range []string{OpCopy, OpCreate, OpDelete} {
		for _, user := range []shard.Record{feedUser, extendedUser, {ID: "a", Updated: 1}} {
			lines = append(lines, AppendFeedUser(nil, op, 3, &user, 1790000000123, Include{TagSuffix: "-0123abcd"}))
		}
	}
	return lines
}

func TestFeedLinesRoundTrip(t *testing.T) {
	at := time.Date(2027, 1, 5, 9, 30, 0, int(120*time.Millisecond), time.UTC)
	user := User{ID: feedUser.ID, Name: feedUser.Name, Email: feedUser.Email, Group: feedUser.Group}
	meta := Meta{ETag: `"7-1042"`}
	extended := user
	extended.Attributes = []byte(extendedUser.Attributes)
	checkpoint := FeedLine{Op: OpCheckpoint, Token: "t", Time: at, CaughtUp: true, Copying: []int{1, 2}, Unavailable: []int{0}}

	for _, c := range []struct {
		text []byte
		want FeedLine
	}{
		{AppendFeedUser(nil, OpCopy, 3, &feedUser, 0, Include{}),
			FeedLine{Op: OpCopy, Shard: 3, Epoch: 7, LSN: 1042, User: user, Meta: meta}},
		{AppendFeedUser(nil, OpCopy, 3, &extendedUser, 0, Include{TagSuffix: "-0123abcd"}),
			FeedLine{Op: OpCopy, Shard: 3, Epoch: 7, LSN: 1042, User: extended,
				Meta: Meta{`"7-1042-0123abcd"`, "1970-01-01T00:00:00.001Z", "2026-09-21T14:13:20.123Z"}}},
		{[]byte(releasedLine), FeedLine{Op: OpCopy, Shard: 3, Epoch: 7, LSN: 9, User: User{ID: "a", Name: "n", Group: 1}}},
		{AppendFeedUser(nil, OpUpdate, 0, &feedUser, at.UnixMilli(), Include{}),
			FeedLine{Op: OpUpdate, Epoch: 7, LSN: 1042, Time: at, User: user, Meta: meta}},
		{AppendFeedUser(nil, OpDelete, 0, &feedUser, at.UnixMilli(), Include{}),
			FeedLine{Op: OpDelete, Epoch: 7, LSN: 1042, Time: at, User: User{ID: user.ID}}},
		{AppendFeedUser(nil, OpCopy, 0, &shard.Record{Name: "\"\\\n\x00"}, 0, Include{}),
			FeedLine{Op: OpCopy, User: User{Name: "\"\\\n\x00"}, Meta: Meta{ETag: `"0-0"`}}},
		{AppendFeedReset(nil, 5), FeedLine{Op: OpReset, Shard: 5}},
		{AppendFeedCheckpoint(nil, checkpoint), checkpoint},
		{AppendFeedError(nil, EncodeProblem(CodeFeedGap, "gone", nil)),
			FeedLine{Op: OpError, Problem: FeedProblem{410, "gone", "feed_gap"}}},
	} {
		if got, err := DecodeFeedLine(c.text); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, %v; want %+v", c.text, got, err, c.want)
		}
	}
}

func TestOrdinaryLinesTakeTheFastPath(t *testing.T) {
	for _, text := range ordinaryLines() {
		if _, ok := scanUserLine(text); !ok {
			t.Errorf("%s", text)
		}

		// The scanner also agrees with the decoder if a byte is missing, or a space is added.
		for i := range text {
			checkScanner(t, slices.Concat(text[:i], text[i+1:]))
			checkScanner(t, slices.Concat(text[:i], []byte(" "), text[i:]))
		}
	}
}

// checkScanner checks that scanUserLine accepts only what the JSON decoder accepts, with the same result.
func checkScanner(t *testing.T, text []byte) {
	got, ok := scanUserLine(text)
	var want FeedLine
	if err := json.Unmarshal(text, &want); ok && (err != nil || !reflect.DeepEqual(got, want)) {
		t.Errorf("%q: got %+v, want %+v, %v", text, got, want, err)
	}
}

func FuzzScanUserLine(f *testing.F) {
	for _, text := range ordinaryLines() {
		f.Add(text)
	}
	f.Fuzz(checkScanner)
}

func BenchmarkFeedLine(b *testing.B) {
	text := AppendFeedUser(nil, OpUpdate, 3, &feedUser, 1790000000123, Include{})
	b.Run("encode", func(b *testing.B) {
		for b.Loop() {
			text = AppendFeedUser(text[:0], OpUpdate, 3, &feedUser, 1790000000123, Include{})
		}
	})
	b.Run("decode", func(b *testing.B) {
		for b.Loop() {
			_, _ = DecodeFeedLine(text)
		}
	})
	b.Run("library", func(b *testing.B) {
		for b.Loop() {
			_ = json.Unmarshal(text, new(FeedLine))
		}
	})
}
