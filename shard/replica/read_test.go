package replica

import (
	"testing"

	"tandem/shard"
)

// readOf returns the ReadUser effect among effects.
func readOf(t *testing.T, effects []Effect) Effect {
	t.Helper()
	for _, fx := range effects {
		if fx.Kind == ReadUser {
			return fx
		}
	}
	t.Fatalf("got effects %+v, want a ReadUser", effects)
	return Effect{}
}

// back returns the event with which the node resubmits a request after it has read the user from disk.
func back(fx Effect, exists bool, now int64) Event {
	e := *fx.Asked
	e.Began, e.Seen, e.Unread, e.Exists, e.Now = e.Now, fx.LSN, false, exists, now
	return e
}

// A write that waits for a disk read is validated against all writes since the read began, stored or not, and blocks no
// other write. A write that can be validated from memory does not wait.
func TestWriteWaitsForDiskRead(t *testing.T) {
	r := replicaAt(0, shard.View{Epoch: 1, Leader: 0, Backup: 1}, 1000)
	create := func(n byte, id string, unread bool) Event {
		return Event{Kind: WriteAsked, Caller: n, Now: 10, Deadline: 1000,
			Change: shard.Change{Request: shard.RequestID{n}, Op: shard.Create, ID: id}, Lookup: Lookup{Unread: unread}}
	}
	r, effects := drive(r, create(1, "a", true), create(2, "b", false))
	if count(effects, Persist) != 1 || r.Leading.Sequenced != 8 {
		t.Fatalf("got effects %+v, want the other user's write persisted without waiting", effects)
	}
	waits := readOf(t, effects)
	r, effects = drive(r, create(3, "a", false), create(4, "a", true))
	if count(effects, ReadUser) != 0 {
		t.Errorf("got effects %+v, want no ReadUser for a user with a pending write", effects)
	}
	r, _ = drive(r, Event{Kind: DiskStored, LSN: 9, Now: 20})
	if len(r.Leading.Pending) != 0 {
		t.Fatalf("got leader state %+v, want no pending writes", r.Leading)
	}
	_, effects = drive(r, back(waits, false, 30))
	if count(effects, Answer) != 1 || effects[0].Reply.Result != shard.Exists {
		t.Errorf("second create of the user: got effects %+v, want the result Exists", effects)
	}
}

// A disk read that began before a view change may have missed writes, so the write that waited for it is rejected.
func TestWriteThatWaitedForAFileThroughAView(t *testing.T) {
	alone := shard.View{Epoch: 1, Leader: 0, Backup: 1}
	r, effects := drive(replicaAt(0, alone, 1000), Event{Kind: WriteAsked, Now: 10, Deadline: 1000,
		Change: shard.Change{Op: shard.Create, ID: "a"}, Lookup: Lookup{Unread: true}})
	waits := readOf(t, effects)
	alone.Epoch = 3
	_, effects = drive(r, Event{Kind: ViewLearnt, Now: 20, Learnt: &NewView{View: alone}}, back(waits, false, 30))
	if count(effects, Answer) != 1 || effects[len(effects)-1].Reply.Refusal != shard.Unavailable {
		t.Errorf("got effects %+v, want the write rejected as Unavailable", effects)
	}
}

// A failed read is reported to the lease session once, and retried until it succeeds.
func TestFailedReadsAreRetried(t *testing.T) {
	r := replicaAt(0, inSync, 1<<40)
	failed := Event{Kind: ReadFailed, Caller: "a", Reason: "EIO", Change: shard.Change{ID: "a"}, Now: 10}
	r, effects := drive(r, failed, failed)
	if count(effects, Answer) != 2 || notices(effects, shard.ReadsFail) != 1 || count(effects, TryReading) != 1 {
		t.Errorf("two failed reads: got effects %+v, want 2 responses, 1 ReadsFail and 1 TryReading", effects)
	}
	failed.Caller = nil
	r, effects = drive(r, Event{Kind: ReadDue, Now: 20}, failed)
	if count(effects, ReadUser) != 1 || count(effects, TryReading) != 1 || notices(effects, shard.ReadsFail) != 0 {
		t.Errorf("failed retry: got effects %+v, want 1 ReadUser, 1 TryReading and no ReadsFail", effects)
	}
	r, effects = drive(r, Event{Kind: ReadsWell, Now: 30})
	if notices(effects, shard.ReadsWork) != 1 || r.ReadError != "" {
		t.Errorf("successful retry: got effects %+v, want ReadsWork", effects)
	}
}

// withLog returns a leader without a backup. Its log has LSNs 1 to 150 in epoch 1, and 151 to 200 in epoch 2. Its
// request-id window has the writes from LSN 101 on, except for 181.
func withLog() State {
	var window []shard.Entry
	for lsn := uint64(101); lsn <= 200; lsn++ {
		if lsn != 181 {
			window = append(window, shard.Entry{Request: shard.RequestID{byte(lsn)}, ID: "a", Epoch: 1 + lsn/151, LSN: lsn})
		}
	}

	r := New(Config{LSN: 200, History: []shard.Position{{Epoch: 1, LSN: 1}, {Epoch: 2, LSN: 151}}, Window: window}, 0)
	r, _ = drive(r, Event{Kind: ViewLearnt, Learnt: &NewView{View: shard.View{Epoch: 3, Leader: 0, Backup: 1}}})

	return r
}

