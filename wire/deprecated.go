package wire

// This file keeps the names from the first release that have since been replaced.

// Deprecated: use Most, or the Version of a connection's Codec.
const Version = Most

// Deprecated: use Uint32Byte.
const Mark = Uint32Byte

// Deprecated: use StreamError.
const Trouble = StreamError

// Deprecated: use AnswerLost.
const Lost = AnswerLost

// Deprecated: use IsUnhealthy.
const IsSick = IsUnhealthy

// Deprecated: use LogPosition.
type Place = LogPosition

// Deprecated: use Claim.
type Vow = Claim

// AppendFrame appends a frame of the highest protocol version.
//
// Deprecated: use the Codec negotiated for the connection.
func AppendFrame(b []byte, m *Message) []byte {
	return NewCodec().AppendFrame(b, m)
}

// Decode reads a frame of the highest protocol version.
//
// Deprecated: use the Codec negotiated for the connection.
func Decode(m *Message, body []byte) error {
	return NewCodec().Decode(m, body)
}
