package peer

import (
	"testing"

	"tandem/internal/fieldtest"
	"tandem/shard"
	"tandem/wire"
)

func TestRequestKeepsEveryFieldOfAChange(t *testing.T) {
	change := fieldtest.Filled[shard.Change]()
	frame := RequestFrame(0, &change)

	setByLeader := []string{"Epoch", "LSN", "Updated"}
	fieldtest.Check(t, "RequestFrame", frame.Record, fieldtest.Filled[shard.Record](), setByLeader...)
	fieldtest.Check(t, "ChangeOf", ChangeOf(frame), change)
}

func TestOutcomeKeepsEveryFieldOfAUser(t *testing.T) {
	user := fieldtest.Filled[shard.Record]()
	var frame wire.Message
	SetOutcome(&frame, &shard.Reply{Result: shard.Found, Record: user})

	fieldtest.Check(t, "SetOutcome", frame.Record, user)
	fieldtest.Check(t, "OutcomeOf", OutcomeOf(&frame).Record, user)
}
