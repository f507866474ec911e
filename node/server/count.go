package server

import (
	"fmt"
	"time"

	"tandem/node/bus"
	"tandem/node/framing"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/wire"
)

// replicaTimeout is how long a count or a list waits for the replicas: a backup's answer may have to wait for its leader
// (rule R2).
const replicaTimeout = 200 * time.Millisecond

// countShards asks the replicas of the shards in m.Set and answers with their counts.
func countShards(replicas *bus.Replicas, conn *bus.Conn, m *wire.Message) {
	replies, events := make([]chan shard.Reply, len(m.Set)), make([]*replica.Event, len(m.Set))
	for i, s := range m.Set {
		replies[i] = make(chan shard.Reply, 1)
		events[i] = &replica.Event{Kind: replica.CountAsked, Shard: int(s), Caller: replies[i]}
	}
	bus.SendRequests(replicas, events)
	late := time.NewTimer(replicaTimeout)
	defer late.Stop()
	frame := &wire.Message{Kind: wire.Counts, ID: m.ID}
	for i, s := range m.Set {
		select {
		case reply := <-replies[i]:
			if reply.Refusal != 0 {
				bus.Deliver(conn, bus.Responses{Message: &wire.Message{Kind: wire.Error, ID: m.ID,
					Code: framing.ErrorCodes[reply.Refusal],
					Text: fmt.Sprintf("shard %d: %s", s, reply.Reason)}})
				return
			}
			frame.Counts = append(frame.Counts, wire.ShardCount{Shard: s, Users: reply.Users})
		case <-late.C:
			bus.Deliver(conn, bus.Responses{Message: tooLate(m.ID)})
			return
		}
	}
	bus.Deliver(conn, bus.Responses{Message: frame})
}

func tooLate(id uint64) *wire.Message {
	return &wire.Message{Kind: wire.Error, ID: id, Code: wire.Unavailable,
		Text: "the shard's leader has not confirmed in time what this backup holds"}
}
