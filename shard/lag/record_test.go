package lag

import (
	"slices"
	"testing"
	"time"
)

const unit = int64(time.Second)

// lapseTwice records two lapses in close succession, the second at now.
func lapseTwice(r Record, now int64) Record {
	return NoteLapse(NoteLapse(r, now-unit/2, now-unit/2, unit), now, now, unit)
}

func TestProbationDoublesWithEachRelapseAndShrinksAgain(t *testing.T) {
	var r Record
	var got []int64
	for _, calm := range []int64{2, 2, 2, 2, 2, 25, 45} {
		now := r.Until + calm*unit
		r = lapseTwice(r, now)
		got = append(got, (r.Until-now)/unit)
	}

	if want := []int64{3, 6, 12, 24, 24, 12, 3}; !slices.Equal(got, want) {
		t.Errorf("got probations of %v s, want %v", got, want)
	}
}

func TestRareLapsesNeitherBeginNorProlongAProbation(t *testing.T) {
	for _, every := range []int64{2 * unit, 3 * unit, 6 * unit} {
		longest := lapseTwice(Record{Probation: 24 * unit}, 25*unit)
		for _, r := range []Record{{}, longest} {
			until := r.Until
			for now := 25*unit + every; now < 100*unit; now += every {
				r = NoteLapse(NoteLapse(r, now, now, unit), now-1, now+unit/10, unit) // each is noticed twice
			}
			if r.Until != until || !r.Recurs {
				t.Errorf("every %d s: got %+v, want recurring lapses and no probation after %d", every/unit, r, until)
			}
		}
	}
}

func TestOneLongFaultIsOneLapse(t *testing.T) {
	var r Record
	for now := 2 * unit; now < 60*unit; now += unit / 10 {
		if r = NoteLapse(r, unit, now, unit); OnProbation(r, now) {
			t.Fatalf("got %+v, want no probation", r)
		}
	}
}

func TestEquallySlowMachinesHaveNoLapses(t *testing.T) {
	for _, c := range []struct {
		waited, leastDelay int64
		want               bool
	}{{100, 0, false}, {120, 0, true}, {120, 10, false}, {300, 40, true}, {9000, 110, false}} {
		if got := IsLapse(c.waited, 110, c.leastDelay); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
