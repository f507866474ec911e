package admit

import "testing"

func TestOnlyARefusalStartsPacing(t *testing.T) {
	if p := Adjust(Pace{}, 1e9, 3e9, false); p != (Pace{}) {
		t.Errorf("after a slow response: %+v", p)
	}

	var p Pace
	for i := range int64(500) { // one stall
		p = Adjust(p, 1e9+i, 2e9+i, true)
	}
	for _, now := range []int64{2.001e9, 2.049e9} {
		if got := NextBurst(&p, now); got != 2.05e9 {
			t.Errorf("a request at %d leaves at %d", now, got)
		}
	}
}

func TestPacingLastsAsLongAsTheOverload(t *testing.T) {
	for name, test := range map[string]struct{ took, after, interval int64 }{
		"overloaded": {150e6, 60e9, maxInterval},
		"recovered":  {2e6, 0.5e9, 0},
		"slow disk":  {70e6, paceFor, 0},
	} {
		p := Adjust(Pace{}, 0, 0, true)
		for now := int64(0); now < test.after; {
			sent := NextBurst(&p, now)
			if sent < now || sent > now+maxInterval {
				t.Fatalf("%s: a request at %d leaves at %d", name, now, sent)
			}
			now = sent + test.took
			p = Adjust(p, sent, now, false)
		}
		if p.interval != test.interval {
			t.Errorf("%s: got %+v, want an interval of %d", name, p, test.interval)
		}
	}
}
