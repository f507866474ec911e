package auth

import (
	"slices"
	"strings"
)

// Roles, as indexes into Roles. Each includes the ones before it.
const (
	None = iota - 1
	Monitor
	Read
	Write
	Admin
)

// Roles lists the names of the roles.
var Roles = []string{"monitor", "read", "write", "admin"}

// grantNames lists, for errors, the words for which parseGrant returns a role.
const grantNames = "monitor, read, write, admin, read+private or write+private"

// grant is what a token allows.
type grant struct {
	role    int
	Private bool // whether the role extends to private attributes
}

// noGrant allows nothing.
var noGrant = grant{role: None}

// parseGrant parses a role with an optional "+private", or the bare "private" that a JWT may list beside its role. It
// returns noGrant for any other word.
func parseGrant(word string) grant {
	if word == "private" {
		return grant{None, true}
	}

	name, private := strings.CutSuffix(word, "+private")
	role := slices.Index(Roles, name)
	if private && role < Read {
		return noGrant
	}

	return grant{role, private || role == Admin}
}
