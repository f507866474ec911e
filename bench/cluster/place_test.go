package cluster

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"

	"tandem/node/wal/format"
)

func TestFaultsStrikeOnlyFilesInUse(t *testing.T) {
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{"1.sst": {}, "wal/1.wal": {}, "set-aside-1/wal/1.wal": {},
		"dropped-1-shard-07/2.sst": {}, "extract-1/CURRENT": {}})

	want := []StoredFile{{Name: "1.sst"}, {Name: "wal/1.wal"}}
	if got := FilesIn(dir); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}

func TestFileKinds(t *testing.T) {
	for name, want := range map[string]string{"wal/0000000012.wal": FileLog, "wal/spare.wal": "", "wal/new.wal": "", "000007.log": "",
		"000008.sst": FileTable, "MANIFEST-000005": FileManifest, "CURRENT": FileCurrent,
		"OPTIONS-000041": FileOptions, "LOCK": "", "LOG": "", "000008.dbtmp": "", "OPTIONS": ""} {
		if got := FileKind(name); got != want {
			t.Errorf("FileKind(%q) = %q, want %q", name, got, want)
		}
	}
}

func TestPickFile(t *testing.T) {
	files := []StoredFile{{"MANIFEST-000005", 10}, {"wal/0000000012.wal", 100}, {"wal/0000000007.wal", 70},
		{"wal/0000000013.wal", 0},
		{"000003.sst", 5}, {"000009.sst", 5}, {"CURRENT", 16},
		{"MANIFEST-000011", 20}, {"LOCK", 0}}
	seen := map[string]int{}
	for _, kind := range []string{FileLog, FileTable, FileManifest, FileCurrent} {
		for random := range uint64(64) {
			f, found := pickFile(files, kind, random)
			if !found || FileKind(f.Name) != kind || f.Size == 0 {
				t.Fatalf("kind %s, random %d: got %+v, want a non-empty file of that kind", kind, random, f)
			}
			if again, _ := pickFile(files, kind, random); again != f {
				t.Fatalf("the same random number chose %v, then %v", f, again)
			}
			seen[f.Name]++
		}
	}

	if seen["wal/0000000012.wal"] < 48 || seen["wal/0000000007.wal"] == 0 || seen["000003.sst"] == 0 ||
		seen["000009.sst"] == 0 || seen["MANIFEST-000005"] > 0 {
		t.Errorf("got choices %v, want every table, mostly the newest WAL segment, and only the newest manifest", seen)
	}
	if f, found := pickFile(files, FileOptions, 1); found {
		t.Errorf("got %+v, want no file", f)
	}
}

// The sections of a table file written by RocksDB 7.8 are in the right order and do not overlap.
func TestTableSections(t *testing.T) {
	file, err := os.ReadFile(filepath.Join("testdata", "table.sst"))
	if err != nil {
		t.Fatal(err)
	}
	sections := map[string]span{}
	for _, section := range TableSections {
		s, err := tableSection(file, section)
		sections[section] = s
		if err != nil || s.from >= s.to || s.to > int64(len(file)) {
			t.Fatalf("section %s: got %+v, %v; want a non-empty span within the file", section, s, err)
		}
	}

	size := int64(len(file))
	data, filter, index := sections[sectionData], sections[sectionFilter], sections[sectionIndex]
	footer, magic := sections[sectionFooter], sections[sectionMagic]
	if data.from != 0 || data.to > filter.from || filter.to > index.from || index.to > footer.from ||
		footer.from != size-53 || footer.to > magic.from || magic.to != size {
		t.Errorf("table of %d bytes: got sections %+v, want data, filter, index, footer and magic in that order",
			size, sections)
	}
	if end := file[data.to-blockTrailer:]; filter.from != data.to && !bytes.Contains(end, []byte("rocksdb")) {
		t.Errorf("unexpected gap between data and filter: %+v", sections)
	}

	for _, bad := range [][]byte{nil, file[:20], file[:size-1], append(bytes.Clone(file[:size-1]), 0),
		append(append(bytes.Clone(file[:footer.from+1]), bytes.Repeat([]byte{0xff}, 40)...), file[magic.from:]...)} {
		if s, err := tableSection(bad, sectionIndex); !errors.Is(err, ErrFault) {
			t.Errorf("invalid table of %d bytes: got %+v, %v; want ErrFault", len(bad), s, err)
		}
	}
}

