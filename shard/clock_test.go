package shard

import "testing"

func TestResumeClock(t *testing.T) {
	const day = 86400 * second
	saved := SavedClock{Reading: ClockOrigin + day, Uptime: 100 * second, Wall: 9 * day}

	for name, c := range map[string]struct{ uptime, wall, want int64 }{ // each as the change since the save
		"a restart":                      {5 * second, 5 * second, 5 * second},
		"a reboot":                       {-90 * second, 60 * second, SaveClockEvery},
		"a machine with a longer uptime": {day, 7 * second, 7 * second},
		"a wall clock that has leapt":    {5 * second, day, 5 * second},
		"a wall clock that was set back": {5 * second, -day, SaveClockEvery},
	} {
		if got := ResumeClock(saved, saved.Uptime+c.uptime, saved.Wall+c.wall) - saved.Reading; got != c.want {
			t.Errorf("%s: the clock has advanced by %d ns, want %d ns", name, got, c.want)
		}
	}

	if got := ResumeClock(SavedClock{}, day, day); got != ClockOrigin {
		t.Errorf("a new store: got %d, want ClockOrigin", got)
	}
}

func TestPeriodOf(t *testing.T) {
	const expiry, first = ClockOrigin, ClockOrigin - RememberFor

	for name, c := range map[string]struct {
		deadline, abandoned int64
		want                Period
	}{
		"the first attempt":                {expiry - 9, 0, Period{first, expiry - 9}},
		"a deadline after the expiry":      {expiry + 9, 0, Period{first, expiry}},
		"after an abandoned attempt":       {expiry - 5, expiry - 9, Period{expiry - 8, expiry - 5}},
		"after one that lasted to the end": {expiry + 9, expiry, Period{expiry + 1, expiry}},
	} {
		if got := PeriodOf(expiry, c.deadline, c.abandoned); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
