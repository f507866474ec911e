package walcheck

import (
	"fmt"
	"slices"
	"testing"
)

// logged returns one WAL batch for each of the given shards, as a single process would write them.
func logged(held []int, shards ...int) []Piece {
	pieces, totals := []Piece{}, make([]uint64, RaftShard+1)
	for i, s := range shards {
		pieces = append(pieces, Piece{Kind: WholeBatch, Head: CountParts(7, uint64(i+1), []int{s}, held, totals)})
	}
	return pieces
}

func TestJudgeLog(t *testing.T) {
	held := []int{0, 3, 5}
	all := []int{0, 3, 5, RaftShard}
	bad, begun := Piece{Kind: BadPlace}, Piece{Kind: BegunBatch}
	log := func(shards ...int) []Piece { return logged(held, shards...) }
	with := func(pieces []Piece, at int, in ...Piece) []Piece {
		return slices.Concat(pieces[:at], in, pieces[at+1:])
	}
	damaged := func(missing ...int) Verdict { return Verdict{End: DamagedEnd, Missing: missing} }
	six := log(0, 3, 0, 5, RaftShard, 0)
	passed := slices.Clone(six)
	passed[3].Kind = PassedBatch
	cases := []struct {
		name   string
		pieces []Piece
		known  Known
		want   Verdict
	}{
		{"nothing", nil, Known{}, Verdict{}},
		{"intact", six, Known{Synced: BatchHead{Start: 7, Number: 6}}, Verdict{}},
		{"the first batches are pruned", six[3:], Known{}, Verdict{}},
		{"torn", with(six, 5, bad), Known{}, Verdict{End: TornEnd, Doubtful: true}},
		{"torn after its beginning", with(six, 5, begun, bad), Known{}, Verdict{End: TornEnd, Doubtful: true}},
		{"cut off by the end of its process", with(six, 5, begun, Piece{Kind: CutPlace}), Known{SameBoot: true},
			Verdict{End: TornEnd}},
		{"garbled, though only the process ended", with(six, 5, bad), Known{SameBoot: true}, damaged(all...)},
		{"bad in the middle", with(six, 2, bad), Known{}, damaged(0)},
		{"bad in the middle, Raft's", with(six, 4, begun, bad), Known{}, damaged(RaftShard)},
		{"missing in the middle", slices.Delete(slices.Clone(six), 1, 3), Known{}, damaged(0, 3)},
		{"skipped after corrupt bytes", with(passed, 2, bad), Known{}, damaged(0, 5)},
		{"another batch begins after corrupt bytes", slices.Concat(six[:3], []Piece{bad, begun, bad}), Known{},
			damaged(all...)},
		{"bad at the beginning", with(six, 0, bad), Known{}, damaged(all...)},
		{"shorter than is known to be synced", six[:4], Known{Synced: BatchHead{Start: 7, Number: 5}},
			damaged(all...)},
		{"gone, though it is known to be synced", nil, Known{Synced: BatchHead{Start: 7, Number: 1}},
			damaged(all...)},
		{"intact, but of another database", six, Known{Broken: true}, damaged(all...)},
		{"known to be synced by an older start", six, Known{Synced: BatchHead{Start: 6, Number: 99}}, Verdict{}},
	}
	for _, c := range cases {
		if got := Judge(c.pieces, held, c.known); fmt.Sprint(got) != fmt.Sprint(c.want) {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

// At start-up, a process flushes the whole WAL before it writes, so the batches of earlier processes do not matter.
func TestBatchesOfEarlierStartsAreIgnored(t *testing.T) {
	held := []int{0, 3}
	first := logged(held, 0, 3, 0)
	first[1] = Piece{Kind: BadPlace}
	later := []Piece{{Kind: WholeBatch, Head: CountParts(8, 1, []int{3}, held, make([]uint64, RaftShard+1))}}
	if v := Judge(slices.Concat(first, later), held, Known{}); v.End != CleanEnd {
		t.Errorf("got %+v, want CleanEnd", v)
	}
}

// A batch's header has room for the counts of only some shards. After a lost batch, a shard is suspect only if no later
// header has its count.
func TestManyShardsAreCountedInTurn(t *testing.T) {
	held, totals, pieces := []int{}, make([]uint64, RaftShard+1), []Piece{}
	for s := range 5 * CountedShards {
		held = append(held, s)
	}
	for i := range uint64(20) {
		pieces = append(pieces, Piece{Kind: WholeBatch, Head: CountParts(1, i+1, []int{int(i)}, held, totals)})
	}
	for at := 1; at < len(pieces)-1; at++ {
		v := Judge(slices.Concat(pieces[:at], []Piece{{Kind: BadPlace}}, pieces[at+1:]), held, Known{})
		behind := len(pieces) - 1 - at
		if !slices.Contains(v.Missing, at) {
			t.Errorf("batch %d is corrupt: got the lost shards %v, want its shard among them", at, v.Missing)
		}
		if allCounted := behind >= 6; allCounted && len(v.Missing) != 1 {
			t.Errorf("batch %d is corrupt and %d follow it: got the lost shards %v, want one", at, behind, v.Missing)
		}
	}
}
