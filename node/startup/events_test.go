package startup

import (
	"testing"
	"time"

	"tandem/node/config"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard/space"
)

// Start-up keeps an event log only if retention is on and the log includes the latest write. Otherwise the log would
// get a hole.
func TestStartDiscardsEventsThatWouldNotBeContinued(t *testing.T) {
	for _, c := range []struct {
		name       string
		retention  int64
		withEvents int // how many of the four writes were stored with retention
		want       int
	}{
		{"on", space.Forever, 4, 4},
		{"switched off", 0, 4, 0},
		{"on again after writes without it", space.Forever, 3, 0},
	} {
		wiring := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
		wiring.Retention.For = c.retention
		target := nodetest.EmptyCopy(wiring.DB, 0)
		target.Values = &store.Encoder{}

		entries := nodetest.Log(0, 1, 4, 1)
		part := store.WithEvents(store.EntriesPart(target, entries, true, 1), target, entries[:c.withEvents])
		log := nodetest.Store(t, wiring, nodetest.BeginWAL(t, wiring), part)

		replicas, _, err := LoadReplicas(wiring, []int{0}, log)
		if err != nil || replicas[0].Last != 4 || store.Total(replicas[0].Counts) != 4 {
			t.Fatalf("%s: got %v, want the replica with its four users", c.name, err)
		}

		scan := store.OpenScan(wiring.DB, 0)
		events, err := store.ReadEvents(scan, 0, 4, 10, 1<<20)
		store.CloseScan(scan)
		if len(events) != c.want || err != nil {
			t.Errorf("%s: got %d events, %v; want %d", c.name, len(events), err, c.want)
		}
	}
}

func TestOmittedRetentionFlagsKeepTheirLastValues(t *testing.T) {
	opened := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)

	for i, start := range []struct {
		time    string
		limitMB *uint64
		want    space.Retention
		refused bool
	}{
		{},
		{limitMB: new(uint64(1)), refused: true},
		{time: "1m", want: space.Retention{For: int64(time.Minute)}},
		{want: space.Retention{For: int64(time.Minute)}},
		{limitMB: new(uint64(2)), want: space.Retention{For: int64(time.Minute), MaxBytes: 2 << 20}},
		{time: "forever", want: space.Retention{For: space.Forever, MaxBytes: 2 << 20}},
		{limitMB: new(uint64(0)), want: space.Retention{For: space.Forever}},
		{time: "0"},
		{},
	} {
		wiring := *opened
		wiring.Config.EventRetention, wiring.Config.EventRetentionMB = start.time, start.limitMB
		wiring.Retention = config.Retention(wiring.Config)

		if err := checkSizeLimit(&wiring); (err != nil) != start.refused {
			t.Fatalf("start %d: got %v, want refused = %v", i, err, start.refused)
		}
		if start.refused {
			continue
		}
		if err := resolveRetention(&wiring, false); err != nil || wiring.Retention != start.want {
			t.Errorf("start %d: got %+v, %v; want %+v", i, wiring.Retention, err, start.want)
		}
	}
}
