package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Only the loop of replicas reads by the column families of shards once the node has started: what else reads has a
// scan that the loop opened.
func TestWhoReadsByAColumnFamily(t *testing.T) {
	allowed := map[string][]string{
		"store.OpenScan":      {"startup/replicas.go", "replicas/loop.go", "replicas/outbox.go"},
		"store.OpenPastWipes": {"replicas/loop.go"},
		"store.CachedUser":    {"replicas/loop.go"},
		"store.GetUser":       {"replicas/fetch.go"},
		"store.ReadLeft":      {"acceptloss/shard.go"},
	}
	for name, text := range sources(t) {
		for what, files := range allowed {
			if strings.Contains(text, what) && !slices.Contains(files, name) {
				t.Errorf("%s has %s", name, what)
			}
		}
	}
}

// sources returns the node's source files by path. It leaves out the store and the offline tools that open it.
func sources(t *testing.T) map[string]string {
	texts := map[string]string{}
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		if path == "store" || path == "migrate" || path == "restore" {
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
