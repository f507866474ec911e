package fold

import (
	"maps"
	"strconv"
	"testing"

	"tandem/shard"
)

var whole = Position{Incarnation: "a", Shards: 4, Partition: Partition{0, 1}, Token: "t"}

func keyOf(id string) Key {
	number, _ := shard.ShardOf(shard.Layout{Shards: whole.Shards}, id)
	return Key{number, id}
}

func event(kind Kind, id string, lsn uint64) Event {
	return Event{kind, keyOf(id), User{Epoch: 1, LSN: lsn, JSON: id + strconv.FormatUint(lsn, 10)}}
}

func batch(events ...Event) Batch { return Batch{events, whole} }

func TestSnapshotsHaveOnlyWhatChangedInAHundredEvents(t *testing.T) {
	users := Users{}
	Put(users, keyOf("idle"), User{Epoch: 1, LSN: 1, JSON: "idle"})
	Put(users, keyOf("gone"), User{Epoch: 1, LSN: 1, JSON: "gone"})

	s, due := Step(Restore(whole, users, 100), batch(event(Delete, "gone", 2)))
	for lsn := uint64(3); lsn <= 101; lsn++ {
		if due != nil {
			t.Fatalf("a snapshot is due after %d events", lsn-2)
		}
		s, due = Step(s, batch(event(Write, "busy", lsn)))
	}

	want := map[Key]User{keyOf("gone"): {}, keyOf("busy"): {Epoch: 1, LSN: 101, JSON: "busy101"}}
	if due == nil || !maps.Equal(due.Changed, want) || due.All != nil || due.Position.Token != "t" {
		t.Fatalf("after 100 events: got %+v, want %v", due, want)
	}
	if again := Restore(whole, s.Users, 100); s.Count != 2 || s.Bytes != again.Bytes {
		t.Errorf("got %d users of %d bytes, want 2 of %d", s.Count, s.Bytes, again.Bytes)
	}

	s, _ = Step(s, Saved{})
	if _, due = Step(s, Flush{}); due != nil {
		t.Errorf("nothing has changed, but got %+v", due)
	}
}

func TestFailedSnapshotIsMergedIntoTheNext(t *testing.T) {
	s, first := Step(Restore(whole, Users{}, 2), batch(event(Write, "a", 1), event(Write, "b", 2)))
	s, second := Step(s, batch(event(Write, "a", 3), event(Write, "c", 4)))
	if first == nil || second != nil {
		t.Fatalf("got %v and %v, want one snapshot in flight", first, second)
	}

	s, retry := Step(s, Saved{Failed: first, WantsAll: true})
	want := map[Key]User{keyOf("a"): {Epoch: 1, LSN: 3, JSON: "a3"}, keyOf("b"): {Epoch: 1, LSN: 2, JSON: "b2"}, keyOf("c"): {Epoch: 1, LSN: 4, JSON: "c4"}}
	if retry == nil || !maps.Equal(retry.Changed, want) {
		t.Fatalf("got %+v, want %v", retry, want)
	}

	Step(s, batch(event(Delete, "a", 5)))
	if got := retry.All[keyOf("a").Shard]["a"]; got.LSN != 3 {
		t.Errorf("a later event changed the snapshot: got %v", got)
	}
}

func TestRepeatedEventsChangeNothing(t *testing.T) {
	history := []Event{event(Copy, "a", 1), event(Write, "a", 2), event(Write, "b", 3), event(Write, "a", 4),
		event(Delete, "b", 5)}
	s, _ := Step(Restore(whole, Users{}, 100), batch(history...))

	for _, e := range history {
		s, _ = Step(s, batch(e))
		a, _ := Lookup(&s, "a")
		if _, b := Lookup(&s, "b"); a.LSN != 4 || b != Missing {
			t.Fatalf("after repeating %v: got %v and result %d, want LSN 4 and a missing user", e, a, b)
		}
	}
}

func TestResetShardIsNotServedUntilItIsCopiedAgain(t *testing.T) {
	number := keyOf("a").Shard
	if keyOf("b").Shard == number {
		t.Fatal("the test needs two shards")
	}
	s, _ := Step(Restore(whole, Users{}, 100), batch(event(Write, "a", 50), event(Write, "b", 60)))

	copying := whole
	copying.Copying = []int{number}
	s, _ = Step(s, Batch{[]Event{{Kind: Reset, Key: Key{Shard: number}}}, copying})
	_, a := Lookup(&s, "a")
	if _, b := Lookup(&s, "b"); a != Incomplete || b != Found {
		t.Fatalf("during the copy: got results %d and %d", a, b)
	}

	s, due := Step(s, batch())
	if deleted, listed := due.Changed[keyOf("a")]; !listed || deleted != (User{}) {
		t.Errorf("the snapshot at the end of the copy has %v, want the deletion of a", due.Changed)
	}

	s, _ = Step(s, batch(event(Write, "a", 7))) // after a reset, a write with a lower LSN than before must apply
	if user, _ := Lookup(&s, "a"); user.LSN != 7 || s.Count != 2 {
		t.Errorf("got %v among %d users, want LSN 7 among 2", user, s.Count)
	}
}

func TestUsersOfOtherPartitionsAreNotCalledMissing(t *testing.T) {
	for index := range 4 {
		position := whole
		position.Partition = Partition{index, 4}
		s := Restore(position, Users{}, 100)

		if _, got := Lookup(&s, "a"); (got == Missing) != (index == keyOf("a").Shard) || got == Found {
			t.Errorf("partition %d: got result %d", index, got)
		}
	}
}

func TestInvalidPartitionsAreRejected(t *testing.T) {
	for _, text := range []string{"", "1", "3/3", "-1/3", "0/0", "a/b", "0/3/1", "0/100000"} {
		if got, err := ParsePartition(text); err == nil {
			t.Errorf("%q: got %v, want an error", text, got)
		}
	}
}
