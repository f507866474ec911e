package wal

import (
	"fmt"
	"slices"
	"testing"

	"tandem/shard/walcheck"
)

// The newest intact sync note is used, whatever happened to the other slot.
func TestSyncNoteSurvivesATornWrite(t *testing.T) {
	older := SyncNote{walcheck.BatchHead{Start: 3, Number: 70}, 12, 99}
	newer := SyncNote{walcheck.BatchHead{Start: 3, Number: 71}, 13, 99}
	file := appendSyncNote(appendSyncNote(nil, newer), older)
	if got := newestSyncNote(file); fmt.Sprint(got) != fmt.Sprint(newer) {
		t.Errorf("got %+v, want the newer note", got)
	}
	for at := range syncNoteSize {
		torn := slices.Clone(file)
		torn[at] ^= 1
		if got := newestSyncNote(torn); fmt.Sprint(got) != fmt.Sprint(older) {
			t.Errorf("byte %d of the newer note is corrupt: got %+v, want the older note", at, got)
		}
	}
	if got := newestSyncNote(file[:20]); got.Head.Number != 0 {
		t.Errorf("truncated file: got %+v, want no note", got)
	}
	if got := newestSyncNote(nil); got.Head.Number != 0 {
		t.Errorf("no file: got %+v, want no note", got)
	}
}
