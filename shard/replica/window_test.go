package replica

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"tandem/shard"
)

// The window behaves like a plain list of its writes, across chunks, as writes are added, expire and are abandoned.
func TestWindowMatchesListModel(t *testing.T) {
	var (
		w     Window
		list  []shard.Entry     // the writes that the window should have
		added []shard.RequestID // of all writes so far
		now   int64
		lsn   uint64
	)
	rng := rand.New(rand.NewPCG(1, 2))

	for round := range 300 {
		// Add and commit some writes of various sizes.
		for i := range rng.IntN(40) {
			lsn++
			entry := shard.Entry{
				Request:    shard.RequestID{byte(round), byte(round >> 8), byte(i)},
				LSN:        lsn,
				Wall:       now,
				ID:         fmt.Sprint(lsn),
				Name:       strings.Repeat("n", rng.IntN(1<<rng.IntN(12))),
				Email:      "e",
				Group:      int64(i),
				Attributes: strings.Repeat("a", i%3*50),
				Created:    int64(i),
				Updated:    int64(round),
				Replaced:   strings.Repeat("r", i%4*30),
			}
			list = append(list, entry)
			added = append(added, entry.Request)

			r := State{Known: true, Log: Log{Applied: lsn, Window: w}}
			remember(&r.Log.Window, []shard.Entry{entry}, 2)
			startAging(&r, now)
			w = r.Log.Window
		}

		// Let the oldest expire, and sometimes abandon the newest.
		now += rng.Int64N(shard.RememberFor / 5)
		if rng.IntN(8) == 0 {
			lsn -= min(lsn, rng.Uint64N(100))
		}
		forgetExpired(&w, now, 0)
		forgetAfter(&w, lsn)
		w.Aging = lsn // this test may abandon committed writes, which a real replica never does
		list = slices.DeleteFunc(list, func(n shard.Entry) bool { return n.LSN > lsn || n.Wall+shard.RememberFor < now })

		checkWindow(t, round, &w, list, added)
	}
}

// checkWindow stops the test unless a window has exactly the writes in want, and knows no other request id of added.
func checkWindow(t *testing.T, round int, w *Window, want []shard.Entry, added []shard.RequestID) {
	t.Helper()
	if got := countWrites(w); got != len(want) {
		t.Fatalf("round %d: got %d writes, want %d", round, got, len(want))
	}
	if got := EntriesOf(CopyChunks(w)); !slices.Equal(got, want) {
		t.Fatalf("round %d: got the writes %+v, want %+v", round, got, want)
	}

	bytes := 0
	for _, c := range w.Chunks {
		bytes += chunkBytes + cap(c.Text)
	}
	if w.Bytes != bytes {
		t.Fatalf("round %d: got a size of %d bytes, want %d", round, w.Bytes, bytes)
	}

	for _, entry := range want {
		done, chunk := findRequest(w, entry.Request)
		if got := entryOf(done, textOf(chunk)); got != entry {
			t.Fatalf("round %d: found %+v by its request id, want %+v", round, got, entry)
		}
	}

	known := 0
	for _, request := range added {
		if Remembers(w, request) {
			known++
		}
	}
	if known != len(want) {
		t.Fatalf("round %d: %d request ids are known, want %d", round, known, len(want))
	}
}

// A leader with a full window rejects new writes until some expire, but still responds to retries.
func TestFullWindowRejectsWrites(t *testing.T) {
	const maxLarge = MaxWindow / shard.MaxText
	large := strings.Repeat("n", shard.MaxText)
	r := replicaAt(0, shard.View{Epoch: 1, Backup: 1}, 0)
	write := func(n int, name string, now int64) shard.Reply {
		var effects []Effect
		r, effects = drive(r,
			Event{Kind: WriteAsked, Now: now, Deadline: now, Change: createNamed(n, name)},
			Event{Kind: DiskStored, Now: now, LSN: math.MaxUint64})
		return lastEffect(t, effects, Answer).Reply
	}

	n := 0
	for n < maxLarge && write(n, large, 1).Result == shard.Created {
		n++
	}
	if n < maxLarge/2 {
		t.Errorf("the window took %d large users, want at least %d", n, maxLarge/2)
	}

	if got := write(n, large, 1); got.Refusal != shard.Busy {
		t.Errorf("another large user: got refusal %v, want Busy", got.Refusal)
	}
	if got := write(0, large, 1); got.Result != shard.Created {
		t.Errorf("a retry: got result %d (%q), want Created", got.Result, got.Reason)
	}
	if got := write(n+1, "small", 1); got.Result != shard.Created {
		t.Errorf("a small user: got result %d (%q), want Created", got.Result, got.Reason)
	}
	if got := write(n, large, 2+shard.RememberFor); got.Result != shard.Created {
		t.Errorf("after the window has expired: got result %d (%q), want Created", got.Result, got.Reason)
	}
}

// keyedWrite returns an update of the user "a" that always has the same request id.
func keyedWrite(now int64) Event {
	return Event{Kind: WriteAsked, Now: now, Deadline: now, Caller: now,
		Change: shard.Change{Op: shard.Update, ID: "a", Request: shard.RequestID{1}},
		Lookup: Lookup{Exists: true, Current: shard.Record{ID: "a"}}}
}

