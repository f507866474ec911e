package space

import (
	"testing"

	"tandem/shard/internal/base"
)

const oneSecond = int64(1e9)

// reclaimActions checks a shard once a second and returns the seconds at which each action was taken. A compaction
// removes all tombstones.
func reclaimActions(seconds int, users uint64, deletesIn func(second int) uint64) map[ReclaimAction][]int {
	taken := map[ReclaimAction][]int{}
	r, g := Reclaiming{}, Garbage{Users: users}

	for second := 1; second <= seconds; second++ {
		g.Deletes += deletesIn(second)

		var action ReclaimAction
		r, action = NextReclaim(r, g, 24, int64(second)*oneSecond)
		taken[action] = append(taken[action], second)
		if action == CompactShard {
			g.Deletes = 0
		}
	}

	return taken
}

func TestAMassDeleteIsCompactedOnceWhenItEnds(t *testing.T) {
	taken := reclaimActions(100, 5, func(second int) uint64 {
		if second <= 10 {
			return 2500
		}
		return 0
	})

	if at := taken[CompactShard]; len(at) != 1 || at[0] != 11 || len(taken[SampleShard]) > 0 {
		t.Errorf("compacted at seconds %v, sampled at %v; want one compaction at 11 and no sample", at, taken[SampleShard])
	}
}

func TestEndlessDeletesAreCompactedRegularly(t *testing.T) {
	at := reclaimActions(70, 1000, func(int) uint64 { return 1000 })[CompactShard]

	if len(at) != 3 || at[0] != 21 || at[1] != 42 {
		t.Errorf("compacted at seconds %v, want three times, first at 21 and 42", at)
	}
}

func TestAHugeShardIsNotCompactedForAFewDeletes(t *testing.T) {
	taken := reclaimActions(1000, 10_000_000, func(second int) uint64 { return uint64(second%2) * 1000 })

	if at := taken[CompactShard]; len(at) > 0 {
		t.Errorf("compacted at seconds %v, want never", at)
	}
	if n := len(taken[SampleShard]); n == 0 || n > 50 {
		t.Errorf("got %d samples in 1000 s, want 1 to 50", n)
	}
}

func TestUnchangedGarbageIsSampledOnce(t *testing.T) {
	taken := reclaimActions(200, 100_000, func(second int) uint64 {
		if second == 1 {
			return 100
		}
		return 0
	})

	if len(taken[SampleShard]) != 1 || len(taken[CompactShard]) > 0 {
		t.Errorf("sampled at seconds %v, compacted at %v; want one sample and no compaction", taken[SampleShard], taken[CompactShard])
	}
}

func TestNextReclaimByCounts(t *testing.T) {
	for name, c := range map[string]struct {
		garbage Garbage
		shards  int
		want    ReclaimAction
	}{
		"no deletes":             {Garbage{Users: 10, Bytes: 1 << 30}, 24, KeepGarbage},
		"a handful":              {Garbage{Deletes: 15}, 24, KeepGarbage},
		"below the floor":        {Garbage{Deletes: 499}, 24, SampleShard},
		"at the floor":           {Garbage{Deletes: 500}, 24, CompactShard},
		"many shards share it":   {Garbage{Deletes: 15}, base.MaxShards, CompactShard},
		"a quarter of the users": {Garbage{Users: 4000, Deletes: 1000}, 24, CompactShard},
		"less than a quarter":    {Garbage{Users: 4001, Deletes: 1000}, 24, SampleShard},
		"refilled":               {Garbage{Users: 1 << 20, Refilled: true}, 24, CompactShard},
	} {
		if _, got := NextReclaim(Reclaiming{Deletes: c.garbage.Deletes}, c.garbage, c.shards, oneSecond); got != c.want {
			t.Errorf("%s: got action %d, want %d", name, got, c.want)
		}
	}
}

