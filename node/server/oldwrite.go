package server

import (
	"tandem/internal/capability"
	"tandem/node/bus"
	"tandem/node/reserve"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/unique"
	"tandem/wire"
	"tandem/wire/peer"
)

// fieldsForVersion adapts the field bits of a write to its sender's protocol version. It clears the bits that the
// sender cannot have meant, and adds flags that tell the leader which features the sender does not know.
func fieldsForVersion(fields uint8, version uint64) uint8 {
	if version < capability.AttributeFrames {
		fields = fields&(wire.HasName|wire.HasEmail|wire.HasGroup) | shard.OldClient
	}
	if version < capability.PrivateAttributes { // the leader may know of private attributes before this node
		fields |= shard.NoPrivate
	}

	return fields
}

// mustReserveFor reports whether this node must reserve the unique values of a write, because its sender cannot.
func mustReserveFor(node *bus.Node, conn *bus.Conn, op wire.Op) bool {
	if conn.Codec.Version() >= capability.UniqueFrames || op == wire.Delete {
		return false
	}

	return len(node.State.Load().Constraints.List) > 0
}

// writeForOldGateway reserves the unique values of a write and applies it, for a gateway whose release cannot.
func writeForOldGateway(wiring *bus.Wiring, from bus.Caller, e *replica.Event) {
	c := &e.Change
	job := unique.Write(c.Op, &shard.Record{ID: c.ID, Email: c.Email, Group: c.Group})
	reply := reserve.Run(reserve.Wire(wiring), job, c, e.Deadline).Reply

	m := &wire.Message{Kind: wire.Outcome, ID: from.ID}
	peer.SetOutcome(m, &reply)
	m.Touched = max(m.Touched, 1)
	switch reply.Refusal {
	case 0: // not refused
	case shard.Unavailable: // the leader may still execute the write
		m = bus.ErrorFrame(from.ID, wire.AnswerLost, reply.Reason)
	default:
		m = bus.ErrorFrame(from.ID, bus.ErrorCodes[reply.Refusal], reply.Reason)
	}
	bus.Deliver(from.Conn, bus.Responses{Message: m})
}