func TestAPendingWriteKeepsItsRequestID(t *testing.T) {
	const committed = 3 * shard.RememberFor

	r, _ := drive(replicaAt(0, shard.View{Epoch: 1, Backup: 1}, 0),
		keyedWrite(1),
		keyedWrite(committed),
		Event{Kind: DiskStored, Now: committed, LSN: 8},
		keyedWrite(committed+shard.RememberFor))
	if r.Leading.Sequenced != 8 {
		t.Errorf("a retried write took the LSNs 8 to %d, want only 8", r.Leading.Sequenced)
	}

	r, _ = drive(r, keyedWrite(committed+shard.RememberFor+1))
	if r.Leading.Sequenced != 9 {
		t.Errorf("after the request id has expired: sequenced up to LSN %d, want 9", r.Leading.Sequenced)
	}
}

func TestABackupKeepsTheRequestIDOfAnUncommittedWrite(t *testing.T) {
	const takeover = 3 * shard.RememberFor
	entry := shard.Entry{Request: shard.RequestID{1}, Result: shard.Updated, ID: "a", Epoch: 1, LSN: 8}

	r, _ := drive(replicaAt(1, inSync, 0),
		Event{Kind: PositionAsked, Epoch: 1, Caller: "leader"},
		Event{Kind: EntriesCame, Epoch: 1, Caller: "leader", Entries: []shard.Entry{entry}, Applied: 7},
		Event{Kind: DiskStored, LSN: 8},
		Event{Kind: ViewLearnt, Now: takeover, Learnt: &NewView{View: shard.View{Epoch: 2, Leader: 1}}},
		keyedWrite(takeover+1))
	if r.Leading.Sequenced != 8 {
		t.Errorf("a retry after the takeover: sequenced up to LSN %d, want 8", r.Leading.Sequenced)
	}
}

// A leader has written for 30 s. The backup that it repairs keeps the same request ids, for at most a second longer.
func TestRepairedWritesKeepTheirAge(t *testing.T) {
	const (
		writes    = 300
		perSecond = 10
		interval  = second / perSecond
		repaired  = writes * interval // on the leader's clock
		skew      = 1000 * second     // of the backup's clock
	)
	view := shard.View{Epoch: 1, Backup: 1}

	leader := replicaAt(0, view, 0)
	var log []shard.Entry
	for i := range writes {
		now := int64(i) * interval
		var effects []Effect
		leader, effects = drive(leader,
			Event{Kind: WriteAsked, Now: now, Deadline: now, Change: createNamed(i, strings.Repeat("n", 500))},
			Event{Kind: DiskStored, Now: now, LSN: uint64(8 + i)})
		log = append(log, lastEffect(t, effects, Persist).Entries...)
	}

	ages := AgesOf(leader.Log.Window.Chunks, leader.Log.Applied, repaired)
	backup, _ := drive(replicaAt(1, view, 0),
		Event{Kind: PositionAsked, Epoch: 1, Caller: "leader"},
		Event{Kind: AgesCame, Now: repaired + skew, Epoch: 1, Caller: "leader", Ages: ages},
		Event{Kind: EntriesCame, Now: repaired + skew, Epoch: 1, Caller: "leader", Entries: log})

	for now := repaired + 1; now < repaired+2*shard.RememberFor; now += interval {
		leader, _ = drive(leader, Event{Kind: Ticked, Now: now})
		backup, _ = drive(backup, Event{Kind: Ticked, Now: now + skew})

		extra := countWrites(&backup.Log.Window) - countWrites(&leader.Log.Window)
		if extra < 0 || extra > perSecond {
			t.Fatalf("%v after the repair: the backup has %d request ids more than its leader, want 0 to %d",
				time.Duration(now-repaired), extra, perSecond)
		}
	}
}

// RocksDB may get a write before the replica learns that it is stored.
func TestAGetThatIsAheadOfTheLogWaits(t *testing.T) {
	updated := shard.Record{ID: "a", Epoch: 1, LSN: 8}

	for _, c := range []struct {
		name  string
		op    shard.Op
		found Lookup
	}{
		{name: "update", op: shard.Update, found: Lookup{Began: 1, Exists: true, Current: updated}},
		{name: "delete", op: shard.Delete, found: Lookup{Began: 1}},
	} {
		write := keyedWrite(1)
		write.Change.Op = c.op
		get := Event{Kind: GetAsked, Caller: "get", Now: 2, Change: shard.Change{ID: "a"}, Lookup: c.found}

		// If this get were served, the next one could return the older version.
		r, effects := drive(replicaAt(0, shard.View{Epoch: 1, Backup: 1}, 0), write, get)
		wantCount(t, "before the "+c.name+" is stored", effects, Answer, 0)

		_, effects = drive(r, Event{Kind: DiskStored, Now: 3, LSN: 8})
		wantCount(t, "after the "+c.name+" is stored", effects, Answer, 2)
	}
}