func TestChangesAfterPosition(t *testing.T) {
	at := func(epoch, lsn uint64) shard.Position { return shard.Position{Epoch: epoch, LSN: lsn} }
	for _, c := range []struct {
		name    string
		query   shard.ChangesQuery
		state   shard.ChangesState
		from    shard.Position
		entries int
	}{
		{"up to the hole", shard.ChangesQuery{After: at(1, 140), MaxBytes: 1 << 20}, shard.ChangesFound, at(1, 140), 40},
		{"limited", shard.ChangesQuery{After: at(1, 100), MaxBytes: 100}, shard.ChangesFound, at(1, 100), 2},
		{"at least one", shard.ChangesQuery{After: at(2, 170)}, shard.ChangesFound, at(2, 170), 1},
		{"at the end", shard.ChangesQuery{After: at(2, 200)}, shard.ChangesFound, at(2, 200), 0},
		{"now", shard.ChangesQuery{Origin: shard.FromNow}, shard.ChangesFound, at(2, 200), 0},
		{"oldest", shard.ChangesQuery{Origin: shard.FromOldest}, shard.ChangesFound, at(1, 100), 1},
		{"at the hole", shard.ChangesQuery{After: at(2, 180)}, shard.ChangesExpired, at(2, 180), 0},
		{"before the window", shard.ChangesQuery{After: at(1, 99)}, shard.ChangesExpired, at(1, 99), 0},
		{"before the first write", shard.ChangesQuery{}, shard.ChangesExpired, at(0, 0), 0},
		{"another epoch", shard.ChangesQuery{After: at(1, 160)}, shard.ChangesDiverged, at(1, 160), 0},
		{"beyond the end", shard.ChangesQuery{After: at(2, 201)}, shard.ChangesDiverged, at(2, 201), 0},
	} {
		_, effects := drive(withLog(), Event{Kind: ChangesAsked, Query: &c.query, Caller: "consumer", Now: 1})
		got := effects[len(effects)-1].Reply.Changes
		if got.State != c.state || got.From != c.from || len(got.Entries) != c.entries || got.Horizon != at(2, 200) {
			t.Errorf("%s: got state %d, %d entries after %v and horizon %v", c.name, got.State, len(got.Entries), got.From,
				got.Horizon)
		}
		if c.entries > 0 && got.Entries[0].LSN != c.from.LSN+1 {
			t.Errorf("%s: got first LSN %d after %v", c.name, got.Entries[0].LSN, c.from)
		}
	}
}

func TestBackupPublishesOnlyWhatItsLeaderApplied(t *testing.T) {
	stream := new(int)
	entry := shard.Entry{LSN: 8, Epoch: 1, Result: shard.Created, ID: "a"}
	query := &shard.ChangesQuery{After: shard.Position{Epoch: 1, LSN: 7}}

	r, effects := drive(replicaAt(1, inSync, WaitFor), Event{Kind: PositionAsked, Epoch: 1, Caller: stream},
		Event{Kind: LeaderTold, LSN: 7, Epoch: 1, Caller: stream, Now: 1},
		Event{Kind: EntriesCame, Caller: stream, Epoch: 1, Applied: 7, Entries: []shard.Entry{entry}, Now: 2},
		Event{Kind: DiskStored, LSN: 8, Now: 3},
		Event{Kind: ChangesAsked, Query: query, Caller: "consumer", Now: 4}, confirms(1, 5))
	if count(effects, Answer) != 0 {
		t.Fatalf("before the leader has applied LSN 8: got effects %+v, want no response", effects)
	}

	_, effects = drive(r, Event{Kind: LeaderTold, LSN: 8, Epoch: 1, Caller: stream, Now: 5})
	if count(effects, Answer) != 1 || len(effects[0].Reply.Changes.Entries) != 1 {
		t.Errorf("after the leader has applied LSN 8: got effects %+v, want the write", effects)
	}
}

func TestALookupWaitsOnlyForWritesOfItsEmail(t *testing.T) {
	had := func(email string) shard.Before { return shard.Before{Known: true, EmailHash: shard.EmailHash(email)} }
	r := &State{Self: 1, Backing: Backing{LeaderApplied: 3}, Log: Log{Submitted: 9, Overlay: Overlay{
		Written: 4,
		Stored: [][]shard.Entry{
			{{LSN: 5, Result: shard.Created, Email: "created"}},
			{{LSN: 6, Result: shard.Deleted, Before: had("deleted")}, {LSN: 7, Result: shard.Created, Email: "x"}},
		},
		Storing: [][]shard.Entry{
			{{LSN: 8, Result: shard.Updated, Email: "new", Before: had("old")}, {LSN: 9, Result: shard.Created}},
		},
	}}}

	// LSN 4 is already in RocksDB but not known to be committed. It may have removed any email, so every lookup waits
	// at least for it.
	for email, want := range map[string]uint64{"": 9, "NEW": 8, "old": 8, "deleted": 6, "created": 5, "other": 4} {
		if got := lastVisible(r, shard.EmailHash(email)); got != want {
			t.Errorf("%q: got LSN %d, want %d", email, got, want)
		}
	}

	r.Log.Overlay.Storing[0][0].Before = shard.Before{}
	if got := lastVisible(r, shard.EmailHash("other")); got != 8 {
		t.Errorf("behind an update of an unknown email: got LSN %d, want 8", got)
	}
}
