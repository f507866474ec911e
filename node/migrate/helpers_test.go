package migrate

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// savedNode unpacks a node's directory from the saved cluster of format 2. db-0 holds the shards 0, 2, 3 and 5.
func savedNode(t *testing.T, name string) string {
	t.Helper()
	packed, err := os.ReadFile("../../bench/testdata/saved/format-2.tar.zst")
	must(t, err)
	unpacked, err := zstd.NewReader(bytes.NewReader(packed))
	must(t, err)
	defer unpacked.Close()

	root := t.TempDir()
	for archive := tar.NewReader(unpacked); ; {
		header, err := archive.Next()
		if err == io.EOF {
			return filepath.Join(root, name)
		}
		must(t, err)
		if header.Typeflag != tar.TypeReg || !strings.HasPrefix(header.Name, name+"/") {
			continue
		}

		path := filepath.Join(root, header.Name)
		content, err := io.ReadAll(archive)
		must(t, errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, 0o644)))
	}
}

// run migrates a directory as the command does.
func run(o Options) error {
	plan, err := Prepare(o)
	if err != nil || plan.Done {
		return err
	}

	return Apply(plan)
}

// edit writes changes to the database in a directory.
func edit(t *testing.T, dir string, changes ...change) {
	t.Helper()
	db, err := openDatabase(dir, readWrite)
	must(t, err)
	defer closeDatabase(db)

	must(t, commit(db, changes))
}

// dump returns all keys of a database, as "family/key", with their values.
func dump(t *testing.T, dir string) map[string]string {
	t.Helper()
	db, err := openDatabase(dir, readOnly)
	must(t, err)
	defer closeDatabase(db)

	all := map[string]string{}
	for family := range db.families {
		must(t, scan(db, family, liveKeys, func(key, value []byte) error {
			all[family+"/"+string(key)] = string(value)
			return nil
		}))
	}

	return all
}

// files returns the content of every file below a directory, by path.
func files(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	must(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		all[path] = string(content)
		return err
	}))

	return all
}

// wantRejected checks that a migration fails with an error that contains text, and changes no file.
func wantRejected(t *testing.T, o Options, text string) {
	t.Helper()
	before := files(t, o.Dir)
	if err := run(o); err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error with %q", err, text)
	}
	if !maps.Equal(before, files(t, o.Dir)) {
		t.Error("the rejected migration changed the directory")
	}
}

// flipBit corrupts the byte of a file at an offset.
func flipBit(t *testing.T, path string, offset int) {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	content[offset] ^= 4
	must(t, os.WriteFile(path, content, 0o644))
}

// walFile returns the path of RocksDB's newest WAL file.
func walFile(t *testing.T, dir string) string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "*.log"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no WAL file: %v", err)
	}

	return paths[len(paths)-1]
}
