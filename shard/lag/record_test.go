package lag

import (
	"slices"
	"testing"
	"time"
)

const unit = int64(time.Second)

func TestProbationDoublesWithEachRelapse(t *testing.T) {
	var r Record
	var got []int64
	for now := unit; len(got) < 6; now = r.Until + unit {
		r = NoteLapse(r, now, now, unit)
		got = append(got, (r.Until-now)/unit)
	}
	if want := []int64{0, 3, 6, 12, 24, 24}; !slices.Equal(got, want) {
		t.Errorf("got probations of %v s, want %v", got, want)
	}

	calm := r.Until + (forgiveAfter+1)*unit
	if r = NoteLapse(r, calm, calm, unit); OnProbation(r, calm) {
		t.Errorf("got %+v, want a lapse after a long calm to be an ordinary fault", r)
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
