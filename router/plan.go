package router

import (
	"slices"
	"strings"
	"unicode/utf8"

	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/search"
)

// Source says where the users of a query come from.
type Source string

// The sources.
const (
	FromUnique Source = "unique" // a read by id, or the reservation of a unique value
	FromIndex  Source = "index"  // the index on email or group, or field indexes
	FromShards Source = "shards" // all users in their stored order, and their stored counts
	FromScan   Source = "scan"   // all users, each of whom the nodes test
)

// plan says how to serve a query.
type plan struct {
	source   Source
	step     Step         // reads the source; with noStep, the result is empty
	refusal  error        // ends the query instead of a step
	costs    Cost         // what must be admitted before the step
	start    string       // the id whose shard is read first, if any
	lookups  []lookup     // what FromUnique reads
	rechecks []Operation  // or the reservations that it reads again
	indexed  shard.Filter // what the query requires of the email and the group
	rest     search.Query // what the source's users must match, and their order; it names an index if it uses any

	// others selects the users whom the lookups do not find, and a search must. It is nil if the lookups find all.
	others []search.Term

	mayWaste uint64 // unless 0, the work after which a search by indexes must be admitted again

	fullPages    bool // a scan fills its page, however long that takes
	mayFallBack  bool // a scan replaces an index that is missing or not ready
	cursorIfFull bool // a lookup that fills its page returns a cursor, like any list
	literalPlus  bool // a + in a unique value is read as a plus, although it may stand for a space

	// unverified is the constraint under which the query requires a value, if it cannot serve a lookup.
	unverified string
}

// planQuery chooses the cheapest source for a query, other than those that have failed. planLookups may improve on it.
func planQuery(j *Job, need *requirements) plan {
	q := j.query

	// Any number of users may have an empty value, and an empty token must not open their accounts.
	switch {
	case need.hasEmptyValue && q.IsGeneral:
		return plan{source: FromUnique, refusal: ErrEmptyValue} // for a filter, an empty result would be wrong
	case need.hasEmptyValue:
		return plan{source: FromUnique} // an empty result
	}

	// A scan can serve any query.
	p := plan{
		source:       FromScan,
		step:         stepScan,
		costs:        CostList | CostPage,
		start:        q.After,
		rest:         q.Search,
		fullPages:    j.MayScanAll,
		mayFallBack:  q.IsSearch,
		cursorIfFull: !q.IsSearch,
		unverified:   need.unique.field,
	}
	p.rest.Terms = need.terms
	if j.MayScanAll {
		p.costs = CostScan
	}

	// A required unique value is looked up, if its constraint allows that.
	if value := &need.unique; value.field != "" {
		term := &need.terms[value.term]
		hasInnerPlus := strings.LastIndexByte(term.Value, '+') > len(`"`) // a leading one is that of a phone number
		p.literalPlus = term.Op&^search.UniqueFlags == search.HasLooseText && hasInnerPlus

		if value.isVerified && !slices.Contains(j.unsuitable, FromUnique) {
			// The lookup proves the term. Removing it leaves the others intact, because none jumps over a required term.
			p.rest.Terms = slices.Concat(need.terms[:value.term], need.terms[value.term+1:])
			id := shard.ReservationID(value.field, value.canonical)
			return asLookups(p, []lookup{{field: value.field, value: value.canonical, id: id}})
		}

		// Whatever stands in for the lookup must give the same result, so it finds only the exact value too.
		p.rest.Terms = withOperator(need.terms, value.term, search.Equal)
	}

	// The email index ignores the case of A to Z only, so it may miss users. A search therefore scans. A plain list
	// cannot, and logins must go on while the constraint is being verified, so it is refused only for other letters.
	if need.caselessEmail {
		isASCII := utf8.RuneCountInString(need.indexed.Email) == len(need.indexed.Email)
		switch {
		case q.IsSearch:
			return p
		case p.unverified != "" && !isASCII:
			return plan{source: FromScan, refusal: notVerifiedError(p.unverified)}
		}
	}

	preferListing(&p, j, need)

	return p
}

// withOperator returns a copy of terms in which one has another operator. It still ignores case if it did.
func withOperator(terms []search.Term, i int, op search.Op) []search.Term {
	terms = slices.Clone(terms)
	terms[i].Op = op | (terms[i].Op & search.UniqueFlags)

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

// maxNarrowPage is the largest page of a CostNarrow. It is the default, which a login rarely changes.
const maxNarrowPage = 100

// withIndexes turns a job's plan of a scan into one that examines only the users whom indexes propose, if some fields'
// indexes can serve it. The nodes choose among all that they have.
//
// The work that the query has wasted so far decides how it is admitted, so that it never waits for a much dearer one.
// Beyond search.HeavyWork, it keeps the costs of the scan.
func withIndexes(j *Job, fields []string, shards int) plan {
	p := j.plan
	if fields == nil {
		return p
	}

	p.source = FromIndex
	p.rest.Index = fields[0]
	isSmall := p.rest.Count || j.query.Limit <= maxNarrowPage

	switch wasted, cheap := j.scan.wasted, uint64(search.CheapWork(shards)); {
	case wasted <= cheap && isSmall:
		p.costs, p.mayWaste = CostNarrow, cheap
	case wasted <= cheap:
		p.costs, p.mayWaste = CostList|CostPage, cheap
	case wasted <= search.HeavyWork:
		p.costs, p.mayWaste = CostHeavy, search.HeavyWork
	}
	p.fullPages = p.fullPages || p.mayWaste > 0

	return p
}

// maxSelectionBytes leaves room in wire.MaxRequest for the rest of a search, so that a filter that is accepted for its
// first page also fits beside a cursor.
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
