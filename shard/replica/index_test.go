package replica

import (
	"testing"

	"tandem/shard"
)

func TestALookupWaitsOnlyForWritesOfItsEmail(t *testing.T) {
	had := func(email string) shard.Before { return shard.Before{Known: true, EmailHash: shard.EmailHash(email)} }
	r := &State{Self: 1, Backing: Backing{LeaderApplied: 3}, Log: Log{Submitted: 9, Overlay: Overlay{
		Written: 4,
		Stored: [][]shard.Entry{
			{{LSN: 5, Result: shard.Created, Email: "created"}},
			{{LSN: 6, Result: shard.Deleted, Before: had("deleted")}, {LSN: 7, Result: shard.Created, Email: "x"}},
		},
		Storing: [][]shard.Entry{
			{{LSN: 8, Result: shard.Updated, Email: "new", Before: had("old")}, {LSN: 9, Result: shard.Created}},
		},
	}}}

	// LSN 4 is already in RocksDB but not known to be committed. It may have removed any email, so every lookup waits
	// at least for it.
	for email, want := range map[string]uint64{"": 9, "NEW": 8, "old": 8, "deleted": 6, "created": 5, "other": 4} {
		if got := lastVisible(r, shard.EmailHash(email)); got != want {
			t.Errorf("%q: got LSN %d, want %d", email, got, want)
		}
	}

	r.Log.Overlay.Storing[0][0].Before = shard.Before{}
	if got := lastVisible(r, shard.EmailHash("other")); got != 8 {
		t.Errorf("behind an update of an unknown email: got LSN %d, want 8", got)
	}
}
