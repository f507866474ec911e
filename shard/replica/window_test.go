package replica

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"tandem/shard"
)

// The window behaves like a plain list of its writes, across chunks, as writes are added, expire and are abandoned.
func TestWindowMatchesListModel(t *testing.T) {
	rng, w, list := rand.New(rand.NewPCG(1, 2)), Window{}, []shard.Entry(nil)
	now, lsn := int64(0), uint64(0)
	var added []shard.RequestID
	for round := range 300 {
		for i := range rng.IntN(40) {
			lsn++
			list = append(list, shard.Entry{Request: shard.RequestID{byte(round), byte(round >> 8), byte(i)}, LSN: lsn, Wall: now,
				ID: fmt.Sprint(lsn), Name: strings.Repeat("n", rng.IntN(1<<rng.IntN(12))), Email: "e", Group: int64(i),
				Attributes: strings.Repeat("a", i%3*50), Created: int64(i), Updated: int64(round),
				Replaced: strings.Repeat("r", i%4*30)})
			added = append(added, list[len(list)-1].Request)
			r := State{Known: true, Log: Log{Applied: lsn, Window: w}}
			remember(&r.Log.Window, list[len(list)-1:], 2)
			startAging(&r, now)
			w = r.Log.Window
		}
		if now += rng.Int64N(shard.RememberFor / 5); rng.IntN(8) == 0 {
			lsn -= min(lsn, rng.Uint64N(100))
		}
		forgetExpired(&w, now, 0)
		forgetAfter(&w, lsn)
		w.Aging = lsn // this test may abandon committed writes, which a real replica never does
		list = slices.DeleteFunc(list, func(n shard.Entry) bool { return n.LSN > lsn || n.Wall+shard.RememberFor < now })
		bytes := 0
		for _, c := range w.Chunks {
			bytes += chunkBytes + cap(c.Text)
		}
		if !slices.Equal(EntriesOf(CopyChunks(&w)), list) || countWrites(&w) != len(list) || w.Bytes != bytes {
			t.Fatalf("round %d: got %d request ids in %d bytes, want %d in %d", round, countWrites(&w), w.Bytes, len(list), bytes)
		}
		for _, n := range list {
			if got := entryOf(findRequest(&w, n.Request)); got != n {
				t.Fatalf("got %+v, want %+v", got, n)
			}
		}
		known := 0
		for _, request := range added {
			if Remembers(&w, request) {
				known++
			}
		}
		if known != len(list) {
			t.Fatalf("round %d: %d request ids are known, want %d", round, known, len(list))
		}
	}
}

// A leader with a full window rejects new writes until some expire, but still responds to retries.
func TestFullWindowRejectsWrites(t *testing.T) {
	r, name := replicaAt(0, shard.View{Epoch: 1, Backup: 1}, 0), strings.Repeat("n", shard.MaxText)
	write := func(i int, now int64) shard.Reply {
		var out []Effect
		r, out = drive(r, Event{Kind: WriteAsked, Now: now, Deadline: now, Change: shard.Change{Op: shard.Create,
			Request: shard.RequestID{byte(i), byte(i >> 8)}, ID: fmt.Sprint(i), Name: name}},
			Event{Kind: DiskStored, Now: now, LSN: math.MaxUint64})
		return out[slices.IndexFunc(out, func(fx Effect) bool { return fx.Kind == Answer })].Reply
	}
	n, most := 0, MaxWindow/shard.MaxText
	for n < most && write(n, 1).Result == shard.Created {
		n++
	}
	if n < most/2 || write(n, 1).Refusal != shard.Busy || write(0, 1).Result != shard.Created {
		t.Errorf("after %d writes: got refusal %v, want Busy", n, write(n, 1).Refusal)
	}
	large := name
	if name = "small"; write(n+1, 1).Result != shard.Created {
		t.Error("a small user is rejected because large users fill the window")
	}
	name = large
	if got := write(n, 2+shard.RememberFor); got.Result != shard.Created {
		t.Errorf("after the window expired: got the refusal %q, want Created", got.Reason)
	}
}

func keyedWrite(now int64) Event {
	return Event{Kind: WriteAsked, Now: now, Deadline: now, Caller: now,
		Change: shard.Change{Op: shard.Update, ID: "a", Request: shard.RequestID{1}},
		Lookup: Lookup{Exists: true, Current: shard.Record{ID: "a"}}}
}

