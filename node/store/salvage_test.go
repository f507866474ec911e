package store

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linxGnu/grocksdb"

	"tandem/shard"
)

// someUsers returns a part that creates large users in shard 2.
func someUsers(db DB, first, last uint64, mark bool) Part {
	entries := []shard.Entry{}
	for lsn := first; lsn <= last; lsn++ {
		n := loggedEntry(2, lsn, 1)
		n.Name = strings.Map(func(rune) rune { return 'a' + rand.Int32N(26) }, n.Name) // incompressible
		entries = append(entries, n)
	}
	return EntriesPart(Copy{testLayout, 2, FamilyID(db, 2), &Buckets{}, nil, nil}, entries, mark, 1)
}

// filesOfShard lists the table files of shard 2, either on level 0 or below it.
func filesOfShard(db DB, below bool) (names []string) {
	for _, f := range db.rocks.GetLiveFilesMetaData() {
		if f.ColumnFamilyName == familyName(2) && (f.Level > 0) == below {
			names = append(names, strings.TrimPrefix(f.Name, "/"))
		}
	}
	return names
}

// UnreadableShards reports a file that cannot be opened, on any level, without crashing. accept-loss then reads the other
// files: a bad file that spans the whole shard does not hide them, and wiped users do not reappear.
func TestFilesThatCannotBeOpened(t *testing.T) {
	t.Parallel()
	for _, below := range []bool{false, true} {
		t.Run(fmt.Sprint("below level 0: ", below), func(t *testing.T) {
			c := Options{Data: t.TempDir(), Shards: 6, CacheMB: 1}
			db, err := openForTest(c)
			if err == nil {
				db, err = AddFamilies(db, []int{2})
			}
			if err == nil {
				err = db.rocks.SetOptionsCF(db.families[2].Load().handle, []string{"target_file_size_base"}, []string{"262144"})
			}
			write := func(parts ...Part) {
				t.Helper()
				if err == nil {
					err = WriteBatch(db, JoinParts(nil, parts))
				}
				if err == nil {
					err = FlushShard(db, 2)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			write(someUsers(db, 1, 1500, true)) // wiped below
			db.rocks.CompactRangeCF(db.families[2].Load().handle, grocksdb.Range{})
			write(WipePart(2, FamilyID(db, 2)))
			write(someUsers(db, 2001, 3500, true))
			if below {
				db.rocks.CompactRangeCF(db.families[2].Load().handle, grocksdb.Range{})
			}
			write(someUsers(db, 4001, 4010, false))
			files := filesOfShard(db, below)
			from := c.Data
			if c.Data = filepath.Join(t.TempDir(), "copy"); os.CopyFS(c.Data, os.DirFS(from)) != nil {
				t.Fatal("the directory cannot be copied")
			}
			path := filepath.Join(c.Data, files[min(1, len(files)-1)])
			if !below { // corrupt the newest file, so that the wipe stays readable
				path = filepath.Join(c.Data, files[0])
			}
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			text[len(text)-53-20] ^= 4 // in the metaindex block, just before the footer
			if err = os.WriteFile(path, text, 0o600); err != nil {
				t.Fatal(err)
			}
			db, err = Open(c, Mode{Lenient: true})
			if err != nil {
				t.Fatal(err)
			}
			bad, err := UnreadableShards(db)
			if err != nil || !strings.Contains(bad[2], "Corruption") {
				t.Fatalf("got unreadable shards %v, error %v; want corruption in shard 2", bad, err)
			}
			without := t.TempDir()
			if err = Salvage(c.Data, without); err != nil {
				t.Fatal(err)
			}
			c.Data = without
			salvaged, err := Open(c, Mode{})
			if err != nil {
				t.Fatal(err)
			}
			left, _, err := ReadLeftover(salvaged, 2, true)
			if err != nil {
				t.Fatal(err)
			}
			dir, err := Extract(db, 2, nil)
			if err != nil {
				t.Fatal(err)
			}
			extract, err := SalvageExtract(db, dir)
			if err != nil {
				t.Fatal(err)
			}
			defer Close(extract)
			if got, _, _ := ReadLeftover(extract, 2, false); got.Found != left.Found || got.Last != left.Last {
				t.Errorf("an extract has %+v, want %d users up to LSN %d", got, left.Found, left.Last)
			}

			least, most := 1500, 1500
			if below {
				least, most = 500, 1500
			}
			if n := len(left.Users); n < least || n > most || left.Unread == 0 && below {
				t.Errorf("got %d users and %d unreadable buckets, want %d to %d users", n, left.Unread, least, most)
			}
			for _, u := range left.Users {
				if u.LSN <= 1500 {
					t.Fatalf("the wiped user %s has reappeared", u.ID)
				}
			}
		})
	}
}
