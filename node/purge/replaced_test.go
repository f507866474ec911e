package purge

import (
	"errors"
	"sync"
	"testing"
	"time"

	"tandem/internal/slow"
	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/space"
)

// Jobs call the store without regard to drops. Whether the column family is missing, or replaced during the call, no
// call may crash, report corruption, or make RocksDB reject writes.
func TestJobsSurviveTheReplacementOfAFamily(t *testing.T) {
	t.Parallel()
	db := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0).DB
	jobs := []func() error{
		func() error { store.Compact(db, 0, space.AllBuckets()); return nil },
		func() error { store.CompactUsers(db, 0); return store.FlushShard(db, 0) },
		func() error {
			_, garbageErr := store.GarbageOf(db, 0, 1)
			_, _, sampleErr := store.SampleShard(db, 0)
			_, timeErr := store.SnapshotTime(db, 0)
			_, eraseErr := store.EraseWindow(db, 0, 1)
			_, expiredErr := store.FindExpired(db, 0, shard.Expiry{})
			_, spaceErr := store.EventSpaceOf(db, 0, 1)
			store.TablesOf(db, 0)
			store.ReadStats(db)
			store.ShardBytes(db, 0)
			store.IndexBytes(db, 0, shard.EmailIndex)

			scan := store.OpenScan(db, 0)
			defer store.CloseScan(scan)
			_, cursorErr := store.NewCursor(scan)
			_, checkErr := store.NewIndexCheck(scan)

			return errors.Join(garbageErr, sampleErr, timeErr, eraseErr, expiredErr, spaceErr, cursorErr, checkErr,
				store.AddToSample(&store.Sample{}, scan), store.TrimEvents(db, 0, 1))
		},
	}

	var running sync.WaitGroup
	stop := make(chan struct{}, 1)
	defer running.Wait()
	defer func() { stop <- struct{}{} }()

	for _, job := range jobs {
		if err := job(); err != nil {
			t.Errorf("without a column family: %v", err)
		}
	}
	for _, job := range jobs {
		running.Add(1)
		go func() {
			defer running.Done()
			for ; len(stop) == 0; time.Sleep(time.Millisecond) {
				if err := job(); store.IsCorruption(err) {
					t.Error(err)
				}
			}
		}()
	}

	for range slow.Size(30, 10) {
		if _, err := store.ChangeFamily(db, 0, store.RenewCopy); err != nil {
			t.Fatal(err)
		}
		storeDeletedUser(t, db, 0, "name")
	}
}

func TestAnErrorFromAReplacedCopyIsNotReported(t *testing.T) {
	w := nodetest.Wiring(t, t.TempDir(), nodetest.Layout, 0, 0)
	loop := bus.NewReplicaLoop()
	w.ByShard[0] = loop
	scan := store.OpenScan(w.DB, 0)
	defer store.CloseScan(scan)

	bus.ReportReadError(&w.Node, &w.Replicas, 0, scan, shard.ErrScan, true)
	if _, err := store.ChangeFamily(w.DB, 0, store.RenewCopy); err != nil {
		t.Fatal(err)
	}
	bus.ReportReadError(&w.Node, &w.Replicas, 0, scan, shard.ErrScan, true)

	if len(loop.In) != 1 {
		t.Errorf("got %d reports of corruption, want only the one from before the replacement", len(loop.In))
	}
}
