package directory

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"testing"

	"tandem/cli/backup/manifest"
	"tandem/internal/slow"
	"tandem/shard"
	"tandem/wire/api"
)

const frameLines = 3

// writeFrames writes a file whose users are named by their line numbers. It returns the file after each frame.
func writeFrames(t *testing.T, dir *os.Root, name string, frames int) (grown []manifest.File) {
	appender, f := newAppender(dir), manifest.File{Copy: 1}
	defer closeFiles(appender)

	for range frames {
		var text []byte
		for range frameLines {
			f.Lines++
			text = api.AppendFeedUser(text, api.OpCopy, 0, &shard.Record{ID: fmt.Sprint(f.Lines), Name: name}, 0, api.Include{})
		}

		var err error
		if f, err = appendFrame(appender, f, text); err != nil {
			t.Fatal(err)
		}
		grown = append(grown, f)
	}

	return grown
}

func openTemp(t *testing.T) *os.Root {
	dir, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = dir.Close() })

	return dir
}

func TestSalvageAfterDamageAtEveryByte(t *testing.T) {
	slow.Repetition(t, "it salvages a file twice for each of its bytes")
	dir := openTemp(t)
	grown := writeFrames(t, dir, "Ada", 3)
	f := grown[2]
	intact, err := dir.ReadFile(f.Name())
	if err != nil {
		t.Fatal(err)
	}

	for offset := range intact {
		before := int64(slices.IndexFunc(grown, func(g manifest.File) bool { return g.Bytes > int64(offset) }))
		altered := bytes.Clone(intact)
		altered[offset] ^= 0xff

		for damage, text := range map[string][]byte{"altered": altered, "truncated": intact[:offset]} {
			if err = dir.WriteFile(f.Name(), text, 0o600); err != nil {
				t.Fatal(err)
			}
			wantTail := f.Lines - (before+1)*frameLines
			if damage == "truncated" {
				wantTail = 0
			}

			head, tail := Salvage(dir, f)
			if head.Lines != before*frameLines || tail.Lines != wantTail {
				t.Fatalf("%s at %d: got %+v and %+v", damage, offset, head, tail)
			}
			for _, run := range []Run{head, tail} {
				number := run.After
				for line, err := range LinesOf(dir, f, run) {
					if number++; err != nil || line.User.ID != fmt.Sprint(number) || line.User.Name != "Ada" {
						t.Fatalf("%s at %d: line %d is %+v, error %v", damage, offset, number, line, err)
					}
				}
			}
		}
	}
}

func TestNothingIsSalvagedFromAnotherBackupsFile(t *testing.T) {
	f := writeFrames(t, openTemp(t), "Ada", 3)[2]

	for _, name := range []string{"Eve", "Somebody with a longer name"} {
		other := openTemp(t)
		writeFrames(t, other, name, 4)
		if head, tail := Salvage(other, f); head.Lines+tail.Lines > 0 {
			t.Errorf("%s: got %+v and %+v", name, head, tail)
		}
	}
}
