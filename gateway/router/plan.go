package router

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"tandem/shard"
	"tandem/shard/index"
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

// Step is what the caller of Advance does next.
type Step uint8

// The steps. For the unexported ones, the caller only calls Job.Read.
const (
	noStep     Step = iota
	StepAdmit       // wait until work of Job.Cost may begin
	StepLookup      // pass LookupWave to Do, and then call Job.Read
	stepList
	stepScan
)

// readers has the Job.Read of each step.
var readers = [...]func(*Router, *Job) error{StepLookup: finishLookup, stepList: readList, stepScan: readScan}

// Cost is a kind of work that the caller may want to limit.
type Cost uint8

// The costs, in the order in which they are admitted.
const (
	CostRead   Cost = 1 << iota // Job.Lookups times two reads by id
	CostLookup                  // a request to all shards, for few users
	CostList                    // any other request to all shards
	CostPage                    // memory for a page, in addition to one of those two
	CostScan                    // a scan that may examine all users, instead of the others
)

// plan says how to serve a query.
type plan struct {
	source  Source
	step    Step  // reads the source; with noStep, the result is empty
	refusal error // ends the query instead of a step
	costs   Cost
	start   string       // the id whose shard is read first, if any
	lookups []lookup     // what FromUnique reads
	indexed shard.Filter // what FromIndex looks for in the email or group index
	rest    search.Query // what the source's users must match, and their order; it names any field index

	fullPages    bool // a scan fills its page, however long that takes
	mayFallBack  bool // a scan replaces an index that is missing or not ready
	cursorIfFull bool // a lookup that fills its page returns a cursor, like any list
	literalPlus  bool // see Result

	field string // the constraint under which the query requires a value, if it is not verified
}

// uniqueField is a field, as in a term, with the constraint that applies to it.
type uniqueField struct {
	path string
	shard.Constraint
}

// appendUniqueFields appends the fields of some constraints, which are sorted by field and then by age.
func appendUniqueFields(fields []uniqueField, constraints []shard.Constraint) []uniqueField {
	previous := ""
	for _, c := range constraints {
		field := shard.FieldOf(c.Field)
		if c.State == shard.Dropping || field == previous { // a field's earlier options still apply (rule R89)
			continue
		}
		previous = field
		if key, isAttribute := strings.CutPrefix(field, shard.AttributePrefix); isAttribute {
			field = search.Path("", key)
		}
		fields = append(fields, uniqueField{field, c})
	}

	return fields
}

