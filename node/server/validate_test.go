package server

import (
	"strings"
	"testing"

	"tandem/shard"
	"tandem/wire"
)

func TestStepsForUniqueValuesAreValidated(t *testing.T) {
	id := shard.ReservationID("email", "a@x")
	reserve := func(id, owners string, epoch int64) wire.Message {
		return wire.Message{Kind: wire.Write, Op: wire.Reserve, Record: wire.Record{ID: id, Name: owners, Group: epoch}}
	}
	fence := func(tokens ...wire.Token) wire.Message {
		return wire.Message{Kind: wire.Write, Op: wire.Fence, Record: wire.Record{ID: "ada"}, Tokens: tokens}
	}
	release := reserve(id, "", 0)
	release.Match.Kind = wire.OneOf

	for name, c := range map[string]struct {
		sent wire.Message
		want string // "" if the frame is valid
	}{
		"get of a user":         {wire.Message{Kind: wire.Get, Record: wire.Record{ID: "ada"}}, ""},
		"get of a reservation":  {wire.Message{Kind: wire.Get, Revision: 1, Record: wire.Record{ID: id}}, ""},
		"get of neither":        {wire.Message{Kind: wire.Get, Revision: 1, Record: wire.Record{ID: "#"}}, "the id of"},
		"two owners":            {reserve(id, "ada,changes", 1), ""},
		"release":               {release, ""},
		"release of any":        {reserve(id, "", 0), "the owner"},
		"invalid owner":         {reserve(id, "ada,a/b", 1), "the owner"},
		"too many owners":       {reserve(id, strings.Repeat("a,", shard.MaxOwners)+"b", 1), "at most 8 owners"},
		"negative epoch":        {reserve(id, "ada", -1), "an epoch"},
		"reserve over a user":   {reserve("ada", "ada", 1), "the id of"},
		"hash in upper case":    {reserve(strings.ToUpper(id), "ada", 1), "the id of"},
		"fence":                 {fence(wire.Token{Reservation: id}), ""},
		"fence without a token": {fence(), "one token"},
		"fence for a user":      {fence(wire.Token{Reservation: "ada"}), "one token"},
	} {
		got := validateUnique(&c.sent)
		if (got == nil) != (c.want == "") || got != nil && !strings.Contains(got.Text, c.want) {
			t.Errorf("%s: got %+v, want the error %q", name, got, c.want)
		}
	}
}
