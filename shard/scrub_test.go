package shard

import "testing"

func TestNextScrub(t *testing.T) {
	const now, day, none = 1000 * 86400e3, 86400e3, -1

	for name, c := range map[string]struct {
		candidates []ScrubCandidate
		every      int64
		want       int
	}{
		"never compared":  {[]ScrubCandidate{{Shard: 1, Compared: now - 1}, {Shard: 2}}, day, 2},
		"the oldest":      {[]ScrubCandidate{{Shard: 1, Compared: now - day}, {Shard: 2, Compared: now - 2*day}}, day, 2},
		"all are recent":  {[]ScrubCandidate{{Shard: 1, Compared: now - day + 1}}, day, none},
		"switched off":    {[]ScrubCandidate{{Shard: 1}}, 0, none},
		"has just failed": {[]ScrubCandidate{{Shard: 1, Tried: now - 1}}, day, none},
		"a failing shard starves no other": {
			[]ScrubCandidate{{Shard: 1, Tried: now - scrubRetry}, {Shard: 2, Compared: now - day}}, day, 2},
		"the clock was set back": {[]ScrubCandidate{{Shard: 1, Compared: now + 9*day}}, day, 1},
		"refilled after a dispute": {
			[]ScrubCandidate{{Shard: 1}, {Shard: 2, Compared: now, Disputed: true, NewView: true}}, 0, 2},
		"a standing dispute": {[]ScrubCandidate{{Shard: 1, Compared: now, Tried: now - day, Disputed: true}}, day, none},
	} {
		got, due := NextScrub(c.candidates, now, c.every)
		if !due {
			got = none
		}
		if got != c.want {
			t.Errorf("%s: got shard %d, want %d", name, got, c.want)
		}
	}
}

func TestAnUrgentRepairKeepsItsTurn(t *testing.T) {
	all := Repairs{}
	for _, r := range []Repair{{Shard: 0, Stream: 1}, {Shard: 6, Stream: 1, Urgent: true}, {Shard: 3, Stream: 1, Urgent: true}} {
		all = AddRepair(all, r)
	}

	for range 3 {
		rest, next, due := NextRepair(all, false)
		if _, _, another := NextRepair(rest, true); !due || next.Shard != 3 || another {
			t.Fatalf("got next repair %+v (due: %v, a second one due: %v), want only shard 3", next, due, another)
		}
		all = AddRepair(rest, next)
	}
}

func TestTheDigestCoversAttributesAndTimes(t *testing.T) {
	seen := map[Digest]Record{}
	for _, r := range []Record{{}, {Created: 1}, {Created: 2}, {Updated: 1}, {Created: 1, Updated: 1},
		{Attributes: `{"a":1}`}, {Attributes: `{"a":2}`}, {Attributes: `{"a":1}`, Updated: 1}, {Email: `{"a":1}`}} {
		digest := DigestOf([]Record{r})
		if other, same := seen[digest]; same {
			t.Errorf("%+v and %+v have the same digest", r, other)
		}
		seen[digest] = r
	}
}

// Nodes of different builds compare this checksum (protocol version 4), so it must not change.
func TestTheDigestIsStable(t *testing.T) {
	a := Record{ID: "a", Name: "Ada", Email: "ada@example.org", Group: -7, Epoch: 1, LSN: 42}
	b := Record{ID: "b", Epoch: 2, LSN: 43}
	want := Digest{2, 0x353f515ad3694f10}

	if got := DigestOf([]Record{a, b}); got != want || AddDigests(DigestOf([]Record{b}), DigestOf([]Record{a})) != want {
		t.Errorf("got digest %#x, want %#x in any order", got, want)
	}
}
