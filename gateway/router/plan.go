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
	indexed shard.Filter // what the query requires of the email and the group
	rest    search.Query // what the source's users must match, and their order; it names an index if it uses any

	// others selects the users whom the lookups do not find, and a search must. It is nil if the lookups find all.
	others []search.Term

	isCheap      bool // a search by indexes that is admitted like a list, until it has wasted search.CheapWork
	fullPages    bool // a scan fills its page, however long that takes
	mayFallBack  bool // a scan replaces an index that is missing or not ready
	cursorIfFull bool // a lookup that fills its page returns a cursor, like any list
	literalPlus  bool // a + in a unique value is read as a plus, although it may stand for a space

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
		fields = append(fields, uniqueField{path: field, Constraint: c})
	}

	return fields
}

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
	field       string // the constraint, with its options
	canonical   string
	term        int  // the index of the term that requires it
	isVerified  bool // the constraint can serve a lookup
	hasElements bool // the constraint applies to each element of an array
}

// findRequirements returns the requirements of a job's query. Of several unique values, it prefers a verified one.
func findRequirements(j *Job, uniques []uniqueField) requirements {
	need := requirements{terms: j.terms}
	for _, u := range uniques {
		if slices.Contains(j.query.Empty, u.path) {
			return requirements{hasEmptyValue: true}
		}
		if shard.HasOption(u.Field, shard.IgnoreCase) {
			need.terms = search.IgnoreCase(need.terms, u.path)
		}
	}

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

	if j.caller.NoLookup {
		return need
	}
	for _, u := range uniques {
		i, value, _ := search.Required(need.terms, u.path)
		lacksGroup := shard.HasOption(u.Field, shard.PerGroup) && !hasGroup
		if value == "" || lacksGroup {
			continue
		}

		need.unique = uniqueValue{field: u.Field, canonical: unique.Canonical(u.Field, value, need.indexed.Group),
			term: i, isVerified: u.State == shard.Verified, hasElements: shard.HasOption(u.Field, shard.Each)}
		if need.unique.isVerified {
			break
		}
	}

	return need
}

// planQuery chooses the cheapest source for a query, other than those that have failed. planLookups may improve on it.
func planQuery(j *Job, need *requirements) plan {
	q := j.query

	// Any number of users may have an empty value, and an empty token must not open their accounts.
	switch {
	case need.hasEmptyValue && q.IsGeneral:
		return plan{source: FromUnique, refusal: ErrEmptyValue} // a filter's result would be wrong
	case need.hasEmptyValue:
		return plan{source: FromUnique}
	}

	// A scan can serve any query.
	p := plan{source: FromScan, step: stepScan, costs: CostList | CostPage, start: q.After, rest: q.Search,
		fullPages: j.MayScanAll, mayFallBack: q.IsSearch, cursorIfFull: !q.IsSearch, field: need.unique.field}
	p.rest.Terms = need.terms
	if j.MayScanAll {
		p.costs = CostScan
	}

	// A lookup, and whatever stands in for one, finds only the exact value.
	if value := &need.unique; value.field != "" {
		op := need.terms[value.term].Op &^ search.Caseless
		excludesArrays := value.hasElements && op == search.Equal // a lookup would find their elements too
		p.literalPlus = op == search.HasLooseText

		if value.isVerified && !slices.Contains(j.unsuitable, FromUnique) {
			if !excludesArrays { // the lookup proves the term, and no jump passes a required term
				p.rest.Terms = slices.Concat(need.terms[:value.term], need.terms[value.term+1:])
			}
			id := shard.ReservationID(value.field, value.canonical)
			return asLookups(p, []lookup{{field: value.field, value: value.canonical, id: id}})
		}

		exact := search.Equal
		if value.hasElements && !excludesArrays {
			exact = search.Has
		}
		p.rest.Terms = withOperator(need.terms, value.term, exact)
	}

	// The email index ignores only ASCII case. A list that is no search has nothing else, and logins must go on.
	if need.caselessEmail {
		isASCII := utf8.RuneCountInString(need.indexed.Email) == len(need.indexed.Email)
		switch {
		case q.IsSearch:
			return p
		case p.field != "" && !isASCII:
			return plan{source: FromScan, refusal: notVerifiedError(p.field)}
		}
	}

	preferListing(&p, j, need)

	return p
}

// withOperator returns a copy of terms in which one has another operator. It still ignores case if it did.
func withOperator(terms []search.Term, i int, op search.Op) []search.Term {
	terms = slices.Clone(terms)
	terms[i].Op = op | (terms[i].Op & search.Caseless)

	return terms
}

// preferListing turns the plan of a scan into a list, if the users of all shards, or those of one email or group, are
// the result.
func preferListing(p *plan, j *Job, need *requirements) {
	p.indexed = need.indexed
	if isCovered := need.indexedTerms == len(p.rest.Terms) && p.rest.Order == ""; !isCovered {
		return
	}

	switch {
	case need.indexedTerms == 0:
		p.source = FromShards
	case slices.Contains(j.unsuitable, FromIndex):
		return
	default:
		p.source = FromIndex
	}

	p.step = stepList
	switch {
	case IsLookup(need.indexed):
		p.costs = CostLookup
	case p.rest.Count:
		p.costs = CostList
	default:
		p.costs = CostList | CostPage
	}
}

// indexedFields returns the fields, as in a term, that may have an index. Nodes do not announce those on email and
// group.
func indexedFields(indexed Indexed) []string {
	fields := slices.Clone(shard.IndexNames[:])
	for _, name := range indexed.Names {
		fields = append(fields, index.TermField(name))
	}

	return fields
}

// withIndexes turns the plan of a scan into one that examines only the users whom indexes propose, if some fields'
// indexes can serve it. The nodes choose among all that they have.
func withIndexes(p plan, fields []string, wasted uint64) plan {
	if fields == nil {
		return p
	}

	p.source, p.rest.Index = FromIndex, fields[0]
	if wasted <= search.CheapWork {
		p.costs = CostList | CostPage
		p.isCheap, p.fullPages = true, true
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
