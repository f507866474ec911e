package shard

import (
	"testing"
	"time"

	"tandem/shard/space"
)

func TestAgesCountOnlyRunningTime(t *testing.T) {
	a := GrowOlder(Ages{}, 5e9, []string{"old", "gone"}, nil)
	a = GrowOlder(a, 2e9, []string{"old", "new"}, nil)
	a = GrowOlder(a, int64(13*time.Hour), []string{"old", "new", "gone"}, nil) // the machine was suspended

	for name, want := range map[string]int64{"old": 2e9 + maxAgeStep, "new": maxAgeStep, "gone": 0, "unknown": 0} {
		if got := AgeOf(a, name); got != want {
			t.Errorf("%s has the age %d, want %d", name, got, want)
		}
	}
}

// The log gets an event each minute for a week.
func TestEventsExpireWhateverTheirDates(t *testing.T) {
	const minutes, date = 7 * 24 * 60, 1_800_000_000_000

	var a Ages
	for lsn := uint64(1); lsn <= minutes; lsn++ {
		a = GrowOlder(a, 60e9, nil, map[int]LogTail{0: {Position{Epoch: 1, LSN: lsn}, date}})
	}
	if n := len(a.Logs[0].Marks); n > 400 {
		t.Errorf("%d marks are kept", n)
	}

	for _, retention := range []uint64{1, 60, 24 * 60, 6 * 24 * 60} {
		x := ExpiryOf(a, 0, space.Retention{For: int64(retention) * 60e9})
		young := Entry{Epoch: 1, LSN: minutes - retention + 1, Wall: 1}
		old := Entry{Epoch: 1, LSN: minutes - retention - retention/markPrecision, Wall: 2 * date}
		afterLoss := Entry{Epoch: 2, LSN: 1}
		if IsExpired(x, &young) || !IsExpired(x, &old) || IsExpired(x, &afterLoss) {
			t.Errorf("with a retention of %d minutes: got %+v", retention, x)
		}
	}
	if IsExpired(ExpiryOf(a, 0, space.Retention{For: space.Forever}), &Entry{Epoch: 1, LSN: 1}) {
		t.Error("an event that is kept for ever has expired")
	}
}

func TestInheritedEventsKeepTheirAge(t *testing.T) {
	end := Position{Epoch: 1, LSN: 9}
	a := GrowOlder(Ages{}, 1e9, nil, map[int]LogTail{0: {end, 100_000}})
	a = GrowOlder(a, 10e9, nil, map[int]LogTail{0: {end, 900_000}}) // the wall clock has jumped

	x := ExpiryOf(a, 0, space.Retention{For: 60e9})
	if !IsExpired(x, &Entry{Epoch: 1, LSN: 1, Wall: 49_999}) || IsExpired(x, &Entry{Epoch: 1, LSN: 2, Wall: 50_000}) {
		t.Errorf("got %+v, want the events before 50000", x)
	}
}
