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
	role    int  // None, or an index into Roles
	Private bool // whether the role extends to private attributes
}

// noGrant allows nothing.
var noGrant = grant{role: None}

// parseGrant returns all that some words grant. A word is a role with an optional "+private", or the bare "private"
// that a JWT may list beside its role. Without such a word, it returns noGrant.
func parseGrant(words ...string) grant {
	all := noGrant
	for _, word := range words {
		name, private := strings.CutSuffix(word, "+private")
		role := slices.Index(Roles, name) // None if there is no such role

		switch {
		case word == "private":
			all.Private = true
		case private && role < Read:
			// Only a role that reads users can extend to their private attributes, so the word is invalid.
		default:
			all.role = max(all.role, role)
			all.Private = all.Private || private || role == Admin
		}
	}

	return all
}
