package peer

import (
	"tandem/shard"
	"tandem/wire"
)

// mismatches maps each handshake error code to the mismatch that it reports.
var mismatches = map[wire.Code]shard.Misfit{
	wire.WrongVersion:     shard.OtherVersion,
	wire.WrongCluster:     shard.OtherCluster,
	wire.WrongIncarnation: shard.OtherIncarnation,
	wire.WrongRing:        shard.OtherRing,
	wire.WrongShards:      shard.OtherShards,
	wire.WrongLease:       shard.OtherLease,
	wire.WrongName:        shard.OtherName,
	wire.WrongStore:       shard.OtherStore,
	wire.WrongCertificate: shard.OtherCertificate,
}

// CodeOf returns the error code for a handshake mismatch, or BadRequest for "".
func CodeOf(mismatch shard.Misfit) wire.Code {
	for code, m := range mismatches {
		if m == mismatch {
			return code
		}
	}
	return wire.BadRequest
}

// MisfitError means that the handshake failed because the two processes are incompatible.
type MisfitError struct {
	In      shard.Misfit // what differs; "" if the response was neither a welcome nor a handshake error
	Text    string       // the message, which gives both sides' values; written by the side that found the mismatch
	Refused bool         // the remote side found the mismatch
}

func (e MisfitError) Error() string { return e.Text }
