package shard

import (
	"errors"
	"fmt"
	"unicode/utf8"

	"tandem/shard/internal/base"
)

// MaxID is the max length of a user id in bytes.
const MaxID = 128

// ErrID means that a user id is invalid.
var ErrID = errors.New("bad id")

// MaxText is the max size of a user's name, email and attributes together, in bytes of UTF-8.
const MaxText = base.MaxText

// MaxTime is the latest creation time that a user can have, in ms since 1970: the last one that RFC 3339 can express.
const MaxTime = 253402300799999

// ErrText means that a name or an email is invalid.
var ErrText = errors.New("bad text")

// CheckText returns an ErrText unless name and email are valid UTF-8 of at most MaxText bytes together.
func CheckText(name, email string) error {
	if n := len(name) + len(email); n > MaxText {
		return fmt.Errorf("%w: expected at most %d bytes of name and email together, found %d", ErrText, MaxText, n)
	}
	if !utf8.ValidString(name) || !utf8.ValidString(email) {
		return fmt.Errorf("%w: expected name and email in UTF-8", ErrText)
	}

	return nil
}

// CheckID returns an ErrID unless id is 1 to 128 characters of [A-Za-z0-9._~-] and can be the last segment of a URL.
// That excludes "." and "..", which clients normalize away (RFC 3986, section 5.2.4), and "count" and "changes", which
// are reserved for other routes.
func CheckID(id string) error {
	if len(id) == 0 || len(id) > MaxID {
		return fmt.Errorf("%w: expected 1 to %d characters, found %d", ErrID, MaxID, len(id))
	}

	switch id {
	case "count":
		return fmt.Errorf(`%w: "count" is reserved for the path of the user count`, ErrID)
	case "changes":
		return fmt.Errorf(`%w: "changes" is reserved for the path of the change feed`, ErrID)
	case ".", "..":
		return fmt.Errorf("%w: %q cannot be a segment of a URL path", ErrID, id)
	}

	for i := range len(id) {
		c := id[i]
		if isIDCharacter(c) {
			continue
		}

		if c == '@' {
			return fmt.Errorf("%w: expected only letters, digits and . _ ~ -, found '@' at offset %d; to find a user by "+
				"email, list users with the query parameter email", ErrID, i)
		}
		return fmt.Errorf("%w: expected only letters, digits and . _ ~ -, found %q at offset %d", ErrID, c, i)
	}

	return nil
}

// isIDCharacter reports whether c needs no escape in a URL (RFC 3986, section 2.3).
func isIDCharacter(c byte) bool {
	switch c {
	case '.', '_', '~', '-':
		return true
	}

	lower := c | caseBit
	isLetter := 'a' <= lower && lower <= 'z'
	isDigit := '0' <= c && c <= '9'

	return isLetter || isDigit
}

// IsLegacyID reports whether id was valid in the older data format 2, but is rejected by CheckID. A cluster migrated
// from that format may have a user with such an id, which can be read, updated and deleted, but not created.
func IsLegacyID(id string) bool { return id == "changes" || id == "." || id == ".." }
