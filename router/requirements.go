package router

import (
	"slices"
	"strconv"

	"tandem/shard"
	"tandem/shard/search"
	"tandem/shard/unique"
)

// requirements are the values that all users of a query have, and by which a source other than a scan can find them.
type requirements struct {
	terms []search.Term // those of the query; they ignore case where a field's constraint does

	hasEmptyValue bool        // the query selects users by the empty value of a unique field; nothing else is set
	unique        uniqueValue // its field is "" if there is none

	indexed       shard.Filter // what the email or group index can find
	indexedTerms  int          // how many of the terms that covers
	caselessEmail bool         // the email is compared without the case of any letter, not only of A to Z
}

// uniqueValue is a value that a query requires of a unique field.
type uniqueValue struct {
	field      string // the constraint, with its options
	canonical  string // the value, as unique.Canonical returns it
	term       int    // the index of the term that requires it
	isVerified bool   // the constraint can serve a lookup
}

// findRequirements returns the requirements of a job's query. Of several unique values, it prefers a verified one.
func findRequirements(j *Job, uniques []search.UniqueField) requirements {
	// A constraint changes what the terms on its field mean.
	need := requirements{terms: search.IgnoreCase(j.terms, uniques)}
	for _, u := range uniques {
		if slices.Contains(j.query.Empty, u.Path) {
			return requirements{hasEmptyValue: true}
		}
	}

	// Find what the indexes on email and group can serve.
	if i, email, _ := search.Required(need.terms, "email"); email != "" {
		need.indexed.Fields |= shard.HasEmail
		need.indexed.Email = email
		need.indexedTerms++
		need.caselessEmail = need.terms[i].Op&search.Caseless != 0
	}
	_, group, hasGroup := search.Required(need.terms, "group")
	if hasGroup {
		need.indexed.Fields |= shard.HasGroup
		need.indexed.Group, _ = strconv.ParseInt(group, 10, 64) // the parser has checked it
		need.indexedTerms++
	}

	// Find a value to look up.
	if j.caller.NoLookup {
		return need
	}
	for _, u := range uniques {
		i, value, _ := search.Required(need.terms, u.Path)
		lacksGroup := shard.HasOption(u.Field, shard.PerGroup) && !hasGroup
		if value == "" || lacksGroup {
			continue
		}

		need.unique = uniqueValue{
			field:      u.Field,
			canonical:  unique.Canonical(u.Field, value, need.indexed.Group),
			term:       i,
			isVerified: u.State == shard.Verified,
		}
		if need.unique.isVerified {
			break
		}
	}

	return need
}
