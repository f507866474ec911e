package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// After start-up, only package replicas opens scans of a shard's column family. Other packages get their scans from the
// replica's loop. The exception is replicas.SendSuffix, which opens its own scan of a suffix that no longer changes, and
// checks that the scan shows exactly that suffix. And disk.changeFamily reads the end of a copy that it is about to
// replace itself. Other callers read a database of their own.
func TestOnlyReplicaLoopsUseColumnFamilies(t *testing.T) {
	allowed := map[string][]string{
		"store.OpenScan": {"startup/replicas.go", "replicas/effects.go", "replicas/scan.go", "offline/acceptloss.go",
			"replicas/witness.go", "replicas/readback.go", "offline/export.go"},
		"store.Raw(":       {"replicas/scan.go"},
		"store.CachedUser": {"replicas/replica.go"},
		"store.GetUser":    {"replicas/fetch.go"},
		"store.ReadLeftover": {"offline/leftover.go", "offline/export.go", "offline/copies.go", "status/copies.go",
			"disk/familychange.go"},
		"store.ReadEnd": {"disk/familychange.go"},
	}
	for name, text := range sources(t) {
		for what, files := range allowed {
			if strings.Contains(text, what) && !slices.Contains(files, name) {
				t.Errorf("%s calls %s, but is not among the files that may", name, what)
			}
		}
	}
}

// sources returns the node's source files by path. It leaves out the store and the offline tools that open it.
func sources(t *testing.T) map[string]string {
	texts := map[string]string{}
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		if path == "store" || path == "migrate" || path == "recovery" {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}

		text, err := os.ReadFile(path)
		texts[path] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return texts
}
