package shard

import (
	"slices"
	"testing"
)

// Only one chunk is in flight to a neighbour at a time. However a repair ends, the next one gets its turn.
func TestRepairsTakeTurns(t *testing.T) {
	log := func(s int, stream uint64) Repair { return Repair{Shard: s, Stream: stream} }
	whole := func(s int, stream uint64) Repair { return Repair{Shard: s, Stream: stream, Whole: true} }
	all := Repairs{}
	turn := func(rested bool, want Repair) {
		t.Helper()
		rest, next, due := NextRepair(all, rested)
		if next != want || due != (want != Repair{}) {
			t.Errorf("got next repair %+v, due %v; want %+v; queue %+v", next, due, want, all)
		}
		all = rest
	}
	turn(true, Repair{})
	for _, r := range []Repair{whole(0, 1), whole(1, 1), log(2, 1)} {
		all = AddRepair(all, r)
	}
	turn(false, Repair{})
	turn(true, log(2, 1)) // a repair from the WAL finishes sooner
	turn(true, Repair{})  // a chunk is in flight
	all = EndRepair(all, 2)
	turn(true, whole(0, 1))
	all = AddRepair(all, Repair{Shard: 3, Stream: 1, AtOnce: true})
	turn(false, Repair{Shard: 3, Stream: 1, AtOnce: true}) // new writes wait for it, so it skips the pause
	turn(true, Repair{})
	all = AddRepair(all, whole(0, 1)) // its chunk is stored, and it continues before another shard begins
	turn(true, whole(0, 1))
	all = AddRepair(all, whole(4, 2)) // a new stream cancels the chunk in flight on the old one
	turn(true, whole(1, 1))
	all = EndRepair(EndRepair(all, 1), 4)
	if turn(true, Repair{}); !slices.Equal(all.Waiting, nil) {
		t.Errorf("got queue %+v, want it empty", all)
	}
}

// Chunks shrink on a slow or shared link, so that other traffic does not wait long. On a fast link they grow to the
// whole window.
func TestChunkSizeAdaptsToTheLink(t *testing.T) {
	for _, link := range []struct{ rate, least, most int }{ // bytes/s, and the expected range of chunk sizes
		{1 << 30, RepairWindow, RepairWindow},
		{8 << 20, 32 << 10, 128 << 10},
		{1 << 20, PieceLeast, 16 << 10},
		{1 << 16, PieceLeast, PieceLeast},
	} {
		size := PieceLeast
		for n := range 100 {
			queued := int64(size) * 1e9 / int64(link.rate)
			size = NextPiece(size, size, queued)
			if n > 10 && (size < link.least || size > link.most) {
				t.Fatalf("%d bytes/s: chunk %d has a limit of %d bytes, want %d to %d", link.rate, n, size, link.least,
					link.most)
			}
		}
	}
	if size := NextPiece(PieceLeast, 0, 0); size != PieceLeast {
		t.Errorf("after an empty chunk: got a limit of %d bytes, want PieceLeast", size)
	}
}
