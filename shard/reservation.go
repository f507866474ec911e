package shard

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// Reservation assigns a unique value to a user (rule R68). It is stored, replicated and repaired as a Record, in the
// shard that its id hashes to, but no client ever sees it. Its owners are in the record's Name, and UpTo in its Group.
// Only this file knows that encoding.
type Reservation struct {
	Owners []string // several only while a check has found users that share the value
	Token  Token    // the first owner's, with the reservation's id and version
}

// ReservationOf returns the reservation that a record stores.
func ReservationOf(r *Record) Reservation {
	return Reservation{Owners(r), Token{Reservation: r.ID, Epoch: r.Epoch, LSN: r.LSN, UpTo: uint64(r.Group)}}
}

// ReserveFor returns the change that gives a reservation to some users, or deletes it if there are none. upTo is for
// the first user's token.
func ReserveFor(id string, owners []string, upTo uint64) Change {
	return Change{Op: Reserve, ID: id, Name: strings.Join(owners, ","), Group: int64(upTo)}
}

// ReservationIn is the inverse of ReserveFor.
func ReservationIn(c *Change) Reservation {
	r := Reservation{Token: Token{Reservation: c.ID, UpTo: uint64(c.Group)}}
	if c.Name != "" {
		r.Owners = strings.Split(c.Name, ",")
	}

	return r
}

// ReservationEntry returns the log entry that stores a reservation.
func ReservationEntry(r Reservation, result Result) Entry {
	return Entry{Result: result, ID: r.Token.Reservation, Name: strings.Join(r.Owners, ","), Group: int64(r.Token.UpTo)}
}

const (
	// ReservationMark begins the id of every reservation, and of no user. By itself, it stands for the write of a
	// reservation in an event log, which needs only its position.
	ReservationMark = "#"

	// ReservationPrefix is the first byte of a reservation's key. Reservations directly precede the users.
	ReservationPrefix = UserPrefix - 1

	// MaxOwners is the max number of owners of a reservation.
	MaxOwners = 8

	reservationHashBytes = 16
)

// ReservationID returns the id of the reservation for a value of a field. Emails are compared ignoring ASCII case.
// Values with equal hashes count as equal.
func ReservationID(field, value string) string {
	var space [160]byte
	text := append(append(append(space[:0], field...), 0), value...)
	for i := len(field); i < len(text) && field == EmailField; i++ {
		if text[i]-'A' < 26 {
			text[i] |= 0x20
		}
	}

	sum := sha256.Sum256(text)

	return string(hex.AppendEncode(append(space[:0], ReservationMark...), sum[:reservationHashBytes]))
}

// IsReservation reports whether the id of a record or an entry belongs to a reservation, and not to a user.
func IsReservation(id string) bool { return id != "" && id[0] == ReservationMark[0] }

// IsReservationID reports whether ReservationID can return id.
func IsReservationID(id string) bool {
	return IsReservation(id) && len(id) == 1+2*reservationHashBytes && strings.Trim(id[1:], "0123456789abcdef") == ""
}

// Owners returns the ids of the users that a reservation names.
func Owners(reservation *Record) []string { return strings.Split(reservation.Name, ",") }

// Token permits one user to take a value (rule R69). It is an alias, so that package wire can declare the same type.
type Token = struct {
	Reservation string // its id
	Epoch, LSN  uint64 // the version of the reservation
	UpTo        uint64 // the last epoch of the user's shard in which the token is valid
}

// The thresholds of SweepDue.
const (
	sweepSlack = 256                     // stale reservations that a shard of any size may keep
	sweepLeast = 60 * 1000 * 1000 * 1000 // min ns between two sweeps of a shard
	sweepMost  = 24 * 60 * sweepLeast    // max ns between them
)

// SweepDue reports whether a shard's stale reservations should be removed, idle ns after its last sweep (rule R73).
// Users and values are spread evenly, so a shard needs about one reservation per constraint for each of its own users.
func SweepDue(reserved, users uint64, constraints int, idle int64) bool {
	needed := users * uint64(constraints)
	tooMany := reserved > needed+needed/8+sweepSlack
	due := idle > sweepMost || (idle > sweepLeast && tooMany)

	return reserved > 0 && (constraints == 0 || due)
}
