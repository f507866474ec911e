package wire

import (
	"bytes"
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the golden bytes instead of comparing with them")

// lastReleased is the highest protocol version that has been released. -update leaves the golden bytes of such versions
// alone, so that a change to their frames fails the test.
const lastReleased = 12

// row matches one line of the frame table in doc.go: kind, name, crc, direction, fields. Columns are two spaces apart.
var row = regexp.MustCompile(`(?m)^//\t(\d+) {2,}(\w+) {2,}(crc|-) {2,}(\S+(?: \S+)*) {2,}(\S+(?: \S+)*)$`)

// names returns the kind names from the frame table in doc.go.
func names(t *testing.T) []string {
	rows := row.FindAllStringSubmatch(source(t), -1)
	if len(rows) != int(kindEnd) {
		t.Fatalf("the frame table in doc.go has %d rows for %d kinds", len(rows), kindEnd)
	}
	var all []string
	for _, r := range rows {
		all = append(all, r[2])
	}
	return all
}

func source(t *testing.T) string {
	text, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(text), "\n//\t"+strings.Repeat(" ", 43), " ") // a row of the table may continue
}

func TestFrameTableInDocAgreesWithLayouts(t *testing.T) {
	names(t)
	for i, r := range row.FindAllStringSubmatch(source(t), -1) {
		var want []string
		for _, f := range layouts[i] {
			want = append(want, f.name)
		}
		if r[1] != fmt.Sprint(i) || (r[3] == "crc") != hasChecksum[i] {
			t.Errorf("row %d says kind %s, checksum %q; the code has a checksum: %v", i, r[1], r[3], hasChecksum[i])
		}
		if got := strings.Fields(strings.TrimSuffix(r[5], "-")); !slices.Equal(got, want) {
			t.Errorf("row %d (%s) has the fields %q, the code has %q", i, r[2], got, want)
		}
	}
}

// TestLimitsInDoc compares the limits stated in doc.go with the constants.
func TestLimitsInDoc(t *testing.T) {
	for _, want := range []string{
		fmt.Sprintf("MiB (%d)", MaxFrame), fmt.Sprintf("MaxDepth (%d)", MaxDepth),
		fmt.Sprintf("at most %d pairs, matches a user", maxMatch), fmt.Sprintf("[shard shard …], at most %d\n", maxSet),
		fmt.Sprintf("[shard users shard users …], at most %d pairs\n", maxSet),
		fmt.Sprintf("[shard epoch shard epoch …], at most %d pairs\n", maxClaims),
		fmt.Sprintf("at most %d pairs: the first LSN", maxHistory), fmt.Sprintf("at most %d groups; insync", maxViews),
		fmt.Sprintf("at most %d groups: for each shard", maxLastEntries),
		fmt.Sprintf("at most %d: the stores that", maxFounders), fmt.Sprintf("at most %d groups; status", maxSlots),
		fmt.Sprintf("at most %d\n", maxRecords), fmt.Sprintf("at most %d groups; wall", maxEntries),
	} {
		if !strings.Contains(source(t), want) {
			t.Errorf("doc.go does not say %q", want)
		}
	}
}

func TestExamplesInDocAreFrames(t *testing.T) {
	lines := regexp.MustCompile(`(?m)^//\t(ce 00 00((\n//\t )? [0-9a-f]{2}){4,})$`).FindAllStringSubmatch(source(t), -1)
	var kinds []Kind
	for _, line := range lines {
		frame, err := hex.DecodeString(strings.NewReplacer(" ", "", "\n//\t", "").Replace(line[1]))
		if err != nil {
			t.Fatal(err)
		}
		codec, m := NewCodec().As(SimpleVersion), &Message{}
		if err := codec.Decode(m, frame[HeadSize:]); err != nil {
			t.Fatalf("%s: %v", line[1], err)
		}
		if !bytes.Equal(codec.AppendFrame(nil, m), frame) {
			t.Errorf("%s differs from the encoder's output for kind %d", line[1], m.Kind)
		}
		kinds = append(kinds, m.Kind)
	}
	if !slices.Equal(kinds, []Kind{Get, Outcome, Hello, Ping}) {
		t.Errorf("got examples of the kinds %v, want get, outcome, hello and ping", kinds)
	}
}

// TestGoldenBytes compares each kind's frame with testdata/golden, so that other builds can read what this one writes.
// An earlier version's directory has only the frames that differ from the next version's.
func TestGoldenBytes(t *testing.T) {
	all, used := names(t), map[string]bool{}
	for i, sample := range samples() {
		before := ""
		for _, version := range Versions() {
			codec, m := NewCodec().As(version), sentBy(version, *sample)
			frame, got := codec.AppendFrame(nil, m), &Message{}
			err := codec.Decode(got, frame[HeadSize:])
			if err != nil || !reflect.DeepEqual(got, m) {
				t.Errorf("%s in version %d: the round trip returned %+v, %v", all[i], version, got, err)
			}
			if hex.Dump(frame) == before {
				continue
			}

			before = hex.Dump(frame)
			path := filepath.Join("testdata", "golden", fmt.Sprintf("v%d", version), fmt.Sprintf("%02d-%s.hex", i, all[i]))
			used[path] = true
			if *update && version > lastReleased {
				if err := os.WriteFile(path, []byte(before), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			if want, err := os.ReadFile(path); err != nil || before != string(want) {
				t.Errorf("%s: written as\n%swant\n%s%v", path, before, want, err)
			}
		}
	}

	files, err := filepath.Glob(filepath.Join("testdata", "golden", "*", "*"))
	if err != nil || len(files) != len(used) {
		t.Errorf("%d golden files, of which %d are used: %v", len(files), len(used), err)
	}
}
