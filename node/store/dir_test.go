package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"tandem/node/wal"
)

func TestCurrentIsRepairedIfThereIsOneManifest(t *testing.T) {
	for _, c := range []struct {
		current   string
		manifests []string
		want      string
	}{
		{"MANIFEST-000005\n", []string{"MANIFEST-000005"}, ""},
		{"MANIGEST-000005\n", []string{"MANIFEST-000005"}, "MANIFEST-000005\n"},
		{"-", []string{"MANIFEST-000005"}, "MANIFEST-000005\n"},
		{"garbage", []string{"MANIFEST-000005", "MANIFEST-000009"}, ""},
		{"garbage", nil, ""},
	} {
		dir := t.TempDir()
		for _, name := range c.manifests {
			if err := os.WriteFile(filepath.Join(dir, name), []byte("m"), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if c.current != "-" {
			if err := os.WriteFile(filepath.Join(dir, "CURRENT"), []byte(c.current), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		names, err := ListDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		changed := RepairCurrent(dir, names)
		text, _ := os.ReadFile(filepath.Join(dir, "CURRENT"))
		if changed != (c.want != "") || changed && string(text) != c.want {
			t.Errorf("case %+v: got changed %v, CURRENT %q", c, changed, text)
		}
	}
}

// An unusable store is moved aside completely and never deleted. Once there are too many, an operator must step in.
func TestStoresAreSetAside(t *testing.T) {
	dir := t.TempDir()
	for round := range maxAsideStores + 1 {
		for _, name := range []string{"CURRENT", "000001.sst", MarksName} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(fmt.Sprint(round)), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		aside, err := SetAside(dir, time.Date(2026, 1, 2, 3, 4, 5+round, 0, time.UTC))
		if round == maxAsideStores {
			if !errors.Is(err, ErrUnreadable) || !strings.Contains(err.Error(), "set aside") {
				t.Errorf("after %d stores were set aside: got %v, want ErrUnreadable", maxAsideStores, err)
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		names, err := ListDir(dir)
		if err != nil || len(names) != round+1 || ContainsStore(names) {
			t.Errorf("got entries %v, error %v; want only set-aside stores", names, err)
		}
		if text, err := os.ReadFile(filepath.Join(aside, "000001.sst")); err != nil ||
			string(text) != fmt.Sprint(round) {
			t.Errorf("%s: got content %q, error %v; want this round's number", aside, text, err)
		}
	}
}

// A directory with any file of a database is never treated as empty: a new database would hide the old one.
func TestRemainsOfAStoreAreNotOverwritten(t *testing.T) {
	for _, name := range []string{"CURRENT", "MANIFEST-000004", "000012.sst", "000013.log", "IDENTITY",
		"OPTIONS-000007"} {
		c := Options{Data: t.TempDir(), Shards: 3, CacheMB: 1}
		if err := os.WriteFile(filepath.Join(c.Data, name), []byte(logStart), 0o644); err != nil {
			t.Fatal(err)
		}
		names, err := ListDir(c.Data)
		if err != nil || !ContainsStore(names) {
			t.Errorf("a directory with %s does not count as a store: %v", name, err)
		}
		if _, err := Open(c, Mode{Compactions: true, Create: !ContainsStore(names)}); err == nil {
			t.Errorf("a directory with only %s was opened as a complete store", name)
		}
	}
	if ContainsStore([]string{MarksName, wal.SyncNoteName, asidePrefix + "x", "lost+found", "db-0.log", "wallet"}) {
		t.Error("a directory without a database counts as a store")
	}
}

func TestDeleteAsideKeepsWhatIsNotTheStores(t *testing.T) {
	for _, foreign := range []string{"", "notes.txt"} {
		dir := t.TempDir()
		db, err := openForTest(Options{Data: dir, Shards: 3, CacheMB: 8})
		if err != nil {
			t.Fatal(err)
		}
		Close(db)
		if err = MarkUnusable(dir, ErrEmptiedStore); err != nil {
			t.Fatal(err)
		}
		aside, err := SetAside(dir, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		if foreign != "" {
			mustDo(t, os.WriteFile(filepath.Join(aside, foreign), nil, 0o600))
		}

		err = DeleteAside(aside)
		if left, _ := ListDir(aside); strings.Join(left, " ") != foreign || (err == nil) != (foreign == "") {
			t.Errorf("got the files %q and the error %v, want only %q", left, err, foreign)
		}
	}
}

func TestOnlyACodeSaysThatAStoreIsEmptied(t *testing.T) {
	dir := t.TempDir()
	for _, reason := range []error{ErrEmptiedStore, ErrRemovedStore, errors.New(ErrEmptiedStore.Error()), nil} {
		err := os.WriteFile(filepath.Join(dir, UnusableName), []byte(ErrEmptiedStore.Error()), 0o600) // as released
		if reason != nil {
			err = MarkUnusable(dir, reason)
		}

		got := CheckUsable(dir)
		if err != nil || !errors.Is(got, ErrUnreadable) || errors.Is(got, ErrEmptiedStore) != (reason == ErrEmptiedStore) {
			t.Errorf("marked with %#v, error %v: got %#v", reason, err, got)
		}
	}
}

func TestInUseNeedsNoWritePermission(t *testing.T) {
	dir := t.TempDir()
	f, err := os.OpenFile(filepath.Join(dir, "LOCK"), os.O_CREATE|os.O_RDWR, 0o444)
	mustDo(t, err)
	defer f.Close()
	mustDo(t, InUse(dir))

	// Unlike RocksDB's, this kind of lock also conflicts within one process.
	// Like one of another container, it has no PID.
	mustDo(t, unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}))
	if err := InUse(dir); !errors.Is(err, ErrDataDir) || !strings.Contains(err.Error(), "outside this container") {
		t.Errorf("got %v, want the store to be in use by an unknown process", err)
	}
}
