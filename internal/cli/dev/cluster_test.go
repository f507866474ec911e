package dev

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"tandem/gateway/gatewaytest/fake"
	"tandem/wire/textapi"
)

func TestANewClusterIsReadyOnceItsVersionIsActive(t *testing.T) {
	node := fake.StartTextPort(t, "db-0")
	plan := Plan{Addrs: []string{node.Listener.Addr().String()}}
	ended, cancel := context.WithCancel(t.Context())
	cancel() // so any wait shows as ErrInterrupted

	for pending, want := range map[bool]error{true: ErrInterrupted, false: nil} {
		fake.SetScript(fake.Script{"COPIES": textapi.Copies{VersionPending: pending}}, node)
		if err := awaitFounding(ended, plan); !errors.Is(err, want) {
			t.Errorf("pending: %t: got %v, want %v", pending, err, want)
		}
	}
}

func TestOnlyRunningAggregatorsKeepTheirSnapshots(t *testing.T) {
	p := Plan{Dir: t.TempDir(), Aggregators: Aggregators{Names: []string{"aggregator-0"}}}
	stays := map[string]bool{"aggregator-0/users.snapshot": true, "aggregator-1/users.snapshot": false,
		"aggregator-1/notes.txt": true}
	files := fstest.MapFS{}
	for name := range stays {
		files[name] = &fstest.MapFile{}
	}
	if err := errors.Join(os.CopyFS(p.Dir, files), removeUnusedSnapshots(p)); err != nil {
		t.Fatal(err)
	}

	for name, want := range stays {
		if _, err := os.Stat(filepath.Join(p.Dir, name)); (err == nil) != want {
			t.Errorf("%s: got %v, want it to stay: %t", name, err, want)
		}
	}
}
