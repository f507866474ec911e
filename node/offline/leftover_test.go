package offline

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tandem/node/config"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
)

// If an earlier run had begun to replace the replica, the next run uses the users that were saved to a file, even if
// the corruption marks, which record that replacement, were lost. The file is never deleted without being read.
func TestInterruptedRunResumesFromSavedFile(t *testing.T) {
	saved := store.Leftover{Users: []shard.Record{{ID: "a", Name: "Ada", Email: "a@x", Epoch: 3, LSN: 9}}, Epoch: 3,
		Last: 9}
	text, err := store.Seal(saved)
	if err != nil {
		t.Fatal(err)
	}
	entries := []shard.Entry{nodetest.Entry(2, 1, 1), nodetest.Entry(2, 2, 1)}
	for _, c := range []struct {
		name      string
		text      string // the saved file's content, or "" for no file
		accepting bool   // the corruption mark records that the replica is being replaced
		begun     bool   // the replica has an epoch history
		users     int    // how many users are recovered, or -1 for an error
		aside     bool   // the old file is kept next to the new one
	}{
		{"a first run", "", false, true, 2, false},
		{"a file from an earlier corruption", string(text), false, true, 2, true},
		{"interrupted, as the mark records", string(text), true, true, 1, false},
		{"interrupted, and the marks are lost", string(text), false, false, 1, false},
		{"the mark refers to a missing file", "", true, true, -1, false},
		{"the marks are lost, and the file is malformed", "x", false, false, -1, false},
		{"the file is corrupt", strings.Replace(string(text), `Ada`, `Adb`, 1), true, true, -1, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 2)
			db := wiring.DB
			if c.begun {
				part := store.EntriesPart(nodetest.EmptyCopy(db, 2), entries, true, 1)
				if err := store.WriteBatch(db, store.JoinParts(nil, []store.Part{part})); err != nil {
					t.Fatal(err)
				}
			}
			path := filepath.Join(wiring.Config.Data, "left-of-02.json")
			if c.text != "" && os.WriteFile(path, []byte(c.text), 0o600) != nil {
				t.Fatal("cannot write the saved file")
			}
			d := dataDir{path: wiring.Config.Data, db: db,
				marks: map[int]shard.Mark{2: {Store: 1 << 16, Copy: 1, Reason: "r", Accepting: c.accepting}}}
			left, err := readLeftover(d, db, 2, path)
			if (err != nil) != (c.users < 0) || err == nil && len(left.Users) != c.users {
				t.Fatalf("got %d users, error %v; want %d users (-1 for an error)", len(left.Users), err, c.users)
			}
			if err != nil {
				if now, err := os.ReadFile(path); c.text != "" && (err != nil || string(now) != c.text) {
					t.Error("the saved file was changed although it could not be read")
				}
				return
			}
			if err = saveLeftover(d, 2, left, path, &bytes.Buffer{}); err != nil || !d.marks[2].Accepting {
				t.Fatalf("got marks %+v, error %v; want Accepting set for shard 2", d.marks, err)
			}
			names, _ := store.ListDir(wiring.Config.Data)
			aside := 0
			for _, name := range names {
				if strings.HasPrefix(name, "left-of-02.json.") {
					aside++
				}
			}
			var kept store.Leftover
			text, err := os.ReadFile(path)
			err = errors.Join(err, store.Unseal(text, &kept))
			if err != nil || len(kept.Users) != c.users || (aside == 1) != c.aside {
				t.Errorf("got %d saved users, %d renamed files, error %v; want %d users, renamed file: %v",
					len(kept.Users), aside, err, c.users, c.aside)
			}
		})
	}
}

// An empty directory does not count as in use, and the command rejects it because it is not a node's data directory.
func TestEmptyDirectoryIsRejected(t *testing.T) {
	dir := t.TempDir()
	if err := store.InUse(dir); err != nil {
		t.Error(err)
	}
	err := AcceptLoss{Data: dir, DryRun: true}.Run(&bytes.Buffer{})
	if !errors.Is(err, store.ErrDataDir) || !strings.Contains(err.Error(), "a node's data directory") {
		t.Errorf("got %v, want ErrDataDir that asks for a node's data directory", err)
	}
}

