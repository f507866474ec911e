package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/shard"
)

// flipByte alters one byte of shard 3's first file. A negative offset counts from the end.
func flipByte(t *testing.T, dir string, offset int) {
	t.Helper()
	path := filepath.Join(dir, "shard-0003-0001.ndjson.zst")
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	text[(offset+len(text))%len(text)] ^= 1
	if err = os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

// inShard3 counts those of the users u<from> to u<to-1> that the mock feed has in shard 3.
func inShard3(t *testing.T, from, to int) (n int) {
	for i := from; i < to; i++ {
		if s, _ := shard.ShardOf(shard.Layout{Shards: mockShards}, fmt.Sprint("u", i)); s == 3 {
			n++
		}
	}
	if n == 0 {
		t.Fatalf("none of u%d to u%d is in shard 3", from, to-1)
	}
	return n
}

// threeRuns returns a backup of 100 users. A second run renames 40 of them, and a third 20 of those.
func threeRuns(t *testing.T) *mockFeed {
	f := newMockFeed(t)
	f.backUp(f.users("copy", 0, 0, 100, "first") + caughtUp(1))
	f.backUp(f.users("update", 10, 0, 40, "second") + caughtUp(11))
	f.backUp(f.users("update", 20, 0, 20, "third") + caughtUp(21))
	return f
}

func TestDamageDoesNotBlockEarlierTimes(t *testing.T) {
	t.Parallel()
	f := threeRuns(t)
	flipByte(t, f.dir, -2)

	expectRun(t, 4, "09:00:01.000Z to 2026-01-05T09:00:09.999Z\n", "backup", "verify", f.dir)
	expectRestored(t, map[string]int{"first": 100}, f.dir, atSecond(1))
	expectRestored(t, map[string]int{"first": 100}, f.dir, atSecond(9))

	target := newRig(t, ample, ample)
	kept, lost := inShard3(t, 0, 100)+inShard3(t, 0, 40), inShard3(t, 0, 20)
	target.run(t, 4, fmt.Sprintf("shard 3 has lost lines %d to %d of %[2]d, and is intact up to 2026-01-05T09:00:09.999Z",
		kept+1, kept+lost), "restore", f.dir)
	target.run(t, 4, "add --partial", "restore", f.dir, atSecond(10))
	target.expectNames(t, map[string]int{})

	if said := target.run(t, 4, "shards [3] (of 4)", "restore", f.dir, "--partial"); strings.Contains(said, "verified") {
		t.Errorf("a partial restore claims success: %s", said)
	}
	target.expectNames(t, map[string]int{"first": 60, "second": 20 + lost, "third": 20 - lost})
}

func TestPartialRestoreUsesTheLinesAfterTheDamage(t *testing.T) {
	t.Parallel()
	f := threeRuns(t)
	flipByte(t, f.dir, 30)

	target := newRig(t, ample, ample)
	target.run(t, 4, fmt.Sprintf("lost lines 1 to %d of", inShard3(t, 0, 100)), "restore", f.dir, "--partial", atSecond(15))
	target.expectNames(t, map[string]int{"first": 60 - inShard3(t, 40, 100), "second": 40})
}

func TestUndoKeepsOutOfADamagedShard(t *testing.T) {
	t.Parallel()
	f := threeRuns(t)
	f.backUp(f.users("create", 30, 100, 140, "newer") + caughtUp(31))
	target := newRig(t, ample, ample)
	target.run(t, 0, "", "restore", f.dir)
	flipByte(t, f.dir, -2)
	third, newer := inShard3(t, 0, 20), inShard3(t, 100, 140)

	// Shard 3's state at this time needs the lost lines. A selection in other shards does not.
	undo := []string{"restore", f.dir, "--overwrite", "--prune", atSecond(25)}
	target.run(t, 4, "add --partial", undo...)
	for i := 0; ; i++ {
		if s, _ := shard.ShardOf(shard.Layout{Shards: mockShards}, fmt.Sprint("u", i)); s != 3 {
			target.run(t, 0, "1 was as in the backup", append(undo, fmt.Sprint("--id=u", i))...)
			break
		}
	}
	target.run(t, 4, "shards [3] (of 4) were left as they are", append(undo, "--partial")...)
	target.expectNames(t, map[string]int{"first": 60, "second": 20, "third": 20, "newer": newer})

	// At an earlier time the shard is exact, but nothing is deleted in it.
	target.run(t, 4, fmt.Sprintf("file is damaged: %d (", newer), "restore", f.dir, "--overwrite", "--prune", atSecond(15))
	target.expectNames(t, map[string]int{"first": 60, "second": 40, "newer": newer})

	// If the file is missing, its users must not be taken for newer ones.
	if err := os.Remove(filepath.Join(f.dir, "shard-0003-0001.ndjson.zst")); err != nil {
		t.Fatal(err)
	}
	target.run(t, 4, "missing", append(undo, "--partial")...)
	target.expectNames(t, map[string]int{"first": 60, "second": 20 + third, "third": 20 - third, "newer": newer})
}

func TestLostLaterLinesMayHaveABlock(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"shard-0003-0001.ndjson.zst", "shard-0003-0002.ndjson.zst"} {
		f := threeRuns(t)
		blocked := strings.ReplaceAll(f.users("copy", 0, 0, 100, "fourth"), `"group":7`,
			`"group":7,"attributes":{"login_blocked":true}`)
		f.backUp(resetAll() + blocked + caughtUp(31))
		path := filepath.Join(f.dir, file)
		info, err := os.Stat(path)
		if err != nil || os.Truncate(path, info.Size()-1) != nil {
			t.Fatal("the file was not damaged", err)
		}

		// An undo needs those lines only for the users that it brings back.
		restore := []string{"restore", f.dir, atSecond(1)}
		target, inShard := newRig(t, ample, ample), inShard3(t, 0, 100)
		target.run(t, 4, "may have changed passwords or blocks, so nothing was written", restore...)
		target.run(t, 4, fmt.Sprintf("only --partial brings back: %d (", inShard), append(restore, "--overwrite")...)
		target.expectNames(t, map[string]int{"first": 100 - inShard})
		target.run(t, 4, "blocks may be outdated", append(restore, "--resume", "--partial")...)
		target.run(t, 0, "100 were as in the backup", append(restore, "--overwrite")...)

		expectRestored(t, map[string]int{"first": 100}, f.dir, atSecond(1), "--private")
	}
}
