package report

import (
	"strings"
	"testing"

	"tandem/bench/check"
	"tandem/bench/load"
)

func TestTheMedianOfTheRoundsIsJudged(t *testing.T) {
	baseline := []load.Throughput{{Rate: 100}, {Rate: 100}, {Rate: 200}}
	for want, measured := range map[int][]load.Throughput{
		check.ExitPass:   {{Rate: 96}, {Rate: 10, Busy: 1}, {Rate: 180}},
		check.ExitAssert: {{Rate: 96}, {Rate: 10}, {Rate: 179}},
		check.ExitLagged: {{Rate: 96, Busy: 1}, {Rate: 10, Busy: 1}, {Rate: 180}},
	} {
		text, v := JudgeRatio("creates", 0.9, baseline, measured)
		if v.Code != want || !strings.Contains(text, "0.10 to 0.96") {
			t.Errorf("got code %d and %q, want code %d and the range of the rounds", v.Code, text, want)
		}
	}
}