// Two replicas that end at the same log position count as equal, so neither is repaired from the other. But two corrupt
// replicas have different readable data even if their last write was the same. Accepting the loss on both nodes must
// therefore give them different positions.
func TestBothNodesAcceptALossAtDifferentPositions(t *testing.T) {
	ends := map[uint64]bool{}
	for _, name := range []string{"db-2", "db-0"} {
		db := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 2).DB
		identity := store.Identity{Node: name, Ring: "db-0,db-1,db-2", Shards: nodetest.Layout.Shards}
		d, left := dataDir{db: db, identity: identity}, store.Leftover{Epoch: 3, Last: 9}
		writeErr := writeReplica(d, 2, left, salvagedEnd(d, left))
		stored, _, err := store.ReadLeftover(db, 2, true)
		if err = errors.Join(writeErr, err); err != nil {
			t.Fatal(err)
		}

		if ends[stored.Last] {
			t.Errorf("both replicas end at LSN %d", stored.Last)
		}
		ends[stored.Last] = true
	}
}

// If one of a shard's SST files cannot be opened, accept-loss reads the shard from a copy without that file, which
// recovers the users in the other files.
func TestUnreadableFileDoesNotHideOtherFiles(t *testing.T) {
	c := config.Config{Data: t.TempDir(), Shards: nodetest.Layout.Shards, CacheMB: 1}
	db, err := nodetest.OpenStore(config.StoreOptions(c))
	if err == nil {
		db, err = store.AddFamilies(db, []int{2})
	}
	if err == nil {
		_, err = store.Claim(db, store.Identity{Format: store.Format, Node: "db-0", Ring: "db-0,db-1,db-2",
			Shards: c.Shards})
	}
	for _, first := range []uint64{1, 101} {
		entries := []shard.Entry{}
		for lsn := first; lsn < first+100; lsn++ {
			entries = append(entries, nodetest.Entry(2, lsn, 1))
		}
		part := store.EntriesPart(nodetest.EmptyCopy(db, 2), entries, first == 1, 1)
		if err == nil {
			err = store.WriteBatch(db, store.JoinParts(nil, []store.Part{part}))
		}
		if err == nil {
			err = store.FlushShard(db, 2)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	from := c.Data
	if c.Data = filepath.Join(t.TempDir(), "copy"); os.CopyFS(c.Data, os.DirFS(from)) != nil {
		t.Fatal("cannot copy the directory")
	}
	files, err := filepath.Glob(filepath.Join(c.Data, "*.sst"))
	if err != nil || len(files) != 3 { // two for the shard, and one with the store's identity
		t.Fatalf("got table files %v, error %v; want 3 files", files, err)
	}
	newest := slices.Max(files)
	text, err := os.ReadFile(newest)
	if err != nil {
		t.Fatal(err)
	}
	text[len(text)-53-20] ^= 4 // corrupt the block just before the file's footer; that block locates the file's index
	if err = os.WriteFile(newest, text, 0o600); err != nil {
		t.Fatal(err)
	}

	if db, err = store.Open(config.StoreOptions(c), store.Mode{Lenient: true}); err != nil {
		t.Fatal(err)
	}
	if bad, err := store.UnreadableShards(db); err != nil || !strings.Contains(bad[2], "Corruption") {
		t.Fatalf("got unreadable shards %v, error %v; want corruption in shard 2", bad, err)
	}
	salvaged, err := store.OpenSalvaged(c.Data, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}

	left, err := readLeftover(dataDir{db: db}, salvaged, 2, filepath.Join(c.Data, "none"))
	if err != nil || len(left.Users) != 100 || left.Last != 100 {
		t.Errorf("got %d users up to LSN %d, error %v; want 100 users up to LSN 100", len(left.Users), left.Last, err)
	}
}