func TestAPendingWriteKeepsItsRequestID(t *testing.T) {
	const late = 3 * shard.RememberFor
	r := replicaAt(0, shard.View{Epoch: 1, Backup: 1}, 0)

	r, _ = drive(r, keyedWrite(1), keyedWrite(late), Event{Kind: DiskStored, Now: late, LSN: 8},
		keyedWrite(late+shard.RememberFor))
	if r.Leading.Sequenced != 8 {
		t.Errorf("a retried write took the LSNs 8 to %d, want only 8", r.Leading.Sequenced)
	}

	if r, _ = drive(r, keyedWrite(late+shard.RememberFor+1)); r.Leading.Sequenced != 9 {
		t.Error("the request id does not expire once its write is committed")
	}
}

func TestABackupKeepsTheRequestIDOfAnUncommittedWrite(t *testing.T) {
	const late = 3 * shard.RememberFor
	entry := shard.Entry{Request: shard.RequestID{1}, Result: shard.Updated, ID: "a", Epoch: 1, LSN: 8}

	r, _ := drive(replicaAt(1, inSync, 0), Event{Kind: PositionAsked, Epoch: 1, Caller: "leader"},
		Event{Kind: EntriesCame, Epoch: 1, Caller: "leader", Entries: []shard.Entry{entry}, Applied: 7},
		Event{Kind: DiskStored, LSN: 8},
		Event{Kind: ViewLearnt, Now: late, Learnt: &NewView{View: shard.View{Epoch: 2, Leader: 1}}}, keyedWrite(late+1))
	if r.Leading.Sequenced != 8 {
		t.Errorf("after the takeover the write was applied again, at LSN %d", r.Leading.Sequenced)
	}
}

// A leader has written for 30 s. The backup that it repairs keeps the same request ids, for at most a second longer.
func TestRepairedWritesKeepTheirAge(t *testing.T) {
	const step, writes = second / 10, 300
	alone := shard.View{Epoch: 1, Backup: 1}

	leader, log := replicaAt(0, alone, 0), []shard.Entry(nil)
	for i := range int64(writes) {
		change := shard.Change{Op: shard.Create, ID: fmt.Sprint(i), Name: strings.Repeat("n", 500),
			Request: shard.RequestID{byte(i), byte(i >> 8)}}
		var out []Effect
		leader, out = drive(leader, Event{Kind: WriteAsked, Now: i * step, Deadline: i * step, Change: change},
			Event{Kind: DiskStored, Now: i * step, LSN: uint64(8 + i)})
		log = append(log, out[slices.IndexFunc(out, func(fx Effect) bool { return fx.Kind == Persist })].Entries...)
	}

	const now, skew = writes * step, 1000 * second
	ages := AgesOf(leader.Log.Window.Chunks, leader.Log.Applied, now)
	backup, _ := drive(replicaAt(1, alone, 0), Event{Kind: PositionAsked, Epoch: 1, Caller: "leader"},
		Event{Kind: AgesCame, Now: now + skew, Epoch: 1, Caller: "leader", Ages: ages},
		Event{Kind: EntriesCame, Now: now + skew, Epoch: 1, Caller: "leader", Entries: log})

	for at := int64(now + 1); at < now+2*shard.RememberFor; at += step {
		leader, _ = drive(leader, Event{Kind: Ticked, Now: at})
		backup, _ = drive(backup, Event{Kind: Ticked, Now: at + skew})
		if extra := countWrites(&backup.Log.Window) - countWrites(&leader.Log.Window); extra < 0 || extra > second/step {
			t.Fatalf("%d ms after the repair the backup has %d request ids more than its leader", (at-now)/1e6, extra)
		}
	}
}

// RocksDB may get a write before the replica learns that it is stored.
func TestAGetThatIsAheadOfTheLogWaits(t *testing.T) {
	for _, op := range []shard.Op{shard.Update, shard.Delete} {
		write := keyedWrite(1)
		write.Change.Op = op
		get := Event{Kind: GetAsked, Caller: "get", Now: 2, Change: shard.Change{ID: "a"}, Lookup: Lookup{Began: 1}}
		if op == shard.Update {
			get.Exists, get.Current = true, shard.Record{ID: "a", Epoch: 1, LSN: 8}
		}

		r, out := drive(replicaAt(0, shard.View{Epoch: 1, Backup: 1}, 0), write, get)
		if count(out, Answer) != 0 {
			t.Errorf("op %d: the get was served although the next one would return the older version", op)
		}
		if _, out = drive(r, Event{Kind: DiskStored, Now: 3, LSN: 8}); count(out, Answer) != 2 {
			t.Errorf("op %d: got %d responses once the write is stored, want 2", op, count(out, Answer))
		}
	}
}
