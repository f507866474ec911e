package replicas

import (
	"time"

	"tandem/node/bus"
	"tandem/node/store"
	"tandem/shard/replica"
)

// doubtInterval is the time between two inspections of the replicas.
const doubtInterval = 100 * time.Millisecond

// RunDoubts keeps the saved list of doubtful replicas current until it is empty, so that the next start does not wait
// for a comparison that has been made (rule R102).
func RunDoubts(handles *bus.Replicas, db store.DB, saved []int) {
	for len(saved) > 0 {
		time.Sleep(doubtInterval)

		var left []int
		for _, info := range bus.InspectReplicas(handles) {
			if replica.IsDoubtful(&info.State) {
				left = append(left, info.State.Shard)
			}
		}
		if len(left) < len(saved) && store.SaveDoubts(db, left) == nil { // the WAL's loop reports a failing disk
			saved = left
		}
	}
}
