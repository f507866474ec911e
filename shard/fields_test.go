package shard

import (
	"testing"

	"tandem/internal/fieldtest"
)

func TestEntryHasEveryFieldOfAUser(t *testing.T) {
	user, entry := fieldtest.Filled[Record](), fieldtest.Filled[Entry]()

	fieldtest.Check(t, "an entry", entry, user)
	fieldtest.Check(t, "RecordOf", RecordOf(&entry), user)
}

func TestChangeHasEveryFieldOfAUser(t *testing.T) {
	setByLeader := []string{"Epoch", "LSN", "Updated"}

	fieldtest.Check(t, "a change", fieldtest.Filled[Change](), fieldtest.Filled[Record](), setByLeader...)
}