// However a table is corrupted, locating a section either fails or stays within the file.
func TestSectionsOfCorruptTables(t *testing.T) {
	intact, err := os.ReadFile(filepath.Join("testdata", "table.sst"))
	if err != nil {
		t.Fatal(err)
	}
	end, rejected := len(intact)-footerBytes, 0
	for seed := range uint64(30_000) {
		file, random := bytes.Clone(intact), rand.New(rand.NewPCG(seed, 1))
		for range 1 + random.IntN(8) { // corrupt a few bytes, mostly near the block handles
			from := []int{0, end - 200, end, end}[random.IntN(4)]
			file[from+random.IntN(len(file)-from)] = byte(random.Uint32())
		}
		for _, section := range TableSections {
			s, err := tableSection(file, section)
			if err == nil && (s.from < 0 || s.to > int64(len(file)) || s.from > s.to) {
				t.Fatalf("seed %d: got section %s at %+v, want it within the file's %d bytes", seed, section, s, len(file))
			}
			if err != nil {
				rejected++
			}
		}
	}
	if rejected == 0 {
		t.Error("no corrupt table was rejected")
	}
}

func TestEveryFlipChangesTheFooter(t *testing.T) {
	for random := range uint64(32) {
		handle := []byte{113, 19, 0}
		at, bit := pickBit(span{0, 2}, sectionFooter, random)
		handle[at] ^= 1 << bit
		if block, _, _ := readHandle(handle, 1000); block == (span{113, 132}) {
			t.Errorf("bit %d of byte %d does not change the block handle", bit, at)
		}

		at, bit = pickBit(span{0, 4}, sectionMagic, random)
		if version := 5 ^ 1<<(8*uint(at)+bit); version <= 5 {
			t.Errorf("got the valid format version %d", version)
		}
	}
}

func TestPickBit(t *testing.T) {
	seen := map[[2]int64]bool{}
	for random := range uint64(400) {
		at, bit := pickBit(span{10, 15}, sectionData, random)
		if at < 10 || at >= 15 || bit > 7 {
			t.Fatalf("got bit %d of byte %d, want a bit of bytes 10 to 14", bit, at)
		}
		seen[[2]int64{at, int64(bit)}] = true
	}
	if len(seen) != 40 {
		t.Errorf("got %d distinct bits, want 40", len(seen))
	}
}

// Corruption in the last batch of the WAL looks like a torn write, and corruption in unused blocks is harmless.
// Anywhere else in the WAL it must be detected.
func TestWhichFlipsMustBeDetected(t *testing.T) {
	for _, c := range []struct {
		s    Step
		want bool
	}{
		{Step{File: FileOptions}, false},
		{Step{File: FileTable, Section: sectionFilter}, false},
		{Step{File: FileTable, Section: sectionIndex}, true},
		{Step{File: FileManifest}, true},
		{Step{File: FileCurrent}, true},
	} {
		if got := mustBeDetected(c.s); got != c.want {
			t.Errorf("mustBeDetected(%+v) = %v, want %v", c.s, got, c.want)
		}
	}

	dir := t.TempDir()
	segment := format.AppendHeader(nil, format.Header{LogID: 5, Segment: 1, Flushed: 6, Blocks: 8})
	for sequence := uint64(7); sequence < 10; sequence++ {
		segment = format.AppendBatch(segment, 5, 1, sequence, 0, bytes.Repeat([]byte{1}, 5000))
	}
	segment = append(segment, make([]byte, format.BlockSize)...)
	content := format.Scan(segment, format.Classify(segment, 5, 1, 0))
	for block, want := range []uint64{0, 7, 7, 8, 8, 9, 9, 0} {
		if got, must := batchAt(content, block); got != want || must != (got == 7 || got == 8) {
			t.Errorf("block %d: got batch %d and mustDetect = %v, want batch %d, and true only for batches 7 and 8",
				block, got, must, want)
		}
	}

	path := filepath.Join(dir, "wal", "0000000001.wal")
	if err := errors.Join(os.Mkdir(filepath.Join(dir, "wal"), 0o755), os.WriteFile(path, segment, 0o644)); err != nil {
		t.Fatal(err)
	}
	inode, err := InodeOf(path)
	if err != nil {
		t.Fatal(err)
	}
	f := Flipped{Path: path, Inode: inode, At: 9, Is: segment[9], Sequence: 7}
	if got := FlippedFile(dir, f); got != path {
		t.Errorf("flip in batch 7 with batches up to 6 flushed: got %q, want %q", got, path)
	}
	f.Sequence = 6
	if FlippedFile(dir, f) != "" {
		t.Error("a flip in a flushed batch is still reported")
	}
}