// planQuery chooses the cheapest source for a query, other than those that have failed. planLookups may improve on it.
func planQuery(j *Job, uniques []uniqueField) plan {
	q, mayScanAll := j.query, j.MayScanAll

	// Any number of users may have an empty value, and an empty token must not open their accounts.
	isEmpty := slices.ContainsFunc(uniques, func(u uniqueField) bool { return slices.Contains(q.Empty, u.path) })
	switch {
	case isEmpty && q.IsGeneral:
		return plan{source: FromUnique, refusal: ErrEmptyValue} // a filter's result would be wrong
	case isEmpty:
		return plan{source: FromUnique}
	}

	p := plan{source: FromScan, step: stepScan, costs: CostList | CostPage, start: q.After, rest: q.Search,
		fullPages: mayScanAll, mayFallBack: q.IsSearch, cursorIfFull: !q.IsSearch}
	if mayScanAll {
		p.costs = CostScan
	}

	// What an index can find, and how many of the terms that covers.
	indexed, covered := shard.Filter{}, 0
	byEmail, email := search.Required(p.rest.Terms, "email")
	if email != "" {
		indexed.Fields, indexed.Email = shard.HasEmail, email
		covered++
	}
	if i, group := search.Required(p.rest.Terms, "group"); i >= 0 {
		indexed.Fields |= shard.HasGroup
		indexed.Group, _ = strconv.ParseInt(group, 10, 64) // the parser has checked it
		covered++
	}

	at, verified := -1, false
	var canonical string
	for _, u := range uniques {
		if shard.HasOption(u.Field, shard.IgnoreCase) {
			p.rest.Terms = search.IgnoreCase(p.rest.Terms, u.path)
		}
		if j.caller.NoLookup {
			continue
		}

		lacksGroup := shard.HasOption(u.Field, shard.PerGroup) && indexed.Fields&shard.HasGroup == 0
		if i, value := search.Required(p.rest.Terms, u.path); value != "" && !verified && !lacksGroup {
			p.field, canonical = u.Field, unique.Canonical(u.Field, value, indexed.Group)
			at, verified = i, u.State == shard.Verified
		}
	}

	p.literalPlus = at >= 0 && p.rest.Terms[at].Op&^search.Caseless == search.HasLooseText
	if at >= 0 { // a lookup, and what stands in for one, finds only the exact value
		exact := p.rest.Terms[at]
		hasElements := shard.HasOption(p.field, shard.Each)
		excludesArrays := hasElements && exact.Op&^search.Caseless == search.Equal

		if verified && !slices.Contains(j.unsuitable, FromUnique) {
			if !excludesArrays {
				p.rest.Terms = slices.Concat(p.rest.Terms[:at], p.rest.Terms[at+1:]) // no jump passes a required term
			}
			return asLookups(p, []lookup{{p.field, canonical, shard.ReservationID(p.field, canonical)}})
		}

		op := search.Equal
		if hasElements && !excludesArrays {
			op = search.Has
		}
		p.rest.Terms = slices.Clone(p.rest.Terms)
		p.rest.Terms[at].Op = op | (exact.Op & search.Caseless)
	}

	// The email index ignores only ASCII case. A list that is no search has nothing else, and logins must go on.
	if email != "" && p.rest.Terms[byEmail].Op&search.Caseless != 0 {
		if q.IsSearch {
			return p
		} else if at >= 0 && utf8.RuneCountInString(email) < len(email) {
			return plan{source: FromScan, refusal: notVerifiedError(p.field)}
		}
	}

	isCovered := covered == len(p.rest.Terms) && q.Search.Order == ""
	hasIndex := covered > 0 && !slices.Contains(j.unsuitable, FromIndex)
	switch {
	case isCovered && covered == 0:
		p.source = FromShards
	case hasIndex:
		p.source, p.indexed = FromIndex, indexed
		p.fullPages = true
	default:
		return p
	}

	switch {
	case !isCovered: // the scan examines only the index's users
		p.costs = CostList | CostPage
	case IsLookup(indexed):
		p.step, p.costs = stepList, CostLookup
	case q.Search.Count:
		p.step, p.costs = stepList, CostList
	default:
		p.step, p.costs = stepList, CostList|CostPage
	}

	return p
}

// indexedFields returns the fields, as in a term, that have a field index which has not failed a job.
func indexedFields(j *Job, indexed Indexed) (fields []string) {
	for _, name := range indexed.Names {
		if field := index.TermField(name); !slices.Contains(j.unsuitableFields, field) {
			fields = append(fields, field)
		}
	}

	return fields
}

// withFieldIndex turns a scan into a plan that examines only the users whom the index of a field proposes, unless that
// is "". The nodes limit its work, so it is admitted like a list.
func withFieldIndex(p plan, field string) plan {
	if field != "" {
		p.source, p.rest.Index = FromIndex, field
		p.costs, p.fullPages = CostList|CostPage, true
	}

	return p
}

// maxSelectionBytes leaves room for the rest of a search in the 64 KiB that a node accepts from a gateway. A larger
// frame would end the connection, which other requests share.
const maxSelectionBytes = 58 << 10

// fitsInFrame reports whether the nodes can be sent a query. Each term repeats its field, so even a short filter
// may not fit.
func fitsInFrame(q *search.Query) bool {
	const termOverhead = 13 // two lengths, the operator and two jumps

	size := len(q.Order) + len(q.Above)
	for _, t := range q.Terms {
		size += len(t.Field) + len(t.Value) + termOverhead
	}

	return size <= maxSelectionBytes
}
