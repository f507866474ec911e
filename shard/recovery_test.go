package shard

import (
	"fmt"
	"slices"
	"testing"
)

// logged returns one WAL batch for each of the given shards, as a single process would write them.
func logged(held []int, shards ...int) []LogPiece {
	pieces, totals := []LogPiece{}, make([]uint64, RaftShard+1)
	for i, s := range shards {
		pieces = append(pieces, LogPiece{Kind: WholeBatch, Head: CountParts(7, uint64(i+1), []int{s}, held, totals)})
	}
	return pieces
}

func TestJudgeLog(t *testing.T) {
	held := []int{0, 3, 5}
	all := []int{0, 3, 5, RaftShard}
	bad, begun := LogPiece{Kind: BadPlace}, LogPiece{Kind: BegunBatch}
	log := func(shards ...int) []LogPiece { return logged(held, shards...) }
	with := func(pieces []LogPiece, at int, in ...LogPiece) []LogPiece {
		return slices.Concat(pieces[:at], in, pieces[at+1:])
	}
	damaged := func(missing ...int) LogVerdict { return LogVerdict{End: DamagedEnd, Missing: missing} }
	six := log(0, 3, 0, 5, RaftShard, 0)
	passed := slices.Clone(six)
	passed[3].Kind = PassedBatch
	cases := []struct {
		name   string
		pieces []LogPiece
		known  LogKnown
		want   LogVerdict
	}{
		{"nothing", nil, LogKnown{}, LogVerdict{}},
		{"intact", six, LogKnown{Synced: BatchHead{Start: 7, Number: 6}}, LogVerdict{}},
		{"the first batches are pruned", six[3:], LogKnown{}, LogVerdict{}},
		{"torn", with(six, 5, bad), LogKnown{}, LogVerdict{End: TornEnd, Doubtful: true}},
		{"torn after its beginning", with(six, 5, begun, bad), LogKnown{}, LogVerdict{End: TornEnd, Doubtful: true}},
		{"cut off by the end of its process", with(six, 5, begun, LogPiece{Kind: CutPlace}), LogKnown{SameBoot: true},
			LogVerdict{End: TornEnd}},
		{"garbled, though only the process ended", with(six, 5, bad), LogKnown{SameBoot: true}, damaged(all...)},
		{"bad in the middle", with(six, 2, bad), LogKnown{}, damaged(0)},
		{"bad in the middle, Raft's", with(six, 4, begun, bad), LogKnown{}, damaged(RaftShard)},
		{"missing in the middle", slices.Delete(slices.Clone(six), 1, 3), LogKnown{}, damaged(0, 3)},
		{"skipped after corrupt bytes", with(passed, 2, bad), LogKnown{}, damaged(0, 5)},
		{"another batch begins after corrupt bytes", slices.Concat(six[:3], []LogPiece{bad, begun, bad}), LogKnown{},
			damaged(all...)},
		{"bad at the beginning", with(six, 0, bad), LogKnown{}, damaged(all...)},
		{"shorter than is known to be synced", six[:4], LogKnown{Synced: BatchHead{Start: 7, Number: 5}},
			damaged(all...)},
		{"gone, though it is known to be synced", nil, LogKnown{Synced: BatchHead{Start: 7, Number: 1}},
			damaged(all...)},
		{"intact, but of another database", six, LogKnown{Broken: true}, damaged(all...)},
		{"known to be synced by an older start", six, LogKnown{Synced: BatchHead{Start: 6, Number: 99}}, LogVerdict{}},
	}
	for _, c := range cases {
		if got := JudgeLog(c.pieces, held, c.known); fmt.Sprint(got) != fmt.Sprint(c.want) {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

// At start-up, a process flushes the whole WAL before it writes, so the batches of earlier processes do not matter.
func TestBatchesOfEarlierStartsAreIgnored(t *testing.T) {
	held := []int{0, 3}
	first := logged(held, 0, 3, 0)
	first[1] = LogPiece{Kind: BadPlace}
	later := []LogPiece{{Kind: WholeBatch, Head: CountParts(8, 1, []int{3}, held, make([]uint64, RaftShard+1))}}
	if v := JudgeLog(slices.Concat(first, later), held, LogKnown{}); v.End != CleanEnd {
		t.Errorf("got %+v, want CleanEnd", v)
	}
}

// A batch's header has room for the counts of only some shards. After a lost batch, a shard is suspect only if no later
// header has its count.
func TestManyShardsAreCountedInTurn(t *testing.T) {
	held, totals, pieces := []int{}, make([]uint64, RaftShard+1), []LogPiece{}
	for s := range 5 * CountedShards {
		held = append(held, s)
	}
	for i := range uint64(20) {
		pieces = append(pieces, LogPiece{Kind: WholeBatch, Head: CountParts(1, i+1, []int{int(i)}, held, totals)})
	}
	for at := 1; at < len(pieces)-1; at++ {
		v := JudgeLog(slices.Concat(pieces[:at], []LogPiece{{Kind: BadPlace}}, pieces[at+1:]), held, LogKnown{})
		behind := len(pieces) - 1 - at
		if !slices.Contains(v.Missing, at) {
			t.Errorf("batch %d is corrupt: got the lost shards %v, want its shard among them", at, v.Missing)
		}
		if allCounted := behind >= 6; allCounted && len(v.Missing) != 1 {
			t.Errorf("batch %d is corrupt and %d follow it: got the lost shards %v, want one", at, behind, v.Missing)
		}
	}
}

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
