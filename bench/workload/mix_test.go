package workload

import (
	"fmt"
	"math"
	"strings"
	"testing"
)

func TestAWorkloadIsAFunctionOfItsSeed(t *testing.T) {
	for name, mix := range Mixes {
		w := Prepare(Workload{Records: 1000, Seed: 5, Users: 9, Size: 40, Mix: mix})
		other := Prepare(Workload{Records: 1000, Seed: 6, Users: 9, Mix: mix})
		kinds, made, again, same := map[string]int{}, uint64(0), uint64(0), 0
		for i := range uint64(20_000) {
			var op, twin Operation
			op, made = RunOperation(w, i, made)
			if twin, again = RunOperation(w, i, again); op != twin || made != again {
				t.Fatalf("%s: operation %d is %+v, then %+v", name, i, op, twin)
			}
			kinds[op.Kind]++
			if twin, _ = RunOperation(other, i, again); op == twin {
				same++
			}
			if about := op.Kind != OpCount && op.Kind != OpList; about &&
				(op.User.ID != MakeUser(9, op.Key).ID || op.Key >= 1000+made) {
				t.Fatalf("%s: %+v", name, op)
			}
			if name := op.User.Name; name != "" && (!strings.Contains(name, fmt.Sprint("#", op.Number)) || len(name) < 40) {
				t.Fatalf("the name %q of operation %d", name, op.Number)
			}
		}
		for _, s := range mix.Shares {
			if got := float64(kinds[s.kind]) / 200; math.Abs(got-float64(s.percent)) > 2 {
				t.Errorf("%s: %.1f %% are %s, expected %d", name, got, s.kind, s.percent)
			}
		}
		if same > 15_000 {
			t.Errorf("%s: with another seed %d of 20000 operations are the same", name, same)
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
			t.Errorf("rank %d was hit %d times, expected %.0f", r, hits[r], want)
		}
	}
	if rank(z, math.MaxUint64) > 9999 {
		t.Error("a rank out of range")
	}
}
