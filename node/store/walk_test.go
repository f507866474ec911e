package store

import (
	"runtime"
	"sync/atomic"
	"testing"

	"tandem/internal/host"
	"tandem/shard"
)

// Go alone would give the other goroutine one turn in 10 ms.
func TestALongReadSharesANodesOnlyThread(t *testing.T) {
	db := openIndexed(t)
	users, part := indexedUsers(db, 0, 10_000)
	writeParts(t, db, part)
	scan := OpenScan(db, 0)
	defer CloseScan(scan)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))

	var size atomic.Int64
	stop, turns := make(chan struct{}), make(chan int64)
	go func() {
		seen := map[int64]bool{} // turns between which the walk has not moved count as one
		for ; !host.IsClosed(stop); runtime.Gosched() {
			seen[size.Load()] = true
		}
		turns <- int64(len(seen))
	}()

	for w := WalkKind(scan, []byte{shard.UserPrefix}); Advance(&w); {
		size.Add(int64(len(w.Key) + len(w.Value)))
	}
	close(stop)

	if got, least := <-turns, size.Load()/yieldEvery/2; got < least || least == 0 {
		t.Errorf("got %d turns while %d users were read, want at least %d", got, len(users), least)
	}
}
