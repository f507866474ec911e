package server

import (
	"tandem/node/bus"
	"tandem/node/reserve"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/unique"
	"tandem/wire"
	"tandem/wire/peer"
)

// writeForOldGateway reserves the unique values of a write and applies it, for a gateway whose release cannot.
func writeForOldGateway(wiring *bus.Wiring, from bus.Caller, e *replica.Event) {
	c := &e.Change
	job := unique.Write(c.Op, &shard.Record{ID: c.ID, Email: c.Email, Group: c.Group})
	reply := reserve.Run(wiring, job, c, e.Deadline).Reply

	m := &wire.Message{Kind: wire.Outcome, ID: from.ID}
	peer.SetOutcome(m, &reply)
	m.Touched = max(m.Touched, 1)
	switch reply.Refusal {
	case 0:
	case shard.Unavailable: // the leader may still execute the write
		m = bus.ErrorFrame(from.ID, wire.AnswerLost, reply.Reason)
	default:
		m = bus.ErrorFrame(from.ID, bus.ErrorCodes[reply.Refusal], reply.Reason)
	}
	bus.Deliver(from.Conn, bus.Responses{Message: m})
}
