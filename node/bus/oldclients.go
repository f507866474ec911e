package bus

import (
	"tandem/internal/capability"
	"tandem/shard"
	"tandem/wire"
)

// ForVersion returns the frame to send in place of a response, on a connection with the given protocol version. Earlier
// versions cannot carry attributes, and a user without them would be a wrong result, so such a client gets an error
// instead (rule R66). ForVersion may modify m.
func ForVersion(m *wire.Message, version uint64) *wire.Message {
	if version >= capability.AttributeFrames {
		return m
	}

	switch m.Kind {
	case wire.Error:
		if m.Code == wire.Unsupported {
			m.Code = wire.BadRequest
		}

	case wire.Outcome: // of a rejected write, the client needs only the version
		switch {
		case m.Record.Attributes != "" && !shard.IsRejection(m.Result):
			return ErrorFrame(m.ID, wire.BadRequest, shard.HiddenAttributes(m.Record.ID))
		case m.Result == wire.Unreserved: // this node had not learned the constraint, so it did not reserve the value
			return ErrorFrame(m.ID, wire.Busy, "the unique constraints are changing")
		case m.Result == wire.Taken: // the only result for which such a gateway responds with 409
			m.Result = wire.Exists
		}

	case wire.Page, wire.Matches:
		for i := range m.Records {
			switch {
			case m.Records[i].Attributes == "":
			case m.Kind == wire.Page: // after BadRequest, an old gateway would try again until its deadline
				return ErrorFrame(m.ID, wire.Stuck, shard.HiddenAttributes(m.Records[i].ID))
			default: // the counts are right, and the users are optional
				m.Records = nil
				return m
			}
		}
	}

	return m
}
