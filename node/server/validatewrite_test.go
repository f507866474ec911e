package server

import (
	"fmt"
	"strings"
	"testing"

	"tandem/shard"
	"tandem/wire"
)

func TestStepsForUniqueValuesAreValidated(t *testing.T) {
	id := shard.ReservationID("email", "a@x")
	reserve := func(id, owners string, epoch int64) wire.Message {
		return wire.Message{Kind: wire.Write, Op: shard.Reserve, Record: shard.Record{ID: id, Name: owners, Group: epoch}}
	}
	fence := func(tokens ...shard.Token) wire.Message {
		return wire.Message{Kind: wire.Write, Op: shard.Fence, Record: shard.Record{ID: "ada"}, Tokens: tokens}
	}
	release := reserve(id, "", 0)
	release.Match.Kind = shard.OneOf
	get := func(id string, revision uint64) wire.Message {
		return wire.Message{Kind: wire.Get, Revision: revision, Record: shard.Record{ID: id}}
	}

	for name, sent := range map[string]wire.Message{
		"get of a user":        get("ada", 0),
		"get of a reservation": get(id, 1),
		"two owners":           reserve(id, "ada,changes", 1),
		"release":              release,
		"fence":                fence(shard.Token{Reservation: id}),
	} {
		if err := checkUnique(&sent); err != nil {
			t.Errorf("%s: got the error %q, want none", name, err)
		}
	}

	tooMany := strings.Repeat("a,", shard.MaxOwners) + "b"
	for name, c := range map[string]struct {
		sent wire.Message
		want string // a part of the error
	}{
		"get of neither":        {sent: get("#", 1), want: "the id of"},
		"release of any":        {sent: reserve(id, "", 0), want: "the owner"},
		"invalid owner":         {sent: reserve(id, "ada,a/b", 1), want: "the owner"},
		"too many owners":       {sent: reserve(id, tooMany, 1), want: "at most 8 owners"},
		"negative epoch":        {sent: reserve(id, "ada", -1), want: "an epoch"},
		"reserve over a user":   {sent: reserve("ada", "ada", 1), want: "the id of"},
		"hash in upper case":    {sent: reserve(strings.ToUpper(id), "ada", 1), want: "the id of"},
		"fence without a token": {sent: fence(), want: "one token"},
		"fence for a user":      {sent: fence(shard.Token{Reservation: "ada"}), want: "one token"},
	} {
		if got := fmt.Sprint(checkUnique(&c.sent)); !strings.Contains(got, c.want) {
			t.Errorf("%s: got the error %q, want one with %q", name, got, c.want)
		}
	}
}
