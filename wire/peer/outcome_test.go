package peer

import (
	"testing"

	"tandem/shard"
	"tandem/wire"
)

func TestAFieldTravelsAsTheRecordsName(t *testing.T) {
	for reply, want := range map[shard.Reply]wire.Record{
		{Result: shard.Unreserved, Record: shard.Record{ID: "#1"}, Field: "email"}: {ID: "#1", Name: "email"},
		{Result: shard.Exists, Record: shard.Record{ID: "a", Name: "Ada"}}:         {ID: "a", Name: "Ada"},

		{Result: shard.NotString, Field: "attributes.login"}: {Name: "attributes.login"},
		{Result: shard.Taken, Field: "email", Touched: 2}:    {Name: "email"},
		{Result: shard.Forbidden, Field: "pin"}:              {Name: "pin"},
	} {
		var m wire.Message
		SetOutcome(&m, &reply)
		if m.Record != want {
			t.Errorf("result %d: sent the record %+v, want %+v", reply.Result, m.Record, want)
		}
		if got := OutcomeOf(&m); got != reply {
			t.Errorf("received %+v, want %+v", got, reply)
		}
	}
}
