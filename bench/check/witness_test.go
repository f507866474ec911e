package check

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/anishathalye/porcupine"

	"tandem/bench/workload"
)

// crowded generates a linearizable history of one user with many concurrent reads and writes, some without a response.
func crowded(seed uint64, operations int) []porcupine.Operation {
	random, now := rand.New(rand.NewPCG(seed, 1)), workload.User{ID: "a", Name: "n0", Email: "e0", Group: 1}
	history := []porcupine.Operation{op(workload.OpCreate, 0, 1, now, 201, now, `"1-0"`)}
	for i := 1; i <= operations; i++ {
		// The operation takes effect at this time. Its call and its return are each up to 30 operations away.
		at := int64(100 + 10*i)
		from, to := at-random.Int64N(300), at+1+random.Int64N(300)
		tag := fmt.Sprintf(`"1-%d"`, len(history))
		if random.IntN(2) == 0 {
			history = append(history, op(workload.OpGet, max(2, from), to, workload.User{ID: "a"}, 200, now, "?"))
			continue
		}
		fields := workload.User{ID: "a", Name: fmt.Sprint("n", i)}
		if random.IntN(3) == 0 {
			fields = workload.User{ID: "a", Email: fmt.Sprint("e", i), Group: int64(i)}
		}
		now = workload.Merge(now, fields)
		if random.IntN(5) == 0 {
			history = append(history, op(workload.OpUpdate, max(2, from), Never, fields, 0, workload.User{}))
		} else {
			history = append(history, op(workload.OpUpdate, max(2, from), to, fields, 200, now, tag))
		}
	}
	last := "" // each read carries the ETag of the preceding write
	for i, o := range history {
		out := o.Output.(output)
		switch {
		case out.Status == 0:
			last = fmt.Sprintf(`"1-%d"`, i)
		case out.Tag == "?":
			out.Tag = last
			o.Output = out
			history[i] = o
		default:
			last = out.Tag
		}
	}
	return history
}

// proves reports whether findWitness alone shows that a history is linearizable.
func proves(history []porcupine.Operation) bool {
	required, _ := splitOptional(history)
	versions := make([][2]uint64, len(required))
	for i, o := range required {
		versions[i] = version(o.Output.(output).Tag)
	}
	return findWitness(required, versionOrder(required, versions), UserState{Known: true})
}

func TestETagOfA412DoesNotHideTheWitness(t *testing.T) {
	u := workload.User{ID: "a", Name: "n1"}
	renamed := workload.User{ID: "a", Name: "n2"}
	if !proves([]porcupine.Operation{op(workload.OpCreate, 1, 2, u, 201, u, "1"),
		op(workload.OpUpdate, 3, 9, u, 412, workload.User{}, "2", "1"), op(workload.OpUpdate, 4, 8, renamed, 200, renamed, "2")}) {
		t.Error("a 412 that was sent before the write of its ETag needs the exhaustive search")
	}
}

func TestVersionIsParsedWithAndWithoutClusterSuffix(t *testing.T) {
	for _, tag := range []string{`"3-17"`, `"3-17-5f3a9c01"`} {
		if got := version(tag); got != [2]uint64{3, 17} {
			t.Errorf("version(%s) = %v, want [3 17]", tag, got)
		}
	}
}

func TestHighlyConcurrentHistoriesAreDecided(t *testing.T) {
	proven := 0
	for seed := range uint64(20) {
		history := crowded(seed, 600)
		if proves(history) {
			proven++
		}
		// A stale read must never be accepted.
		i := slices.IndexFunc(history, func(o porcupine.Operation) bool { return o.Input.(input).Kind == workload.OpGet })
		stale := history[i]
		stale.Call, stale.Return = 1_000_000, 1_000_001
		if proves(append(slices.Clone(history), stale)) {
			t.Errorf("seed %d: a stale read was accepted", seed)
		}
	}
	if proven < 18 {
		t.Errorf("got %d of 20 histories proven, want at least 18", proven)
	}
}
