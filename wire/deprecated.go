package wire

import "tandem/internal/capability"

// This file keeps the names from earlier releases that have since been replaced.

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

// The table in package capability has replaced the following names of protocol versions.

// Deprecated: protocol versions are an internal matter.
const Verifies = capability.Scrubs

// Deprecated: protocol versions are an internal matter.
const Resizes = capability.ClusterFrame

// Deprecated: protocol versions are an internal matter.
const Indexes = capability.IndexFrames

// Deprecated: protocol versions are an internal matter.
const SafeRepair = capability.SnapshotSizes

// Deprecated: protocol versions are an internal matter.
const Attributes = capability.AttributeFrames

// Deprecated: protocol versions are an internal matter.
const Unique = capability.UniqueFrames

// Deprecated: protocol versions are an internal matter.
const Selections = capability.Selections

// Deprecated: protocol versions are an internal matter.
const Recoveries = capability.RecoveryGreeting

// Deprecated: protocol versions are an internal matter.
const Affixes = capability.Affixes

// Deprecated: protocol versions are an internal matter.
const FieldIndexes = capability.FieldIndexFrames
