package fold

import (
	"maps"
	"slices"
	"testing"

	"tandem/shard/feed"
)

// saved returns a snapshot of all users after a history with every kind of event. a and b are in different shards.
func saved() *Snapshot {
	token := feed.NewToken([16]byte{1}, whole.Shards, feed.Partition{Of: 1})
	for i := range token.Progress {
		token.Progress[i].Phase = feed.Live
	}
	at := whole
	at.Token = feed.EncodeToken(token)

	s, _ := Step(Restore(at, Users{}, 100), Batch{[]Event{event(Copy, "gone", 1), event(Copy, "b", 1), {Kind: ResetAll},
		event(Copy, "a", 1), event(Write, "a", 2), event(Write, "b", 3), event(Write, "c", 4), event(Delete, "c", 5)}, at})
	_, due := Step(s, Saved{WantsAll: true})

	return due
}

// Snapshots store digests, so a later release must compute the same.
func TestHashFormat(t *testing.T) {
	if got := hashOf("a", User{Epoch: 1, LSN: 2, JSON: "{}"}); got != 0x8144fcb8712bf058 {
		t.Errorf("got %#x", got)
	}
}

func TestIntactSnapshotIsVerified(t *testing.T) {
	due := saved()
	s, mismatches := Verify(Restore(due.Position, due.All, 100), due.Digests)
	if mismatches != nil || s.Count != 2 || s.Position.Token != due.Position.Token {
		t.Errorf("got the mismatches %v, and %d users at %+v", mismatches, s.Count, s.Position)
	}
}

func TestOnlyTheDamagedShardIsCopiedAgain(t *testing.T) {
	damaged := keyOf("a").Shard

	for name, damage := range map[string]func(Users){
		"a lost shard":    func(u Users) { delete(u, damaged) },
		"a lost user":     func(u Users) { delete(u[damaged], "a") },
		"a lost update":   func(u Users) { u[damaged]["a"] = event(Copy, "a", 1).User },
		"a lost deletion": func(u Users) { u[damaged]["z"] = User{Epoch: 1, LSN: 1, JSON: "z"} },
		"another version": func(u Users) { u[damaged]["a"] = User{Epoch: 2, LSN: 2, JSON: "a2"} },
		"another time":    func(u Users) { u[damaged]["a"] = User{Epoch: 1, LSN: 2, JSON: "a2", Created: 1} },
		"another id":      func(u Users) { u[damaged] = map[string]User{"z": u[damaged]["a"]} },
	} {
		due := saved()
		damage(due.All)
		stored := maps.Clone(due.All[damaged])

		s, mismatches := Verify(Restore(due.Position, due.All, 100), due.Digests)
		if len(mismatches) != 1 || mismatches[0].Shard != damaged || mismatches[0].Found.Users != len(stored) {
			t.Fatalf("%s: got the mismatches %+v", name, mismatches)
		}

		_, a := Lookup(&s, "a")
		if _, b := Lookup(&s, "b"); a != Incomplete || b != Found || s.Count != 1 {
			t.Errorf("%s: got the results %d and %d among %d users", name, a, b, s.Count)
		}

		token, err := feed.DecodeToken(s.Position.Token)
		rewound := slices.DeleteFunc(token.Progress, func(p feed.Progress) bool { return p.Phase == feed.Live })
		if err != nil || len(rewound) != 1 || rewound[0].Shard != damaged {
			t.Errorf("%s: the token rewinds %v, with the error %v", name, rewound, err)
		}

		_, next := Step(s, Saved{WantsAll: true})
		for id := range stored {
			if user, listed := next.Changed[Key{damaged, id}]; !listed || user != (User{}) {
				t.Errorf("%s: the next snapshot does not delete %s from the store", name, id)
			}
		}
	}
}

func TestUnreadableTokenIsDroppedAfterAMismatch(t *testing.T) {
	if s, _ := Verify(Restore(whole, Users{}, 100), Digests{0: {Users: 1}}); s.Position.Token != "" {
		t.Errorf("got the token %q, want a new copy", s.Position.Token)
	}
}
