package shard

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"strings"

	"github.com/google/uuid"
)

// An erasure says that the versions of a user up to a position must never be restored (rule R115). It is a record in
// the user's shard, and its id is that of a reservation, only longer. So it is replicated, repaired and hidden from
// clients as one. The id has the position, which sorts a shard's erasures in log order, after its reservations.
//
//	ID    erasureMark, then the epoch and the LSN in hex
//	Name  ErasureHash of the user's id
const (
	erasureMark  = ReservationMark + "ffffffffffffffff"
	erasureBytes = 24 // of an id, when its hex digits are decoded
)

// ErasureHash returns what the cluster and its backups keep of an erased id. It has the form of a UUID, which the
// store packs.
func ErasureHash(id string) string {
	return uuid.NewHash(sha256.New(), uuid.Nil, []byte(id), 8).String()
}

// ErasureID returns the id of the erasure at a position of its shard's log.
func ErasureID(at Position) string {
	position := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, at.Epoch), at.LSN)

	return erasureMark + hex.EncodeToString(position)
}

// IsErasure reports whether the id of a record or an entry belongs to an erasure. IsReservation is then true too.
func IsErasure(id string) bool {
	return len(id) == len(ReservationMark)+2*erasureBytes && strings.HasPrefix(id, erasureMark)
}
