package e2e

import (
	"strings"
	"testing"

	"tandem/bench/check"
	"tandem/bench/load"
	"tandem/bench/target"
	"tandem/cli/dev"
	"tandem/internal/slow"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/index"
)

// removeIndexRecord removes one record of an index of shard 0 from a stopped node. A field index must be the only one.
func removeIndexRecord(t *testing.T, dir, name string) {
	t.Helper()
	built, _ := index.Alone(name)

	editShard(t, dir, 1, func(db store.DB, _ store.Cursor, users []shard.Record) store.Part {
		changes := index.Derive(&built, scrubLayout, users, nil)
		changes[0].Remove = true
		return store.WithIndexChanges(store.Part{}, store.FamilyID(db, 0), changes[:1])
	})
}

func TestVerifyFindsAMissingIndexRecord(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"email", "created"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			plan := planTest(t, scrubLayout.Nodes)
			plan.Shards = scrubLayout.Shards
			plan.Indexes = "email,group,created"
			plan.Flags = []string{"--scrub-every", "0"} // a scrub would find the fault first
			c := startPlan(t, plan)
			createMany(t, c, 0, 60)
			if got := load.EnabledIndexes(target.Service{URL: "http://" + plan.HTTP}); got != plan.Indexes {
				t.Errorf("a report would name the indexes %q, want %q", got, plan.Indexes)
			}

			c.flushAndStop(0)
			removeIndexRecord(t, c.dataDirs()[0], name)
			c.start(0)
			c.settle()

			nodes := "db-0=" + plan.Addrs[0] + ",db-1=" + plan.Addrs[1] + ",db-2=" + plan.Addrs[2]
			code, out := runBench(t, "verify", "--nodes", nodes)
			if code != check.ExitWrong || !strings.Contains(out, "17 indexes on the replicas match their users, 1 DO NOT") ||
				!strings.Contains(out, "shard 0 on "+plan.Addrs[0]+": the "+name+" index differs") {
				t.Fatalf("got exit code %d, want ExitWrong and only that index of shard 0 on db-0: %s", code, out)
			}

			awaitText(t, "VERIFY 0", func() (string, error) { return dev.Query(plan.Addrs[0], "VERIFY 0") },
				`"correct":["email","group","created"]`, `"faults":1`)
			code, out = runBench(t, "verify", "--nodes", nodes)
			if code != check.ExitPass || !strings.Contains(out, "18 indexes") || !strings.Contains(out, "found wrong earlier") {
				t.Errorf("got exit code %d, want a pass that mentions the rebuilt index: %s", code, out)
			}
		})
	}
}

func TestVerifyComparesAttributesAndTimes(t *testing.T) {
	slow.Test(t, "tests bench itself")
	t.Parallel()
	for name, spoil := range map[string]func(*shard.Record){
		"nothing":    func(*shard.Record) {},
		"attributes": func(r *shard.Record) { r.Attributes = `{"stray":1}` },
		"times":      func(r *shard.Record) { r.Created-- },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// Bench verify has only a second to find the replicas in sync.
			plan := planWithoutFailover(t, scrubLayout.Nodes)
			plan.Shards = scrubLayout.Shards
			plan.Flags = []string{"--scrub-every", "0"} // a scrub would find the fault first
			c := startPlan(t, plan)
			createMany(t, c, 0, 60)

			c.flushAndStop(0)
			editShard(t, c.dataDirs()[0], 1, func(db store.DB, cursor store.Cursor, users []shard.Record) store.Part {
				spoil(&users[0])
				replica := store.Copy{Layout: scrubLayout, Family: store.FamilyID(db, 0), Counts: &cursor.Counts}
				return store.RecordsPart(replica, users)
			})
			c.start(0)
			c.settle()

			code, out := runBench(t, "verify", "--wait", "1s", "--nodes",
				"db-0="+plan.Addrs[0]+",db-1="+plan.Addrs[1]+",db-2="+plan.Addrs[2])
			if differs := strings.Contains(out, "shard 0: "); differs == (name == "nothing") || differs && code != check.ExitWrong {
				t.Errorf("got exit code %d after changing %s in shard 0: %s", code, name, out)
			}
		})
	}
}
