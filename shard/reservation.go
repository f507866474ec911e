package shard

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// Reservation assigns a unique value to a user (rule R68). It lives in the shard that its id hashes to, and no client
// ever sees it.
//
// A shard stores, replicates and repairs only records, so a reservation is encoded as one. Only this file knows how:
//
//	ID          Token.Reservation
//	Epoch, LSN  Token.Epoch and Token.LSN
//	Name        Owners, joined by ownerSeparator
//	Group       Token.UpTo
type Reservation struct {
	Owners []string // several only while a check has found users that share the value
	Token  Token    // the first owner's, with the reservation's id and version
}

// ownerSeparator cannot occur in a user id.
const ownerSeparator = ","

// ReservationOf returns the reservation that a record stores.
func ReservationOf(r *Record) Reservation {
	token := Token{Reservation: r.ID, Epoch: r.Epoch, LSN: r.LSN, UpTo: uint64(r.Group)}

	return Reservation{Owners: Owners(r), Token: token}
}

// ReserveFor returns the change that gives a reservation to some users, or deletes it if there are none. upTo is for
// the first user's token.
func ReserveFor(id string, owners []string, upTo uint64) Change {
	return Change{Op: Reserve, ID: id, Name: strings.Join(owners, ownerSeparator), Group: int64(upTo)}
}

// ReservationIn is the inverse of ReserveFor.
func ReservationIn(c *Change) Reservation {
	r := Reservation{Token: Token{Reservation: c.ID, UpTo: uint64(c.Group)}}
	if c.Name != "" {
		r.Owners = strings.Split(c.Name, ownerSeparator)
	}

	return r
}

// ReservationEntry returns the log entry that stores a reservation.
func ReservationEntry(r Reservation, result Result) Entry {
	owners := strings.Join(r.Owners, ownerSeparator)

	return Entry{Result: result, ID: r.Token.Reservation, Name: owners, Group: int64(r.Token.UpTo)}
}

const (
	// ReservationMark begins the id of every reservation, and of no user. By itself, it stands for the write of a
	// reservation in an event log, which needs only its position.
	ReservationMark = "#"

	// ReservationPrefix is the first byte of a reservation's key. Reservations directly precede the users.
	ReservationPrefix = UserPrefix - 1

	// MaxOwners is the max number of owners of a reservation.
	MaxOwners = 8

	reservationHashBytes = 16 // how much of the SHA-256 an id has
)

// ReservationID returns the id of the reservation for a value of a field. Emails are compared ignoring ASCII case.
// Values with equal hashes count as equal.
func ReservationID(field, value string) string {
	var scratch [160]byte // keeps all but the longest values off the heap

	// The hash covers the field, a zero byte and the value.
	text := append(scratch[:0], field...)
	text = append(text, 0)
	text = append(text, value...)
	if field == EmailField {
		lowerASCII(text[len(field):])
	}
	sum := sha256.Sum256(text)

	id := append(scratch[:0], ReservationMark...)

	return string(hex.AppendEncode(id, sum[:reservationHashBytes]))
}

// IsReservation reports whether the id of a record or an entry belongs to a reservation, and not to a user.
func IsReservation(id string) bool { return id != "" && id[0] == ReservationMark[0] }

// IsReservationID reports whether ReservationID can return id.
func IsReservationID(id string) bool {
	digits, marked := strings.CutPrefix(id, ReservationMark)

	return marked && len(digits) == 2*reservationHashBytes && strings.Trim(digits, "0123456789abcdef") == ""
}

// Owners returns the ids of the users that a reservation names.
func Owners(reservation *Record) []string { return strings.Split(reservation.Name, ownerSeparator) }

// Token permits one user to take a value (rule R69). It is an alias, so that package wire can declare the same type.
type Token = struct {
	Reservation string // its id
	Epoch, LSN  uint64 // the version of the reservation
	UpTo        uint64 // the last epoch of the user's shard in which the token is valid
}
