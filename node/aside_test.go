package main

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"tandem/node/store"
)

// A start does not open the rest of a store whose move was interrupted: it completes the move.
func TestAStartFinishesSettingAStoreAside(t *testing.T) {
	dir := t.TempDir()
	err := errors.Join(os.Mkdir(filepath.Join(dir, store.UnfinishedAside), 0o700),
		os.WriteFile(filepath.Join(dir, "000004.sst"), nil, 0o600))
	if err != nil {
		t.Fatal(err)
	}

	w := &wiring{node: node{Config: config{Data: dir}, Log: slog.New(slog.DiscardHandler)}}
	s := setStoreAside(refuseVoid(readFolder(starting{wiring: w})))
	if _, err = os.Stat(filepath.Join(s.aside, "000004.sst")); err != nil {
		t.Errorf("the rest of the store was not set aside: %v, %v", err, s.err)
	}
}
