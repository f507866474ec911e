package shard

import "testing"

func TestMarksSpeakOfOneCopy(t *testing.T) {
	m := Mark{Store: MemberID(1, [16]byte{1}), Copy: 5, Reason: "block 7"}
	for _, c := range []struct {
		self uint64
		at   uint32
		want bool
	}{{m.Store, 5, true}, {MemberOf(m.Store, 3), 5, true}, {m.Store, 6, false}, {MemberID(1, [16]byte{2}), 5, false}} {
		if got := MarkHolds(m, c.self, c.at); got != c.want {
			t.Errorf("store %x, copy %d: got %v, want %v", c.self, c.at, got, c.want)
		}
	}
}

func TestNextOpen(t *testing.T) {
	for failed, want := range []struct{ lenient, ok bool }{{false, true}, {true, true}, {true, false}} {
		lenient, ok := NextOpen(failed)
		if ok != want.ok {
			t.Errorf("after %d failures: got ok %t, want %t", failed, ok, want.ok)
		}
		if ok && lenient != want.lenient {
			t.Errorf("after %d failures: got lenient %t, want %t", failed, lenient, want.lenient)
		}
	}
}
