package shard

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
)

// Index identifies a secondary index. Each shard indexes its own users.
type Index uint8

// The indexes.
const (
	EmailIndex Index = iota
	GroupIndex
	NumIndexes
)

// IndexNames has the name of each index. It never changes.
var IndexNames = [NumIndexes]string{"email", "group"}

// ErrIndexName means that no index has the given name.
var ErrIndexName = errors.New("unknown index")

// IndexSet has one bit for each index.
type IndexSet uint8

// IndexBit returns the set that has only the index i.
func IndexBit(i Index) IndexSet { return 1 << i }

// HasIndex reports whether a set has the index i.
func HasIndex(set IndexSet, i Index) bool { return set>>i&1 == 1 }

// Before holds a user's indexed values from before an update or a delete. A replica uses them to find the index records
// to remove, without reading the user (rule R54). It is an alias, so that an Entry converts to the entry type of
// package wire.
type Before = struct {
	Known     bool // the other fields are set; false for a create, or if the leader had no index enabled
	EmailHash uint32
	Group     int64
}

// EmailHash returns the number under which an email is indexed: the low half of the xxhash64 of the email in ASCII
// lower case, or 1 if that is 0. An empty email is not indexed, and has the hash 0.
func EmailHash(email string) uint32 {
	if email == "" {
		return 0
	}

	var scratch [128]byte // keeps all but the longest emails off the heap
	lower := append(scratch[:0], email...)
	lowerASCII(lower)

	return max(uint32(xxhash.Sum64(lower)), 1)
}

// MaxEmailMatches is the max number of users with one email that a query finds in a shard. The limit exists because the
// index stores only hashes, so every match must be read and compared, even for a count.
const MaxEmailMatches = 1000

// Filter selects the users that have an email, a group, or both. The zero value selects all users.
type Filter struct {
	Fields uint8 // HasEmail, HasGroup, or both
	Email  string
	Group  int64
}

// IndexFor returns the index that serves a filter. If the filter has both fields, that is the email index, because an
// email selects fewer users than a group.
func IndexFor(f *Filter) Index {
	if f.Fields&HasEmail != 0 {
		return EmailIndex
	}

	return GroupIndex
}

// Matches reports whether a filter selects a user. Emails match ignoring ASCII case.
func Matches(f *Filter, email string, group int64) bool {
	switch {
	case f.Fields&HasGroup != 0 && group != f.Group:
		return false
	case f.Fields&HasEmail == 0:
		return true
	case len(email) != len(f.Email):
		return false
	}

	for i := range len(email) {
		a, b := email[i], f.Email[i]
		isLetter := 'a' <= a|caseBit && a|caseBit <= 'z'
		differsOnlyInCase := isLetter && a^b == caseBit
		if a != b && !differsOnlyInCase {
			return false
		}
	}

	return true
}

// ParseIndexes returns the indexes in a comma-separated list of names, which may be empty, or an ErrIndexName.
func ParseIndexes(list string) (set IndexSet, err error) {
	if list == "" {
		return 0, nil
	}

	for name := range strings.SplitSeq(list, ",") {
		i := slices.Index(IndexNames[:], strings.TrimSpace(name))
		if i < 0 {
			return 0, fmt.Errorf("%w %q: expected one or more of %s", ErrIndexName, name,
				strings.Join(IndexNames[:], ","))
		}
		set |= IndexBit(Index(i))
	}

	return set, nil
}
