package router

import (
	"errors"
	"reflect"
	"testing"

	"tandem/wire"
)

func TestResponseToEarlierAttemptDropsLaterPhases(t *testing.T) {
	op := &Operation{progress: progress{
		stepProgress: stepProgress{sent: 1},
		retries:      2,
		timing:       Timing{LastError: errors.New("timeout"), Phases: []Phase{{"silence", 50}, {"connection", 20}}},
		Outcome:      Outcome{Message: &wire.Message{At: 60, Times: []uint64{0, 0, 0, 1}}},
	}}

	got := finishTiming(&Router{metrics: NoMetrics()}, &ViewSet{Nodes: make([]Node, 1)}, op, 0).Phases
	got[len(got)-1].Duration = 0 // ignore the last phase, which takes whatever time remains
	want := []Phase{{"silence", 50}, {PhaseGateway, 10}, {"queue", 0}, {"read", 0}, {"backup", 0}, {"disk", 1000},
		{phaseLink, 0}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got phases %v, want %v", got, want)
	}
}
