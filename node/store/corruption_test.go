package store

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tandem/shard"
	"tandem/shard/walcheck"
)

// If the file of marks is corrupt, it may have listed any shard, so all are marked.
func TestCorruptMarksFileMarksAllShards(t *testing.T) {
	dir, mark := t.TempDir(), shard.Mark{Store: 9, Copy: 2, Reason: "a test", Accepting: true}
	if err := WriteMarks(dir, map[int]shard.Mark{3: mark, walcheck.RaftShard: mark}); err != nil {
		t.Fatal(err)
	}
	whole, err := ReadMarks(dir)
	if err != nil || len(whole) != 2 || whole[3] != mark || whole[walcheck.RaftShard] != mark {
		t.Fatalf("got marks %v, error %v; want the two that were written", whole, err)
	}
	text, err := os.ReadFile(filepath.Join(dir, MarksName))
	if err != nil {
		t.Fatal(err)
	}
	bad := map[string]string{"empty": "", "garbage": "garbage", "a list": "[1,2]", "null": "null", "no marks": "{}",
		"another copy":  strings.Replace(string(text), `"copy":2`, `"copy":3`, 1),
		"another shard": strings.Replace(string(text), `"3":`, `"4":`, 1), "half of it": string(text[:len(text)/2])}
	for name, text := range bad {
		if err := os.WriteFile(filepath.Join(dir, MarksName), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if marks, err := ReadMarks(dir); err != nil || len(marks) != walcheck.RaftShard+1 || marks[3].Accepting ||
			!strings.Contains(marks[0].Reason, MarksName) {
			t.Errorf("%s: got %d marks, error %v; want all shards marked", name, len(marks), err)
		}
	}
}

// A mark normally applies to one particular replica. The mark of an interrupted accept-loss applies to whichever
// replica of the shard exists.
func TestReconcileMarksKeepsUnfinishedAcceptLoss(t *testing.T) {
	copies := []uint32{5, 6, 7, 0}
	marks := map[int]shard.Mark{0: {Store: 1 << 16, Copy: 5, Reason: "r"}, 1: {Store: 1 << 16, Copy: 4, Reason: "r"},
		2: {Store: 1 << 16, Copy: 4, Reason: "r", Accepting: true}, 3: {Reason: "no such shard here"},
		walcheck.RaftShard: {Reason: "r"}}
	bad := map[int]string{0: "a file", 2: "a file of the new copy"}
	got := ReconcileMarks(marks, bad, 1<<16, copies)
	if len(got) != 3 || got[0] != (shard.Mark{Store: 1 << 16, Copy: 5, Reason: "a file"}) || got[2].Copy != 7 ||
		!got[2].Accepting || got[walcheck.RaftShard].Store != 1<<16 {
		t.Errorf("got marks %v, want those of shard 0, shard 2 (on its new replica) and Raft", got)
	}
}

// Marks made before the store was open apply to its current replicas. Marks of another store or of a dropped replica
// are discarded.
func TestReconcileMarks(t *testing.T) {
	member := shard.MemberID(0, [16]byte{7})
	other := shard.MemberID(0, [16]byte{8})
	marks := map[int]shard.Mark{0: {Reason: "the log"}, 1: {Store: member, Copy: 9, Reason: "block"},
		2: {Store: member, Copy: 4, Reason: "an older copy"},
		3: {Store: other, Copy: 6, Reason: "another store"}, walcheck.RaftShard: {Reason: "the log"}}
	got := ReconcileMarks(marks, map[int]string{4: "a file"}, member, []uint32{3, 9, 5, 6, 8})
	want := map[int]shard.Mark{0: {Store: member, Copy: 3, Reason: "the log"}, 1: marks[1],
		4: {Store: member, Copy: 8, Reason: "a file"}, walcheck.RaftShard: {Store: member, Reason: "the log"}}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