func TestReclaimSampled(t *testing.T) {
	small := Sample{Users: 1000, Bytes: 100_000}
	hollow := Sample{Users: 1000, Bytes: 100_000, Hollow: []byte{7, 8, 9}}

	for name, c := range map[string]struct {
		garbage Garbage
		sample  Sample
		want    BucketRange
		due     bool
	}{
		"scattered small users":     {Garbage{Users: 1e6, Deletes: 1e5, Bytes: 112e6}, small, BucketRange{}, false},
		"a few large users":         {Garbage{Users: 1e5, Deletes: 1000, Bytes: 26e6}, small, AllBuckets(), true},
		"all users overwritten":     {Garbage{Users: 1e5, Overwrites: 1e5, Bytes: 20e6}, small, AllBuckets(), true},
		"a tenth overwritten":       {Garbage{Users: 1e5, Overwrites: 1e4, Bytes: 11e6}, small, BucketRange{}, false},
		"no users left":             {Garbage{Deletes: 100, Bytes: 1e6}, Sample{}, AllBuckets(), true},
		"little garbage in total":   {Garbage{Users: 10, Deletes: 100, Bytes: 1e5}, small, BucketRange{}, false},
		"large live users missed":   {Garbage{Users: 1e6, Deletes: 100, Bytes: 1e9}, small, BucketRange{}, false},
		"nearly all of them missed": {Garbage{Users: 1e5, Deletes: 610, Bytes: 120e6}, small, BucketRange{}, false},
		"adjacent users":            {Garbage{Users: 1e6, Deletes: 12e3, Bytes: 102e6}, hollow, BucketRange{7, 9}, true},
		"short gaps, huge shard":    {Garbage{Users: 1e7, Deletes: 1000, Bytes: 1e9}, hollow, BucketRange{}, false},
	} {
		if got, due := ReclaimSampled(c.garbage, c.sample, 24); got != c.want || due != c.due {
			t.Errorf("%s: got buckets %v, due %v; want %v, %v", name, got, due, c.want, c.due)
		}
	}
}

func TestCompactionRoomShrinksWithTheLiveShare(t *testing.T) {
	if got := CompactionRoom(Garbage{Users: 1000, Deletes: 10}, 1e9); got != 1e9 {
		t.Errorf("a shard of live users needs %d bytes, want 1e9", got)
	}
	if got := CompactionRoom(Garbage{Users: 1000, Deletes: 1e6}, 1e9); got < 1e6 || got > 3e6 {
		t.Errorf("a shard of deleted users needs %d bytes, want 1e6 to 3e6", got)
	}
}

// For 100 s, a flush changes the files every 10 s. Then the updates only trickle.
func TestOverwritesAreSampledOnlyOnceTheFilesSettle(t *testing.T) {
	var o Overwriting
	var r Reclaiming
	var sampled []int64

	for second := int64(1); second <= 300; second++ {
		g := Garbage{Users: 1000, Bytes: uint64(1+min(second, 100)/10) << 20}
		lsn := g.Users + uint64(500*min(second, 100)+second/30)
		o, g.Overwrites = SettledOverwrites(o, Superseded(lsn, g.Users), g.Bytes, second*oneSecond)

		var action ReclaimAction
		if r, action = NextReclaim(r, g, 24, second*oneSecond); action != KeepGarbage {
			sampled = append(sampled, second)
		}
	}

	if len(sampled) != 1 || sampled[0] != 120 {
		t.Errorf("acted at seconds %v, want only at 120", sampled)
	}
}

func TestPurgeDue(t *testing.T) {
	const hour = int64(3600e9)

	for name, c := range map[string]struct {
		schedule PurgeSchedule
		want     bool
	}{
		"no limit":               {PurgeSchedule{SinceLast: 1000 * hour, InSync: true}, false},
		"early":                  {PurgeSchedule{Within: 24 * hour, SinceLast: 18*hour - 1, InSync: true}, false},
		"due":                    {PurgeSchedule{Within: 24 * hour, SinceLast: 18 * hour, InSync: true}, true},
		"waits for a backup":     {PurgeSchedule{Within: 24 * hour, SinceLast: 21*hour - 1}, false},
		"but not for ever":       {PurgeSchedule{Within: 24 * hour, SinceLast: 21 * hour}, true},
		"the clock was set back": {PurgeSchedule{Within: 24 * hour, SinceLast: -1}, true},
		"has just failed":        {PurgeSchedule{Within: 24 * hour, SinceLast: 30 * hour, Failed: true}, false},
		"is retried":             {PurgeSchedule{Within: 24 * hour, SinceLast: 30 * hour, Failed: true, SinceFailed: hour}, true},
	} {
		if got := PurgeDue(c.schedule); got != c.want {
			t.Errorf("%s: got due %v, want %v", name, got, c.want)
		}
	}
}
