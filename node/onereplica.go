package main

import (
	"time"

	"tandem/shard"
)

// oneReplicaStatus is shard.OneReplica in STATUS and in the metrics.
type oneReplicaStatus struct {
	Since           time.Time `json:"since"` // when counting began; it changes when the node restarts
	ObservedSeconds float64   `json:"observedSeconds"`
	Seconds         float64   `json:"seconds"`
	LedShardSeconds float64   `json:"ledShardSeconds"`
}

// describeOneReplica converts counters that began at a time.
func describeOneReplica(c shard.OneReplica, since time.Time) oneReplicaStatus {
	return oneReplicaStatus{
		Since:           since.UTC(),
		ObservedSeconds: time.Duration(c.Observed).Seconds(),
		Seconds:         time.Duration(c.Any).Seconds(),
		LedShardSeconds: c.Led,
	}
}

// askOneReplica queries runViews, which owns the counters.
func askOneReplica(e *events) oneReplicaStatus {
	reply := make(chan oneReplicaStatus, 1)
	e.OneReplica <- reply

	return <-reply
}
