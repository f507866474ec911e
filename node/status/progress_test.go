package status

import (
	"testing"

	"tandem/wire/textapi"
)

// The shards of a backup node count as one repair, which keeps its start time and its max size across polls.
func TestRepairsAreSummedByBackup(t *testing.T) {
	first := sumByBackup(nil, []textapi.Repair{{Shard: 1, Backup: "db-1", Remaining: 600, Rate: 50},
		{Shard: 2, Backup: "db-2", Remaining: 7},
		{Shard: 3, Backup: "db-1", Remaining: 400, Rate: 50}}, 1000)
	if r := first["db-1"]; len(first) != 2 || r != (backupRepair{Polls: 1, Since: 1000, Shards: 2, Remaining: 1000,
		MaxRemaining: 1000, Rate: 100, SecondsLeft: 10}) {
		t.Errorf("first poll: got %+v, want 2 shards of db-1 with 1000 writes and 10 s left", first)
	}

	second := sumByBackup(first, []textapi.Repair{{Shard: 3, Backup: "db-1", Remaining: 100, Rate: 50}}, 2000)
	if r := second["db-1"]; len(second) != 1 || r != (backupRepair{Polls: 2, Since: 1000, Shards: 1, Remaining: 100,
		MaxRemaining: 1000, Rate: 50, SecondsLeft: 2}) {
		t.Errorf("second poll: got %+v, want 1 shard of db-1 with 100 writes and 2 s left", second)
	}
}
