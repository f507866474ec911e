package peer

import (
	"bytes"
	"testing"

	"tandem/shard"
	"tandem/wire"
)

// A reply survives the wire, in the bytes that earlier releases send: its field and its detail are in the record.
func TestOutcomesRoundTrip(t *testing.T) {
	for _, c := range []struct {
		name   string
		reply  shard.Reply
		onWire shard.Record
	}{
		{
			name:   "a user",
			reply:  shard.Reply{Result: shard.Exists, Record: shard.Record{ID: "a", Name: "Ada", Email: "ada@x"}},
			onWire: shard.Record{ID: "a", Name: "Ada", Email: "ada@x"},
		},
		{
			name:   "a missing token",
			reply:  shard.Reply{Result: shard.Unreserved, Record: shard.Record{ID: "#1"}, Field: "email"},
			onWire: shard.Record{ID: "#1", Name: "email"},
		},
		{
			name:   "no string",
			reply:  shard.Reply{Result: shard.WrongType, Field: "attributes.login"},
			onWire: shard.Record{Name: "attributes.login"},
		},
		{
			name:   "a taken value",
			reply:  shard.Reply{Result: shard.Taken, Field: "email", Touched: 2},
			onWire: shard.Record{Name: "email"},
		},
		{
			name:   "a taken element",
			reply:  shard.Reply{Result: shard.Taken, Field: "attributes.logins", Detail: "3"},
			onWire: shard.Record{Name: "attributes.logins", Email: "3"},
		},
		{
			name:   "a private attribute",
			reply:  shard.Reply{Result: shard.Forbidden, Field: "pin"},
			onWire: shard.Record{Name: "pin"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, version := range wire.Versions() {
				codec := wire.NewCodec().As(version)
				sent := wire.Message{Kind: wire.Outcome}
				SetOutcome(&sent, &c.reply)
				frame := codec.AppendFrame(nil, &sent)

				earlier := wire.Message{Kind: wire.Outcome, Result: sent.Result, Touched: sent.Touched, Record: c.onWire}
				if want := codec.AppendFrame(nil, &earlier); !bytes.Equal(frame, want) {
					t.Errorf("version %d: sent %x, want %x", version, frame, want)
				}

				var received wire.Message
				if err := codec.Decode(&received, frame[wire.HeadSize:]); err != nil {
					t.Fatalf("version %d: %v", version, err)
				}
				if got := OutcomeOf(&received); got != c.reply {
					t.Errorf("version %d: received %+v, want %+v", version, got, c.reply)
				}
			}
		})
	}
}
