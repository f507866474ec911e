package backup

import (
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"tandem/cli/backup/directory"
	"tandem/cli/backup/manifest"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
)

// writeRandomLog writes a backup of one shard, and returns the users that remain, by id.
func writeRandomLog(t *testing.T, dir *os.Root) map[string]User {
	w := directory.NewWriter(dir, manifest.New("cluster", 1))
	defer directory.CloseWriter(&w)

	random := rand.New(rand.NewPCG(1, 2))
	users := map[string]User{}
	for i := range 20000 {
		user := shard.Record{ID: fmt.Sprint("u", random.IntN(3000)), Name: fmt.Sprint("a name\n", i), LSN: uint64(i + 1)}
		user.Created = int64(i % 3 * i)
		switch i % 1000 {
		case 0:
			user.Name = strings.Repeat("\x00", 16<<10) // the longest line
		case 1:
			user.Name, user.Attributes = "", `{"a b":"`+strings.Repeat(`\n`, 8<<10-5)+`"}`
		}

		op := api.OpUpdate
		users[user.ID] = User{ID: user.ID, JSON: api.AppendUser(nil, &user, api.Include{}), Created: user.Created}
		if random.IntN(4) == 0 {
			op = api.OpDelete
			delete(users, user.ID)
		}
		line := api.AppendFeedUser(nil, op, 0, &user, 0, api.Include{})
		if err := directory.Add(&w, api.FeedLine{Op: op}, line, time.Time{}); err != nil {
			t.Fatal(err)
		}
	}

	directory.Checkpoint(&w, api.FeedLine{Complete: true, CaughtUp: true, Time: time.Unix(1, 0)})
	if err := directory.Commit(&w); err != nil {
		t.Fatal(err)
	}

	return users
}

func TestLargeShardIsFoldedInParts(t *testing.T) {
	dir, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()

	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	want := writeRandomLog(t, dir)

	for partBytes, maxUsers := range map[int64]int{PartBytes: len(want), 100 << 10: len(want) / 20} {
		plan, err := Prepare(dir, Choice{}, partBytes)
		if err != nil {
			t.Fatal(err)
		}

		got := map[string]User{}
		for part, err := range Fold(t.Context(), plan, 0) {
			if err != nil || len(part.Users) > maxUsers {
				t.Fatalf("a part has %d users, want at most %d; error %v", len(part.Users), maxUsers, err)
			}
			if named, _ := os.ReadDir(temp); len(named) > 0 {
				t.Fatalf("a kill would leave %v behind", named)
			}
			for _, user := range part.Users {
				if _, twice := got[user.ID]; twice || PartOf(plan, user.ID) != part.ID {
					t.Fatalf("%s is repeated or in the wrong part", user.ID)
				}
				got[user.ID] = user
			}
		}

		if !reflect.DeepEqual(got, want) {
			t.Errorf("parts of %d bytes: the %d users differ from the expected %d", partBytes, len(got), len(want))
		}
	}
}

func TestLargeShardIsComparedInParts(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	dir, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	backedUp := writeRandomLog(t, dir)
	plan, err := Prepare(dir, Choice{}, 100<<10)
	if err != nil {
		t.Fatal(err)
	}

	// The cluster has some of the backup's ids, and many more of its own.
	want := map[string]Pair{}
	for id, user := range backedUp {
		want[id] = Pair{User: user}
	}
	census, err := TakeCensus(plan, func(yield func(api.User, error) bool) {
		for i := 1000; i < 50000; i++ {
			user := api.User{ID: fmt.Sprint("u", i), Meta: api.Meta{Created: wire.FormatTime(int64(i % 2 * i))}}
			want[user.ID] = Pair{User: want[user.ID].User, Seen: FingerprintOf(&user), Whole: FingerprintOf(&user)}
			yield(user, nil)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	defer census.Close()

	for got, err := range Compare(t.Context(), plan, census, 0) {
		if expected, found := want[got.ID]; err != nil || !found || got.Seen != expected.Seen ||
			got.Created != expected.Created || string(got.JSON) != string(expected.JSON) {
			t.Fatalf("got %+v, want %+v; error %v", got, expected, err)
		}
		delete(want, got.ID)
	}
	if len(want) > 0 {
		t.Errorf("%d users were left out", len(want))
	}
}

func TestDigestNoticesSwappedTimes(t *testing.T) {
	digest := func(first, second int64) Digest {
		return Digest{}.With(Fingerprint{1, first}).With(Fingerprint{2, second})
	}
	if digest(10, 20) == digest(20, 10) {
		t.Error("the digests are equal")
	}
}
