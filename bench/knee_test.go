package main

import (
	"fmt"
	"testing"

	"tandem/bench/cluster"
	"tandem/bench/report"
	"tandem/bench/verdict"
)

func TestKneesAreJudged(t *testing.T) {
	lost := fmt.Errorf("%w: gone", cluster.ErrFault)
	for _, c := range []struct {
		name string
		s    search
		code int
		best float64
	}{
		{"a knee", search{Tries: []report.KneeAttempt{{Rate: 500}, {Rate: 1000}, {Rate: 2000, Failure: "late"},
			{Rate: 1500, Failure: "late"}}}, verdict.ExitPass, 1000},
		{"the generator's own", search{Tries: []report.KneeAttempt{{Rate: 500}, {Rate: 1000, Failure: "late"},
			{Rate: 750, Failure: "lagged", GeneratorLimited: true}}}, verdict.ExitLagged, 500},
		{"none", search{Tries: []report.KneeAttempt{{Rate: 500, Failure: "late"}}}, verdict.ExitBudget, 0},
		{"broken off", search{Tries: []report.KneeAttempt{{Rate: 500}, {Rate: 1000, Failure: "gone"}}, Err: lost}, verdict.ExitUsage, 500},
		{"wrong answers", search{Tries: []report.KneeAttempt{{Rate: 500, Wrong: "status 400"}}, Err: lost}, verdict.ExitWrong, 0},
	} {
		if best, v := judgeKnee(c.s); v.Code != c.code || best.Rate != c.best {
			t.Errorf("%s: %+v, %+v", c.name, best, v)
		}
	}
}
