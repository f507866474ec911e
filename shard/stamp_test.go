package shard

import (
	"slices"
	"testing"
)

func TestStampAge(t *testing.T) {
	const s = int64(1e9)

	// The issuer is process 1. When its clock shows 100 s, that of the node, process 2, shows 500 s.
	stamp := NewStamp([]ClockSample{{1, 100 * s, 0, 0}, {2, 100 * s, 400 * s, 401 * s}}, 100*s, ClockOrigin)

	for name, c := range map[string]struct {
		sample    ClockSample
		now, want int64
	}{
		"the issuer":       {ClockSample{1, 103 * s, 0, 0}, 103 * s, 3 * s},
		"too old":          {ClockSample{1, 130 * s, 0, 0}, 130 * s, StampLife},
		"another gateway":  {ClockSample{2, 9 * s, 494 * s, 494 * s}, 9 * s, 3 * s},
		"an old sample":    {ClockSample{2, 3 * s, 494 * s, 494 * s}, 9 * s, 4 * s},
		"a delayed pong":   {ClockSample{2, 29 * s, 474 * s, 494 * s}, 29 * s, StampLife},
		"a restarted node": {ClockSample{3, 9 * s, 494 * s, 494 * s}, 9 * s, StampLife},
		"from the future":  {ClockSample{1, 50 * s, 0, 0}, 50 * s, StampLife},
	} {
		if got, ok := StampAge(stamp, []ClockSample{c.sample}, c.now); got != c.want || !ok {
			t.Errorf("%s: got %d, %t, want %d", name, got, ok, c.want)
		}
	}

	for _, text := range []string{"", "new", "a b", stamp[:20]} {
		if _, ok := StampAge(text, nil, 0); ok {
			t.Errorf("%q counts as a stamp", text)
		}
	}
}

func TestAStoppedClockDoesNotKeepAStampYoung(t *testing.T) {
	const s = int64(1e9)
	stamp := NewStamp([]ClockSample{{1, 0, 0, 0}, {2, 0, 0, 0}, {3, 0, 0, 0}}, 0, 0)

	for name, c := range map[string]struct{ now, second, third, want int64 }{
		"a node's":                   {16 * s, -15 * s, 0, StampLife},
		"the gateway's and a node's": {s, 0, 15 * s, StampLife},
		"briefly":                    {s, 4 * s, 4 * s, 5 * s},
	} {
		samples := []ClockSample{{1, c.now, 0, 0}, {2, c.now, c.second, c.second}, {3, c.now, c.third, c.third}}
		if got, _ := StampAge(stamp, samples, c.now); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestANodeThatOneGatewayCannotReachAgesNoStamp(t *testing.T) {
	const now = int64(600e9)
	cutOff := []ClockSample{{1, now, 0, 0}, {2, now, 0, 0}, {3, 0, 0, 0}}
	connected := []ClockSample{{4, now, 0, 0}, {2, now, 0, 0}, {3, now, 0, 0}}

	issued, _ := StampAge(NewStamp(cutOff, now, 0), connected, now)
	judged, _ := StampAge(NewStamp(connected, now, 0), cutOff, now)
	if issued != 0 || judged != 0 {
		t.Errorf("got the ages %d and %d for fresh stamps, want 0", issued, judged)
	}
}

func TestStampExpiry(t *testing.T) {
	for _, clocks := range []int{1, maxReadings + 1} {
		samples := slices.Repeat([]ClockSample{{1, 0, 0, 0}}, clocks)
		for reading, want := range map[int64]int64{0: 0, ClockOrigin + 5: ClockOrigin + 5 + StampLife} {
			stamp := NewStamp(samples, 0, reading)
			if _, ok := StampAge(stamp, samples, 0); !ok || StampExpiry(stamp) != want {
				t.Errorf("%s: got the expiry %d and valid = %t, want %d", stamp, StampExpiry(stamp), ok, want)
			}
		}
	}
	for _, text := range []string{"", "AAAA", "a b"} {
		if got := StampExpiry(text); got != 0 {
			t.Errorf("%q: got the expiry %d, want none", text, got)
		}
	}
}
