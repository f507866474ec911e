package shard

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/google/uuid"
)

// An erasure says that the versions of a user up to a position must never be restored (rule R115). It is a record in
// the user's shard, and its id is that of a reservation, only longer. So it is replicated, repaired and hidden from
// clients as one. The id has the position, which sorts a shard's erasures in log order, after its reservations.
//
//	ID     erasureMark, then the epoch and the LSN in hex
//	Name   ErasureHash of the user's id
//	Email  empty, or the ErasureOrigin of an erasure that a restore has passed on
//
// Its log entry also has the user's id, in Replaced, so that the feed can report it and the record need not keep it.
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

// ErasureOrigin is where an inherited erasure was made. Its position is one in that cluster's log, so it covers none of
// this cluster's versions. Only the hash is known, so it is stored in the shard of that.
type ErasureOrigin struct {
	Cluster uuid.UUID
	Position
}

const originFormat = "%s %d %d"

// FormatOrigin returns an origin as an erasure has it.
func FormatOrigin(o ErasureOrigin) string {
	return fmt.Sprintf(originFormat, o.Cluster, o.Epoch, o.LSN)
}

// OriginOf returns the origin of an erasure, and false if that is this cluster.
func OriginOf(erasure *Record) (o ErasureOrigin, isInherited bool) {
	var cluster string
	_, err := fmt.Sscanf(erasure.Email, originFormat, &cluster, &o.Epoch, &o.LSN)
	o.Cluster, _ = uuid.Parse(cluster)

	return o, err == nil
}

// EventOf returns an entry as the feed has it. An erasure becomes a delete of its user, with the hash as its name.
func EventOf(e *Entry) *Entry {
	if e.Replaced == "" || !IsErasure(e.ID) {
		return e
	}

	return &Entry{Result: Deleted, Epoch: e.Epoch, LSN: e.LSN, Wall: e.Wall, ID: e.Replaced, Name: e.Name}
}

// Erased has the LSN of the latest erasure of each hash, in some part of a shard's log.
type Erased map[string]uint64

// Withhold takes the users out of the events that are erased, and reports whether there were any (rule R129). Each
// keeps its position, like that of a reservation. A delete has no values, and stays.
func Withhold(events []Entry, erased Erased) (withheld bool) {
	for i := 0; i < len(events) && len(erased) > 0; i++ {
		e := &events[i]
		if e.Result != Deleted && !IsReservation(e.ID) && e.LSN < erased[ErasureHash(e.ID)] {
			*e = Entry{Result: e.Result, Epoch: e.Epoch, LSN: e.LSN, Wall: e.Wall, ID: ReservationMark}
			withheld = true
		}
	}

	return withheld
}
