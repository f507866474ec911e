package workload

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/uuid"

	"tandem/shard"
)

func TestWorkloadDependsOnlyOnItsSeed(t *testing.T) {
	for name, mix := range Mixes {
		w := Prepare(Workload{Records: 1000, Seed: 5, Users: 9, Size: 40, Mix: mix})
		other := Prepare(Workload{Records: 1000, Seed: 6, Users: 9, Mix: mix})
		kinds, made, again, same := map[string]int{}, uint64(0), uint64(0), 0
		for i := range uint64(20_000) {
			var op, twin Operation
			op, made = RunOperation(w, i, made)
			if twin, again = RunOperation(w, i, again); op != twin || made != again {
				t.Fatalf("%s: operation %d is not deterministic: got %+v, then %+v", name, i, op, twin)
			}
			kinds[op.Kind]++
			if twin, _ = RunOperation(other, i, again); op == twin {
				same++
			}
			if about := op.Kind != OpCount && op.Kind != OpList; about &&
				(op.User.ID != MakeUser(9, op.Key).ID || op.Key >= 1000+made) {
				t.Fatalf("%s: got %+v, want an operation on a known user", name, op)
			}
			if name := op.User.Name; name != "" && (!strings.Contains(name, fmt.Sprint("#", op.Number)) || len(name) < 40) {
				t.Fatalf("got name %q, want at least 40 bytes with the operation's number %d", name, op.Number)
			}
		}
		for _, s := range mix.Shares {
			if got := float64(kinds[s.kind]) / 200; math.Abs(got-float64(s.percent)) > 2 {
				t.Errorf("%s: got %.1f %% of kind %s, want %d %%", name, got, s.kind, s.percent)
			}
		}
		if same > 15_000 {
			t.Errorf("%s: another seed gives %d of 20000 identical operations, want at most 15000", name, same)
		}
	}
}

func TestZipf(t *testing.T) {
	z, hits := newZipf(10_000), make([]int, 10_000)
	for i := range uint64(200_000) {
		hits[rank(z, hash(i*golden64+1))]++
	}
	sum := 0.0
	for i := range 10_000 {
		sum += 1 / math.Pow(float64(i+1), theta)
	}
	for _, r := range []int{0, 1} {
		if want := 200_000 / math.Pow(float64(r+1), theta) / sum; math.Abs(float64(hits[r])-want) > want/10 {
			t.Errorf("rank %d: got %d hits, want about %.0f", r, hits[r], want)
		}
	}
	if rank(z, math.MaxUint64) > 9999 {
		t.Error("the largest random number gives a rank out of range")
	}
}

func TestUsersOfASeed(t *testing.T) {
	ids := map[string]bool{}
	emails := map[string]bool{}
	groups := map[int64]bool{}
	spread := map[int]int{}
	for i := range uint64(100_000) {
		u := MakeUser(1, i)
		ids[u.ID] = true
		emails[u.Email] = true
		groups[u.Group] = true
		s, _ := shard.ShardOf(shard.Layout{Nodes: 3, Shards: 24}, u.ID)
		spread[s]++
		if i%1000 != 0 {
			continue
		}
		if id, err := uuid.Parse(u.ID); err != nil || id.Version() != 4 || id.Variant() != uuid.RFC4122 {
			t.Errorf("id %s is not a version 4 UUID (parse error: %v)", u.ID, err)
		}
		if u != MakeUser(1, i) || u == MakeUser(2, i) || u.Name == "" || !strings.Contains(u.Email, "@") {
			t.Errorf("user %d: got %+v, want a name and an email, determined by the seed", i, u)
		}
	}
	if len(ids) != 100_000 || len(spread) != 24 {
		t.Errorf("got %d distinct ids in %d shards, want 100000 in 24", len(ids), len(spread))
	}
	if len(emails) != len(ids) || len(groups) != Groups {
		t.Errorf("got %d distinct emails and %d groups, want %d and %d", len(emails), len(groups), len(ids), Groups)
	}
	if got := MakeUser(1, 0); got != golden {
		t.Errorf("user 0 of seed 1 is %v, want %v: existing data sets would no longer match", got, golden)
	}
}

func TestVariedNamesHardlyRepeat(t *testing.T) {
	const users = 10_000
	names := map[string]bool{}
	for i := range uint64(users) {
		u := WithVariedName(MakeUser(1, i))
		names[u.Name] = true

		want := fmt.Sprintf("%s.%d@", strings.ToLower(strings.Replace(u.Name, " ", ".", 1)), i)
		if !strings.HasPrefix(u.Email, want) || !utf8.ValidString(u.Name) {
			t.Fatalf("got %+v, want a valid name, and an email that starts with %s", u, want)
		}
	}
	if len(names) < users*99/100 {
		t.Errorf("got %d distinct names among %d users", len(names), users)
	}
}

// golden is user 0 of seed 1.
var golden = User{ID: "26ac75e9-3dfe-43cd-b984-13d39219e49c", Name: "Xin Shannon", Email: "xin.shannon.0@example.com",
	Group: 134}

func TestOnlyMixesWithPatchesHaveAttributes(t *testing.T) {
	for name, mix := range Mixes {
		w := Prepare(Workload{Seed: 1, Users: 1, Records: 100, Mix: mix})
		created, patched := false, false
		for i := range uint64(200) {
			first, _ := LoadOperation(w, i, 0)
			op, _ := RunOperation(w, i, 0)
			created = created || first.User.Attributes+op.User.Attributes != ""
			patched = patched || op.Kind == OpPatch
		}
		if want := name == "attributes" || name == "credits" || name == "unique"; created != want || patched != want {
			t.Errorf("%s: creates attributes: %t, patches them: %t", name, created, patched)
		}
	}
}

func TestEveryCreatedUserIsAnAccount(t *testing.T) {
	for _, mix := range []string{"crud", "attributes"} {
		w := Prepare(Workload{Seed: 1, Users: 1, Records: 100, Mix: Mixes[mix], Accounts: true})
		for i := range w.Records {
			loaded, _ := LoadOperation(w, i, 0)
			op, _ := RunOperation(w, i, 0)
			if len(loaded.User.Attributes) < 600 || (len(op.User.Attributes) >= 600) != (op.Kind == OpCreate) {
				t.Fatalf("%s: got %+v and %+v", mix, loaded, op)
			}
		}
	}
}
