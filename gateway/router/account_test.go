package router

import (
	"errors"
	"reflect"
	"testing"

	"tandem/gateway/metrics"
	"tandem/wire"
)

// TestAnAnswerToAnEarlierTry takes back what the tries after it were said to cost.
func TestAnAnswerToAnEarlierTry(t *testing.T) {
	w := &Router{metrics: metrics.New()}
	a := Timing{LastError: errors.New("silent"), Phases: []Phase{{"silence", 50}, {"connection", 20}}}
	got := closeAccount(w, a, retryState{}, [2]int{2, 1},
		Outcome{Message: &wire.Message{At: 60, Times: []uint64{0, 0, 0, 1}}}).Phases
	got[len(got)-1].Duration = 0 // it is the rest
	want := []Phase{{"silence", 50}, {PhaseGateway, 10}, {"queue", 0}, {"read", 0}, {"backup", 0}, {"disk", 1000},
		{onConnection, 0}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("found %v, expected %v", got, want)
	}
}
