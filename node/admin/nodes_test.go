package admin

import (
	"testing"
	"time"

	"tandem/node/bus"
	"tandem/node/nodetest"
	"tandem/shard/replica"
	"tandem/wire/textapi"
)

func TestMovesReportsEachLearner(t *testing.T) {
	const second = int64(time.Second)
	wiring := nodetest.Unopened(0)
	loop := bus.NewReplicaLoop()
	wiring.Loops = []*bus.ReplicaLoop{loop}

	for phase, stream := range map[string]replica.LearnerStream{
		"connecting": {Stored: 90, Users: 40},
		"snapshot":   {Stored: 90, Users: 40, Compared: true, Snapshot: true},
		"log":        {Stored: 90, Users: 40, Compared: true},
		"cutover":    {Stored: 90, Users: 40, Compared: true, Near: true},
	} {
		state := replica.State{Shard: 6, Name: "db-0", Peer: "db-1",
			Learner: &replica.Learner{Node: 3, Name: "db-3", Since: second, LearnerStream: stream}}
		state.Log.Applied = 100
		go func() { <-loop.Inspect <- []bus.ReplicaInfo{{}, {State: state, Users: 70, Now: 3 * second}} }()

		want := textapi.Progress{Move: textapi.Move{Shard: 6, From: "db-1", To: "db-3", Active: true}, Phase: phase,
			Users: 70, SentUsers: 40, Lag: 10, Seconds: 2, Stalled: "db-3 cannot be reached from db-0"}
		if got := handleMoves(wiring, nil).([]textapi.Progress); len(got) != 1 || got[0] != want {
			t.Errorf("got %+v, want only %+v", got, want)
		}
	}
}
