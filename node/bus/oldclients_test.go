package bus

import (
	"reflect"
	"testing"

	"tandem/internal/capability"
	"tandem/shard"
	"tandem/wire"
)

func TestOldClientsNeverGetAUserWithoutItsAttributes(t *testing.T) {
	plain := wire.Record{ID: "plain", Created: 1, Updated: 2}
	rich := wire.Record{ID: "rich", Attributes: `{"a":1}`}
	both, counts := []wire.Record{plain, rich}, []wire.ShardCount{{Users: 2}}
	refusal := ErrorFrame(7, wire.BadRequest, shard.HiddenAttributes("rich"))

	for name, c := range map[string]struct {
		sent wire.Message
		want *wire.Message // nil if the frame is unchanged
	}{
		"user with only times": {wire.Message{Kind: wire.Outcome, Result: wire.Found, Record: plain}, nil},
		"user with attributes": {wire.Message{Kind: wire.Outcome, Result: wire.Found, Record: rich}, refusal},
		"rejected write":       {wire.Message{Kind: wire.Outcome, Result: wire.Exists, Record: rich}, nil},
		"taken value": {wire.Message{Kind: wire.Outcome, Result: wire.Taken},
			&wire.Message{Kind: wire.Outcome, ID: 7, Result: wire.Exists}},
		"missing token": {wire.Message{Kind: wire.Outcome, Result: wire.Unreserved},
			ErrorFrame(7, wire.Busy, "the unique constraints are changing")},
		"page with only times": {wire.Message{Kind: wire.Page, Records: both[:1]}, nil},
		"page with attributes": {wire.Message{Kind: wire.Page, Records: both, More: true},
			ErrorFrame(7, wire.Stuck, refusal.Text)},
		"matches": {wire.Message{Kind: wire.Matches, Counts: counts, Records: both},
			&wire.Message{Kind: wire.Matches, ID: 7, Counts: counts}},
		"new error code": {wire.Message{Kind: wire.Error, Code: wire.Unsupported, Text: refusal.Text}, refusal},
		"other error":    {wire.Message{Kind: wire.Error, Code: wire.Busy}, nil},
	} {
		c.sent.ID = 7
		if c.want == nil {
			c.want = &c.sent
		}

		if got := ForVersion(new(c.sent), capability.AttributeFrames-1); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: an old client gets %+v, want %+v", name, got, c.want)
		}
		if got := ForVersion(new(c.sent), capability.AttributeFrames); !reflect.DeepEqual(*got, c.sent) {
			t.Errorf("%s: a current client gets %+v, want the frame unchanged", name, got)
		}
	}
}
