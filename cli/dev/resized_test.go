package dev

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestACopiedDirectoryDoesNotServeItsOriginal(t *testing.T) {
	original, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer original.Close()

	p := Plan{Dir: t.TempDir(), Names: NodeNames(1), Addrs: []string{"127.0.0.1:1"}}
	record := `{"revision": 9, "nodes": [{"name": "db-0", "address": "` + original.Addr().String() + `", "member": true}]}`
	err = errors.Join(os.WriteFile(filepath.Join(p.Dir, nodesFile), []byte(record), 0o600),
		os.Mkdir(DataDir(p, "db-0"), 0o700))

	if got := resume(p); err != nil || len(got.Addrs) != 1 || CheckFree(got.Addrs[0]) == nil {
		t.Errorf("got %+v, %v; want a plan whose start fails on the busy address", got, err)
	}
}

func TestResumeFollowsChangedNodes(t *testing.T) {
	p := Plan{Dir: t.TempDir(), Nodes: 3, Names: NodeNames(3), Addrs: []string{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"}}
	if got := resume(p); !slices.Equal(got.Names, p.Names) || got.Lists != nil || hasLeft(p, "db-1") {
		t.Errorf("without a record: got %+v, want the same plan", got)
	}

	record := `{"revision": 9, "nodes": [{"name": "db-0", "address": "127.0.0.1:1", "member": true},
		{"name": "db-2", "address": "127.0.0.1:3", "member": true}, {"name": "db-3", "address": "127.0.0.1:0", "member": true},
		{"name": "far", "address": "far.example:7400", "member": true}, {"name": "new", "address": "127.0.0.1:0"}]}`
	if err := os.WriteFile(filepath.Join(p.Dir, nodesFile), []byte(record), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"db-0", "db-1", "db-3", "far", "new"} {
		if err := os.Mkdir(DataDir(p, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}

	got := resume(p)
	if want := []string{"db-0", "db-2", "db-3"}; !slices.Equal(got.Names, want) || got.Nodes != 3 || len(got.Lists) != 4 {
		t.Errorf("got %+v, want the nodes %v", got, want)
	}
	if !hasLeft(p, "db-1") || hasLeft(p, "db-2") || hasLeft(p, GatewayName) {
		t.Error("want only db-1 to have left")
	}
}
