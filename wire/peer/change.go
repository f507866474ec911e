package peer

import (
	"tandem/shard"
	"tandem/wire"
)

// ChangeOf returns the change that a write frame requests. Of a get frame, it returns the id and the revision.
func ChangeOf(m *wire.Message) shard.Change {
	return shard.Change{Request: m.Request, Op: m.Op, Fields: m.Fields, ID: m.Record.ID, Name: m.Record.Name,
		Email: m.Record.Email, Group: m.Record.Group, Attributes: m.Record.Attributes, Created: m.Record.Created,
		Revision: m.Revision, Match: m.Match, Unless: m.Unless, If: m.If, Edits: m.Edits, Tokens: m.Tokens}
}

// RequestFrame is the inverse of ChangeOf. A change without an operation is a get.
func RequestFrame(s int, c *shard.Change) *wire.Message {
	m := &wire.Message{Kind: wire.Write, Shard: uint64(s), Request: c.Request, Op: c.Op, Fields: c.Fields,
		Record: shard.Record{ID: c.ID, Name: c.Name, Email: c.Email, Group: c.Group, Attributes: c.Attributes,
			Created: c.Created},
		Revision: c.Revision, Match: c.Match, Unless: c.Unless, If: c.If, Edits: c.Edits, Tokens: c.Tokens}
	if c.Op == 0 {
		m.Kind = wire.Get
	}

	return m
}

// SetOutcome puts the result of a reply into an outcome frame. A result that names a field has no user, and the frame
// has the field's name in place of the user's.
func SetOutcome(m *wire.Message, reply *shard.Reply) {
	m.Result = reply.Result
	m.Record = reply.Record
	m.Detail = reply.Detail
	m.Touched = uint64(reply.Touched)
	if shard.NamesField(m.Result) {
		m.Record.Name = reply.Field
	}
}

// OutcomeOf is the inverse of SetOutcome.
func OutcomeOf(m *wire.Message) shard.Reply {
	reply := shard.Reply{Result: m.Result, Record: m.Record, Detail: m.Detail, Touched: int(m.Touched)}
	if shard.NamesField(m.Result) {
		reply.Field = m.Record.Name
		reply.Record.Name = ""
	}

	return reply
}
