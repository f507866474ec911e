package router

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"tandem/gateway/api"
	"tandem/shard"
	"tandem/shard/search"
	"tandem/shard/unique"
)

// Source says where the users of a query come from.
type Source string

// The sources.
const (
	FromUnique Source = "unique" // a read by id, or the reservation of a unique value
	FromIndex  Source = "index"
	FromShards Source = "shards" // all users in their stored order, and their stored counts
	FromScan   Source = "scan"
)

// plan says how to serve a query.
type plan struct {
	source  Source
	read    func(*Router, *job) error // makes one attempt
	indexed shard.Filter              // what FromIndex looks for
	terms   []search.Term             // what the source's users must match

	// The constraint under which the query requires a value, if any, and the canonical form of that. Only FromUnique
	// implies that it is verified.
	field, value string
	id           string // if set, FromUnique reads this user instead
}

// planQuery chooses the cheapest source for a query, other than those that have failed.
func planQuery(q *api.ListQuery, constraints []shard.Constraint, failed []Source) plan {
	p := plan{source: FromScan, read: readScan, terms: q.Search.Terms}

	// What an index can find, and how many of the terms that covers.
	indexed, covered := shard.Filter{}, 0
	byEmail, email := search.Required(p.terms, "email")
	if email != "" {
		indexed.Fields, indexed.Email = shard.HasEmail, email
		covered++
	}
	if i, group := search.Required(p.terms, "group"); i >= 0 {
		indexed.Fields |= shard.HasGroup
		indexed.Group, _ = strconv.ParseInt(group, 10, 64) // the parser has checked it
		covered++
	}

	at, verified := -1, false
	previous := "" // the list is sorted by field, and then by age
	for _, c := range constraints {
		field := shard.FieldOf(c.Field)
		if c.State == shard.Dropping || field == previous { // a field's earlier options still apply (rule R89)
			continue
		}
		previous = field
		if key, isAttribute := strings.CutPrefix(field, shard.AttributePrefix); isAttribute {
			field = search.Path("", key)
		}
		if shard.HasOption(c.Field, shard.IgnoreCase) {
			p.terms = search.IgnoreCase(p.terms, field)
		}

		lacksGroup := shard.HasOption(c.Field, shard.PerGroup) && indexed.Fields&shard.HasGroup == 0
		if i, value := search.Required(p.terms, field); i >= 0 && value == "" {
			return plan{source: FromUnique, read: readEmptyValue}
		} else if i >= 0 && !verified && !lacksGroup {
			p.field, p.value = c.Field, unique.Canonical(c.Field, value, indexed.Group)
			at, verified = i, c.State == shard.Verified
		}
	}

	if verified && !slices.Contains(failed, FromUnique) {
		p.source, p.read = FromUnique, readUnique
		p.terms = slices.Concat(p.terms[:at], p.terms[at+1:]) // no jump passes a required term
		return p
	}
	if at >= 0 { // what stands in for a lookup finds only the exact value
		p.terms = slices.Clone(p.terms)
		p.terms[at].Op = search.Equal | (p.terms[at].Op & search.Caseless)
	}
	if i, id := search.Required(p.terms, "id"); i >= 0 && shard.CheckID(id) == nil {
		return plan{source: FromUnique, read: readUnique, terms: p.terms, id: id}
	}

	// The email index ignores only ASCII case. A list that is no search has nothing else, and logins must go on.
	if email != "" && p.terms[byEmail].Op&search.Caseless != 0 {
		if q.IsSearch {
			return p
		} else if at >= 0 && utf8.RuneCountInString(email) < len(email) {
			p.read = readUnverified
			return p
		}
	}

	isCovered := covered == len(p.terms) && q.Search.Order == ""
	switch {
	case isCovered && covered == 0:
		p.source, p.read = FromShards, readList
	case covered == 0 || slices.Contains(failed, FromIndex):
	case isCovered:
		p.source, p.read = FromIndex, readList
		p.indexed = indexed
	case api.MayScanAll(q):
		p.source, p.indexed = FromIndex, indexed
	}

	return p
}
