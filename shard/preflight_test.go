package shard

import (
	"strings"
	"testing"
)

func TestAReceiverNeedsRoomForItsReplicasItsWALAndAReserve(t *testing.T) {
	transfers := []Transfer{{Shard: 0, To: "a", Bytes: 600, Raw: 6000, Sized: true},
		{Shard: 1, To: "a", Bytes: 400, Raw: 4000, Sized: true}}
	const needs = 1200 + 10_000 + 40<<20

	for free, objections := range map[uint64]int{0: 1, needs - 1: 1, needs: 0} {
		p := AssessTransfers(transfers, []Receiver{{"a", free, true}, {"full but idle", 0, true}})
		if len(p.Objections) != objections || p.Bytes != 1000 || len(p.Intakes) != 1 || p.Notes != nil {
			t.Errorf("%d bytes free: %+v", free, p)
		}
	}
}

func TestWhatIsUnknownIsNotedButAllowed(t *testing.T) {
	p := AssessTransfers([]Transfer{{Shard: 7, To: "a"}}, []Receiver{{Name: "a"}})
	if p.Objections != nil || len(p.Notes) != 2 {
		t.Errorf("got %+v", p)
	}
}

func TestADisputedShardIsObjectedToOnce(t *testing.T) {
	p := AssessTransfers([]Transfer{{Shard: 7, To: "a", Differs: "x"}, {Shard: 7, To: "b", Differs: "x"}}, nil)
	if len(p.Objections) != 1 || !strings.HasPrefix(p.Objections[0], "shard 7 ") {
		t.Errorf("got %+v", p)
	}
}

func TestWrongOccupant(t *testing.T) {
	expected := Occupant{"a", "c", "1", 24}

	for found, wrong := range map[Occupant]bool{expected: false, {"a", "c", "", 0}: false, {}: true,
		{"b", "c", "1", 24}: true, {"a", "d", "1", 24}: true, {"a", "c", "2", 24}: true, {"a", "c", "1", 6}: true} {
		if reason := WrongOccupant(found, expected); (reason != "") != wrong {
			t.Errorf("%+v: %q", found, reason)
		}
	}
}

func TestAMoveThatStartsOverMakesNoHeadway(t *testing.T) {
	var h Headway

	for i, step := range []struct {
		operation string
		left      float64
		at        int64
	}{{"add", 3, 0}, {"add", 2.5, 1}, {"add", 3, 1}, {"add", 2.5, 1}, {"add", 2.4, 4}, {"undo", 9, 5}} {
		h = NoteHeadway(h, Headway{step.operation, step.left, int64(i)})
		if h.At != step.at {
			t.Errorf("step %d: last progress at %d, want %d", i, h.At, step.at)
		}
	}
}
