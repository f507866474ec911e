package workload

import (
	"fmt"
	"math"
	"strings"
	"testing"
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
