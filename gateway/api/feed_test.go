package api

import (
	"math"
	"reflect"
	"testing"
	"time"

	"github.com/go-json-experiment/json"

	"tandem/wire"
)

var feedUser = wire.Record{ID: "0b8f3c1e-5a57-4f0b-9d53-0e6f4c7a1b22", Name: "Ada Lovelace é", Email: "ada@example.org",
	Group: math.MinInt64, Epoch: 7, LSN: 1042}

func TestFeedLinesRoundTrip(t *testing.T) {
	at := time.Date(2027, 1, 5, 9, 30, 0, 120e6, time.UTC)
	user := User{ID: feedUser.ID, Name: feedUser.Name, Email: feedUser.Email, Group: feedUser.Group}
	checkpoint := FeedLine{Op: OpCheckpoint, Token: "t", Time: at, CaughtUp: true, Copying: []int{1, 2}, Unavailable: []int{0}}

	for _, c := range []struct {
		text []byte
		want FeedLine
	}{
		{AppendFeedUser(nil, OpCopy, 3, &feedUser, 0), FeedLine{Op: OpCopy, Shard: 3, Epoch: 7, LSN: 1042, User: user}},
		{AppendFeedUser(nil, OpUpdate, 0, &feedUser, at.UnixMilli()),
			FeedLine{Op: OpUpdate, Epoch: 7, LSN: 1042, Time: at, User: user}},
		{AppendFeedUser(nil, OpDelete, 0, &feedUser, at.UnixMilli()),
			FeedLine{Op: OpDelete, Epoch: 7, LSN: 1042, Time: at, User: User{ID: user.ID}}},
		{AppendFeedUser(nil, OpCopy, 0, &wire.Record{Name: "\"\\\n\x00"}, 0), FeedLine{Op: OpCopy, User: User{Name: "\"\\\n\x00"}}},
		{AppendFeedReset(nil, 5), FeedLine{Op: OpReset, Shard: 5}},
		{AppendFeedCheckpoint(nil, checkpoint), checkpoint},
		{AppendFeedError(nil, EncodeProblem(410, "gone", nil)), FeedLine{Op: OpError, Problem: FeedProblem{410, "gone"}}},
	} {
		if got, err := DecodeFeedLine(c.text); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, %v; want %+v", c.text, got, err, c.want)
		}
	}

	if _, ok := scanUserLine(AppendFeedUser(nil, OpCreate, 3, &feedUser, 0)); !ok {
		t.Error("an ordinary line does not take the fast path")
	}
}

// scanUserLine accepts only what the JSON decoder accepts, with the same result.
func FuzzScanUserLine(f *testing.F) {
	for _, op := range []string{OpCopy, OpCreate, OpDelete} {
		f.Add(AppendFeedUser(nil, op, 3, &feedUser, 1790000000123))
	}

	f.Fuzz(func(t *testing.T, text []byte) {
		got, ok := scanUserLine(text)
		var want FeedLine
		if err := json.Unmarshal(text, &want); ok && (err != nil || !reflect.DeepEqual(got, want)) {
			t.Errorf("%q: got %+v, want %+v, %v", text, got, want, err)
		}
	})
}

func BenchmarkFeedLine(b *testing.B) {
	text := AppendFeedUser(nil, OpUpdate, 3, &feedUser, 1790000000123)
	b.Run("encode", func(b *testing.B) {
		for b.Loop() {
			text = AppendFeedUser(text[:0], OpUpdate, 3, &feedUser, 1790000000123)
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
