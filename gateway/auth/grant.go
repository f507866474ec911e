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
const grantNames = "monitor, read, write, admin, read+private, write+private, write+erase or write+private+erase"

// grant is what a token allows.
type grant struct {
	role    int  // None, or an index into Roles
	Private bool // whether the role extends to private attributes
	erase   bool // whether the role extends to erasures
}

// noGrant allows nothing.
var noGrant = grant{role: None}

// parseGrant returns all that some words grant. A word joins a role and its permissions with "+", in any order. It may
// lack the role, because a JWT can list that beside it. An invalid word grants nothing.
func parseGrant(words ...string) grant {
	all := noGrant
	for _, word := range words {
		g, isValid := noGrant, true
		least := Monitor // the lowest role that the word's permissions can extend
		for part := range strings.SplitSeq(word, "+") {
			switch {
			case part == "private":
				g.Private, least = true, max(least, Read)
			case part == "erase":
				g.erase, least = true, max(least, Write)
			case g.role == None && slices.Contains(Roles, part):
				g.role = slices.Index(Roles, part)
			default:
				isValid = false
			}
		}

		if isValid && (g.role == None || g.role >= least) {
			all.role = max(all.role, g.role)
			all.Private = all.Private || g.Private || g.role == Admin
			all.erase = all.erase || g.erase || g.role == Admin
		}
	}

	return all
}
