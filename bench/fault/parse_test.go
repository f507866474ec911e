package fault

import (
	"strings"
	"testing"
	"time"
)

// For any input, the parser returns either an error or sorted steps within the run that survive a round trip.
func FuzzFaults(f *testing.F) {
	for _, text := range []string{"kill db-1 at 10s; start db-1 at 70s", "pause db-0 at 5s for 800ms",
		"cut db-0 from db-1 at 5s for 2s", "cut db-0 to peers at 5s", "refuse db-0 from gateway at 5s",
		"heal at 9s", "random at 5s", "random every 10s", "random every 1ns", "kill db-1 at 2562047h for 2562047h",
		";;", "random", "cut x from", "kill at 1s", "random at -5s"} {
		f.Add(text, int64(time.Minute))
	}
	f.Fuzz(func(t *testing.T, text string, length int64) {
		names := []string{"db-0", "db-1", "db-2"}
		steps, err := ParseTimeline(text, 1, names, time.Duration(length))
		if err != nil && steps != nil {
			t.Errorf("%v, and yet %d steps", err, len(steps))
		}
		for i, s := range steps {
			if s.At < 0 || s.At > time.Duration(length) || i > 0 && s.At < steps[i-1].At {
				t.Errorf("step %d, %s, at %v of %v", i, s.Text(), s.At, time.Duration(length))
			}
			if again, _, err := parseStep(strings.Fields(s.Text() + " at " + s.At.String())); err != nil || again != s {
				t.Errorf("%q is read as %+v: %v", s.Text(), again, err)
			}
		}
	})
}

func TestARecoveryHasNoDuration(t *testing.T) {
	for _, text := range []string{"start db-1 at 5s for 2s", "resume db-1 at 5s for 2s", "heal at 5s for 2s"} {
		if _, err := ParseTimeline(text, 1, nil, time.Minute); err == nil || !strings.Contains(err.Error(), "takes no 'for'") {
			t.Errorf("%s: %v", text, err)
		}
	}
}
