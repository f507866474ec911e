package shard

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func coldAt(epoch, lsn uint64) ColdReplica { return ColdReplica{At: Position{epoch, lsn}, Users: 5} }

// coldStore returns a member's store with a copy of shard 0.
func coldStore(r ColdReplica) ColdStore {
	return ColdStore{Joined: true, Replicas: map[int]ColdReplica{0: r}}
}

func TestPickWinner(t *testing.T) {
	corrupt := coldStore(ColdReplica{At: Position{9, 9}, Defect: "a bucket is short"})
	short := coldStore(ColdReplica{At: Position{2, 7}, Users: 4})
	empty, emptyInSync := coldStore(ColdReplica{}), coldStore(ColdReplica{InSync: true})
	fresh := ColdStore{Replicas: map[int]ColdReplica{0: {}}}

	for name, c := range map[string]struct {
		first, second ColdStore
		want          Winner
	}{
		"equal":                       {coldStore(coldAt(2, 7)), coldStore(coldAt(2, 7)), Winner{0, FromComplete}},
		"higher LSN":                  {coldStore(coldAt(2, 7)), coldStore(coldAt(2, 8)), Winner{1, FromComplete}},
		"later epoch":                 {coldStore(coldAt(2, 9)), coldStore(coldAt(3, 8)), Winner{1, FromComplete}},
		"fewer users":                 {short, coldStore(coldAt(2, 7)), Winner{1, FromComplete}},
		"later but corrupt":           {corrupt, coldStore(coldAt(1, 1)), Winner{1, FromComplete}},
		"one node missing":            {ColdStore{}, coldStore(coldAt(1, 1)), Winner{1, FromComplete}},
		"both nodes missing":          {ColdStore{}, ColdStore{}, Winner{-1, FromNothing}},
		"never written":               {empty, empty, Winner{0, FromComplete}},
		"empty and in sync":           {ColdStore{}, emptyInSync, Winner{1, FromComplete}},
		"empty and maybe not filled":  {ColdStore{}, empty, Winner{1, FromNothing}},
		"two new stores":              {fresh, fresh, Winner{0, FromNothing}},
		"a new store and an unfilled": {fresh, empty, Winner{0, FromNothing}},
		"a new store and a corrupt":   {fresh, corrupt, Winner{1, FromCorrupt}},
	} {
		if got := PickWinner(Layout{3, 3}, 0, []ColdStore{c.first, c.second, {}}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestPickMovedWinner(t *testing.T) {
	at := func(lsn uint64) ColdStore { return coldStore(coldAt(2, lsn)) }
	learner := func(lsn uint64) ColdStore { return coldStore(ColdReplica{At: Position{2, lsn}, Learner: true}) }
	corrupt := coldStore(ColdReplica{At: Position{2, 1}, Defect: "a bucket is short"})
	none := ColdStore{}

	// The last known pair is nodes 2 and 1.
	for name, c := range map[string]struct {
		stores []ColdStore
		want   Winner
	}{
		"equal":                       {[]ColdStore{at(7), at(7), at(7)}, Winner{2, FromComplete}},
		"a former replica is later":   {[]ColdStore{at(8), at(7), at(7)}, Winner{0, FromComplete}},
		"only a former replica":       {[]ColdStore{at(3), none, none}, Winner{0, FromComplete}},
		"a learner is behind":         {[]ColdStore{at(7), none, learner(6)}, Winner{0, FromComplete}},
		"a learner is level":          {[]ColdStore{at(7), none, learner(7)}, Winner{0, FromComplete}},
		"a learner is later":          {[]ColdStore{learner(8), at(7), none}, Winner{0, FromComplete}},
		"only a learner":              {[]ColdStore{learner(8), none, none}, Winner{NoNode, FromNothing}},
		"a learner and a corrupt one": {[]ColdStore{learner(8), corrupt, none}, Winner{1, FromCorrupt}},
	} {
		if got := PickMovedWinner([2]int{2, 1}, 0, c.stores); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestChooseStores(t *testing.T) {
	// Node 0 holds shard 0 with node 1, and shard 2 with node 2, which has no store.
	store := func(name string, zero, two uint64) ColdStore {
		return ColdStore{Name: name, Joined: zero+two > 0,
			Replicas: map[int]ColdReplica{0: coldAt(min(zero, 1), zero), 2: coldAt(min(two, 1), two)}}
	}
	peer := ColdStore{Node: 1, Joined: true, Replicas: map[int]ColdReplica{0: coldAt(1, 5), 1: coldAt(1, 1)}}

	for name, c := range map[string]struct {
		current, aside ColdStore
		want           int
	}{
		"a new store":                    {store("current", 0, 0), store("aside", 4, 4), 1},
		"an old store that is set aside": {store("current", 5, 5), store("aside", 4, 4), 0},
		"equal stores":                   {store("current", 5, 5), store("aside", 5, 5), 0},
		"a partly filled store":          {store("current", 5, 0), store("aside", 4, 4), 1},
	} {
		got, err := ChooseStores(Layout{3, 3}, []ColdStore{c.current, c.aside, peer})
		if err != nil || !slices.Equal(got, []int{c.want, 2, -1}) {
			t.Errorf("%s: got %v, %v; want store %d for node 0", name, got, err, c.want)
		}
	}

	// A store with older copies is still better than an empty one.
	third := ColdStore{Node: 2, Joined: true, Replicas: map[int]ColdReplica{2: coldAt(1, 5)}}
	got, err := ChooseStores(Layout{3, 3}, []ColdStore{store("current", 0, 0), store("aside", 4, 4), peer, third})
	if err != nil || !slices.Equal(got, []int{1, 2, 3}) {
		t.Errorf("both other nodes have newer copies: got %v, %v; want [1 2 3]", got, err)
	}

	_, err = ChooseStores(Layout{3, 3}, []ColdStore{store("current", 6, 0), store("aside", 4, 4), peer})
	if !errors.Is(err, ErrRestore) || !strings.Contains(err.Error(), "current has the newest copy of shard 0, and aside") {
		t.Errorf("two stores that are both needed: got %v, want ErrRestore naming both", err)
	}
}

func TestRecoveryEpoch(t *testing.T) {
	const now = 1_800_000_000_000

	// The copies are from before any recovery, from just after one, and from after one whose clock was ahead.
	for _, highest := range []uint64{7, now - 1, 2 * now} {
		first, err := RecoveryEpoch(highest, now)
		if err != nil || first <= highest {
			t.Errorf("after epoch %d: got %d, %v; want a higher epoch", highest, first, err)
		}

		second, err := RecoveryEpoch(highest, now+1000)
		if err != nil || second < first+1000 {
			t.Errorf("after epoch %d and a recovery to epoch %d a second ago: got %d, %v; want at least 1000 more", highest, first, second, err)
		}
	}

	if _, err := RecoveryEpoch(7, 60_000); !errors.Is(err, ErrRestore) {
		t.Errorf("clock that was never set: got %v, want ErrRestore", err)
	}
}
