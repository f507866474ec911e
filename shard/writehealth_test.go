package shard

import "testing"

// watchWrites checks a disk every DiskLookEvery, and returns its states as one character per 10 ms: healthy (.),
// stalled (s) or slow (S). writes has the start and end of each write, in ms. A neighbour's disk is faster from
// outrunFrom to outrunTo.
func watchWrites(writes [][2]int64, outrunFrom, outrunTo int64) string {
	const start = 1000 * ms
	health, outrunAt, states := DiskHealth{SlowAfter: 70 * ms, LookedAt: start}, int64(0), ""

	for at := int64(0); at < 300; at += DiskLookEvery / ms {
		write := int64(0)
		for _, w := range writes {
			if w[0] <= at && at < w[1] {
				write = start + w[0]*ms
			}
		}
		if outrunFrom <= at && at < outrunTo {
			outrunAt = start + at*ms
		}

		health = JudgeWrites(health, write, outrunAt, start+at*ms)
		if at%10 == 5 {
			states += map[DiskState]string{DiskHealthy: ".", DiskStalled: "s", DiskSlow: "S"}[health.State]
		}
	}

	return states
}

func TestDiskIsSlowOnlyIfNeighbourIsFaster(t *testing.T) {
	for name, c := range map[string]struct {
		writes   [][2]int64
		from, to int64
		want     string
	}{
		"all disks stall":             {[][2]int64{{0, 250}}, 0, 0, "..sssssssssssssssssssssss....."},
		"only this one does":          {[][2]int64{{0, 250}}, 60, 300, "..sssssSSSSSSSSSSSSSSSSSS....."},
		"its write is in time":        {[][2]int64{{0, 70}}, 60, 300, "..sssss......................."},
		"the stall reaches the other": {[][2]int64{{0, 250}}, 60, 80, "..sssssSSSSSsssssssssssss....."},
		"the next write is fast":      {[][2]int64{{0, 100}, {100, 105}, {105, 115}}, 60, 300, "..sssssSSS...................."},
		"the next write is slow, too": {[][2]int64{{0, 100}, {100, 200}}, 60, 300, "..sssssSSSSSSSSSSSSS.........."},
	} {
		if got := watchWrites(c.writes, c.from, c.to); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}
