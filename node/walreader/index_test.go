package walreader

import (
	"testing"

	"tandem/node/bus"
)

// The search for an entry starts shortly before its batch, however rarely its shard is written.
func TestIndexPointsJustBeforeEachEntry(t *testing.T) {
	const batches = 20000
	for _, every := range []uint64{1, 7, 100, 5000} {
		points := make([][]IndexPoint, 1)
		for lsn := uint64(1); lsn*every <= batches; lsn++ {
			points = AddPoints(points, bus.IndexUpdate{Sequence: lsn * every, Positions: []bus.StoredPosition{{LSN: lsn}}})
		}
		for lsn := uint64(1); lsn*every <= batches; lsn++ {
			if from := sequenceBefore(points[0], lsn); from >= lsn*every || lsn*every-from > indexStepBatches {
				t.Fatalf("LSN %d is in batch %d, but the search starts at %d", lsn, lsn*every, from)
			}
		}
		if len(points[0]) > batches/IndexStep+2 {
			t.Errorf("with a write every %d batches: got %d index points, want about one per IndexStep batches at most", every, len(points[0]))
		}
	}
}

func TestIndexFollowsAnLSNThatGoesBack(t *testing.T) {
	points := make([][]IndexPoint, 1)
	for i, lsn := range []uint64{100, 200, 50, 150} {
		points = AddPoints(points, bus.IndexUpdate{Sequence: uint64(i+1) * 1000, Positions: []bus.StoredPosition{{LSN: lsn}}})
	}
	if first, second := sequenceBefore(points[0], 50), sequenceBefore(points[0], 100); first != 2999 || second != 3999 {
		t.Errorf("the searches for batches 3000 and 4000 start at %d and %d, want 2999 and 3999", first, second)
	}
}

func TestTheIndexForgetsAShardThatIsWiped(t *testing.T) {
	points := AddPoints(make([][]IndexPoint, 1), bus.IndexUpdate{Sequence: 1000, Positions: []bus.StoredPosition{{LSN: 100}}})
	points = AddPoints(points, bus.IndexUpdate{Sequence: 2000, Positions: []bus.StoredPosition{{LSN: 200, Wiped: true}}})
	if from := sequenceBefore(points[0], 100); from != 1999 {
		t.Errorf("after a wipe in batch 2000, the search starts at %d, want 1999", from)
	}
}

func TestTheIndexIsBounded(t *testing.T) {
	const batches = 3 * maxIndexPoints
	points := make([][]IndexPoint, 1)
	for n := uint64(1); n <= batches; n++ {
		points = AddPoints(points, bus.IndexUpdate{Sequence: n, Positions: []bus.StoredPosition{{LSN: n * IndexStep}}})
	}
	oldest, newest := sequenceBefore(points[0], 2*IndexStep), sequenceBefore(points[0], batches*IndexStep)
	if len(points[0]) > maxIndexPoints+1 || oldest != 0 || newest != batches-1 {
		t.Errorf("%d points; the search starts at %d for an old entry, and at %d for the newest", len(points[0]), oldest, newest)
	}
}
