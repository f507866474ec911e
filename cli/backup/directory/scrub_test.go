package directory

import (
	"strings"
	"testing"
	"time"

	"tandem/cli/backup/manifest"
	"tandem/shard"
	"tandem/wire/api"
)

func TestLinesAndErasuresThatArriveDuringAScrub(t *testing.T) {
	t.Parallel()
	dir, _, err := OpenToWrite(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	w := NewWriter(dir.Root, manifest.New("cluster", 1))
	defer CloseWriter(&w)

	var lsn uint64
	add := func(op, id, name string) {
		lsn++
		text := api.AppendFeedUser(nil, op, 0, &shard.Record{ID: id, Name: name, Epoch: 1, LSN: lsn}, 1, api.Include{})
		if op == api.OpDelete {
			text = api.MarkErased(text)
		}
		line, _ := api.DecodeFeedLine(text)
		if Add(&w, line, text, time.Now()) != nil || Commit(&w) != nil {
			t.Fatal("cannot add a line")
		}
	}
	scrub := func() []Scrubbed {
		w.Manifest.Current[0].Tried = true
		return Scrub(t.Context(), dir.Root, manifest.Unscrubbed(w.Manifest), w.Manifest.Erased)
	}
	install := func(results []Scrubbed, want string, isScrubbed bool) {
		t.Helper()
		Install(&w, results)
		f := w.Manifest.Current[0]
		if results[0].Err != nil || Commit(&w) != nil || CheckFile(dir.Root, f) != nil {
			t.Fatalf("cannot install %+v", results)
		}

		var names []string
		for line := range Lines(dir.Root, f, f.Lines) {
			names = append(names, line.User.Name)
		}
		if got := strings.Join(names, ","); got != want || f.Scrubbed != isScrubbed {
			t.Errorf("got %q and scrubbed %t, want %q", got, f.Scrubbed, want)
		}
	}

	add(api.OpCreate, "ada", "Ada")
	add(api.OpCreate, "bob", "Bob")
	add(api.OpDelete, "ada", "")
	results := scrub()
	add(api.OpCreate, "ada", "New")
	add(api.OpDelete, "bob", "")
	install(results, ",Bob,,New,", false)
	install(scrub(), ",,,New,", true)
}
