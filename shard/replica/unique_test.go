package replica

import (
	"testing"

	"tandem/shard"
)

var adaReservation = shard.ReservationID("email", "ada@example.org")

// constrained returns a request in epoch 1 of a cluster whose emails and usernames are unique, in revision 3.
func constrained(e Event) Event {
	e.Cluster = &Cluster{Views: make([]shard.View, 24), Constraints: shard.Constraints{Revision: 3,
		List: []shard.Constraint{{Field: "attributes.username"}, {Field: "email"}}}}
	for s := range e.Cluster.Views {
		e.Cluster.Views[s].Epoch = 1
	}
	if e.Change.Revision == 0 {
		e.Change.Revision = 3
	}
	return e
}

func takeEmail(request byte, revision uint64, tokens ...shard.Token) Event {
	return constrained(asked(request, shard.Change{Op: shard.Update, Fields: shard.HasEmail, Email: "Ada@example.org",
		Revision: revision, Tokens: tokens}, storedAda))
}

func adaToken(epoch, lsn, upTo uint64) shard.Token {
	return shard.Token{Reservation: adaReservation, Epoch: epoch, LSN: lsn, UpTo: upTo}
}

func fence(token shard.Token) Event {
	return constrained(asked(0, shard.Change{Op: shard.Fence, Tokens: []shard.Token{token}}, storedAda))
}

func reserve(owners string, epoch int64, match ...shard.Position) Event {
	e := asked(0, shard.Change{Op: shard.Reserve, Name: owners, Group: epoch}, shard.Record{})
	e.Change.ID = adaReservation
	if len(match) > 0 {
		e.Change.Match = shard.Condition{Kind: shard.OneOf, Versions: match}
	}
	return constrained(e)
}

func TestNewValueNeedsAValidToken(t *testing.T) {
	for name, c := range map[string]struct {
		events []Event
		want   shard.Result
	}{
		"none":                     {[]Event{takeEmail(1, 3)}, shard.Unreserved},
		"valid":                    {[]Event{takeEmail(1, 3, adaToken(2, 5, 1))}, shard.Updated},
		"for an earlier epoch":     {[]Event{takeEmail(1, 3, adaToken(2, 5, 0))}, shard.Unreserved},
		"of an earlier revision":   {[]Event{takeEmail(1, 2, adaToken(2, 5, 1))}, shard.Unreserved},
		"fenced":                   {[]Event{fence(adaToken(2, 5, 1)), takeEmail(1, 3, adaToken(2, 5, 1))}, shard.Unreserved},
		"below the fence":          {[]Event{fence(adaToken(2, 5, 1)), takeEmail(1, 3, adaToken(1, 9, 1))}, shard.Unreserved},
		"lower LSN after a loss":   {[]Event{fence(adaToken(2, 5, 1)), takeEmail(1, 3, adaToken(3, 1, 1))}, shard.Updated},
		"only the case changes":    {[]Event{takeEmail(1, 3, adaToken(2, 5, 1)), takeEmail(2, 3)}, shard.Updated},
		"retry without its token":  {[]Event{takeEmail(1, 3, adaToken(2, 5, 1)), takeEmail(1, 3)}, shard.Updated},
		"fence of a pending write": {[]Event{takeEmail(1, 3, adaToken(2, 5, 1)), fence(adaToken(2, 5, 1))}, shard.Taken},
		"another attribute":        {[]Event{constrained(asked(1, patch(`{"a":{"username":1}}`), storedAda))}, shard.Updated},
		"an empty attribute":       {[]Event{constrained(asked(1, patch(`{"username":""}`), storedAda))}, shard.Updated},
		"a unique attribute":       {[]Event{constrained(asked(1, patch(`{"username":"x"}`), storedAda))}, shard.Unreserved},
		"not a string":             {[]Event{constrained(asked(1, patch(`{"username":["x"]}`), storedAda))}, shard.WrongType},
	} {
		if _, replies := commit(c.events...); replies[len(replies)-1].Result != c.want {
			t.Errorf("%s: got %+v, want the result %d", name, replies[len(replies)-1], c.want)
		}
	}
}

func TestLeaderThatIsBehindServesNoStepOfAJob(t *testing.T) {
	newerRevision, newerView := reserve("a", 1), reserve("a", 1)
	newerRevision.Change.Revision = 4
	for s := range newerView.Cluster.Views {
		newerView.Cluster.Views[s].Epoch = 2
	}

	_, replies := commit(newerRevision, newerView, fence(adaToken(2, 5, 2)))
	for i, reply := range replies {
		if reply.Refusal != shard.Unavailable {
			t.Errorf("request %d: got %+v, want it unavailable", i, reply)
		}
	}
}

func TestReservationChangesHandsOnlyWithItsVersion(t *testing.T) {
	_, first := commit(reserve("a", 4))
	version := func(n uint64) shard.Position { return shard.Position{Epoch: 1, LSN: first[0].Record.LSN + n} }

	_, replies := commit(reserve("a", 4), reserve("b", 1), reserve("a", 2), reserve("b", 1, version(0)),
		reserve("b", 1, version(1)), reserve("", 0, version(2)))

	for i, want := range []struct {
		result shard.Result
		owner  string
		upTo   int64
	}{{shard.Created, "a", 4}, {shard.Exists, "a", 4}, {shard.Updated, "a", 4}, {shard.Mismatch, "a", 4},
		{shard.Updated, "b", 1}, {shard.Deleted, "", 0}} {
		if got := replies[i]; got.Result != want.result || got.Record.Name != want.owner || got.Record.Group != want.upTo {
			t.Errorf("request %d: got %+v, want %+v", i, got, want)
		}
	}
}
