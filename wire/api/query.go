package api

import (
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"tandem/shard"
	"tandem/shard/search"
)

// ListQuery asks for the count of some users, or for a page of up to Limit of them, either by offset or by cursor.
type ListQuery struct {
	Offset, Limit uint64
	Walk          bool   // page by cursor instead of by offset
	After         string // when paging by cursor, the last id of the previous page; "" for the first page

	Search search.Query // all conditions, and the order
	Empty  []string     // the fields, as in a term, by whose empty value it selects users

	// The conditions that have a parameter of their own. Search has them too.
	Filter shard.Filter
	Simple search.SimpleQuery

	IsSearch  bool // it has a condition other than an IndexedValue, or an order
	IsGeneral bool // it has an Expression
	Position  int  // the character, from 1, at which the parameter filter is invalid; 0 if it is not

	ForbidsScan bool // scan=false: it fails if it must scan for lack of an index

	Warning  FieldError // for WarningHeader; there is none if Detail is empty
	strict   bool       // a warning is an error,
	isAdvice bool       // unless it is only advice

	parameters url.Values // as given, for the links
	loose      []string   // the names of those in which a plus may be a space
}

// MayScanAll reports whether the response to a query may have to wait for a scan of all users.
func MayScanAll(q *ListQuery) bool { return q.IsGeneral || (q.IsSearch && q.Search.Count) }

// ScanTimeout is the default deadline of such a query.
const ScanTimeout = 30 * time.Second

// SourceHeader says where the users of a list or a count came from.
const SourceHeader = "Tandem-Source"

const (
	maxLimit     = 1000
	defaultLimit = 100
)

// ParseListQuery parses the parameters of a list, and returns an entry for each invalid one. Its arguments are the
// results of DecodeQuery.
func ParseListQuery(values url.Values, loose ...string) (q ListQuery, bad []FieldError) {
	names := SearchParametersIn(values)
	q = ListQuery{IsSearch: names != nil, IsGeneral: IsGeneral(values), strict: values.Get("strict") != "false",
		ForbidsScan: values.Get("scan") == "false", parameters: values, loose: loose}

	// The conditions that have a parameter of their own.
	q.Filter, bad = ParseFilter(values)
	later, badSearch := parseSearch(&q, names)
	bad = append(bad, badSearch...)

	exact := slices.DeleteFunc(names, func(name string) bool { return slices.Contains(loose, name) })
	all := append(search.Conditions(q.Filter, &q.Simple, exact), later...)

	// The filter.
	if text := values.Get("filter"); strings.TrimSpace(text) != "" {
		branches, err := parseBranches(text)
		if err == nil {
			err = emitTerms(branches, text)
		}
		if err != nil {
			bad = append(bad, rejectFilter(&q, text, err))
		} else {
			all = append(all, clauseOf(branches))
			q.Empty = append(q.Empty, emptyFields(branches)...)
			q.Warning, q.Position = filterWarning(branches, text)
			q.isAdvice = q.Position == 0
			if !q.strict {
				q.Position = 0 // a mere warning leaves the filter valid
			}
		}
	}
	if all != nil {
		q.Search.Terms = search.Program(&search.Clause{Operands: all})
	}
	if len(bad) == 0 && !search.IsValid(&q.Search) {
		bad = append(bad, rejectFilter(&q, "", errUnbounded))
	}

	// Each of these needs the ones before it: an order may set the warning, and gives a cursor its meaning.
	bad = append(bad, parseOrder(&q)...)
	bad = append(bad, checkStrict(&q)...)
	bad = append(bad, parsePaging(&q)...)
	bad = append(bad, parseCursor(&q)...)

	if values.Has("scan") && !q.ForbidsScan && values.Get("scan") != "true" {
		bad = append(bad, FieldError{"scan", "expected true or false"})
	}

	return q, bad
}

// checkStrict checks the parameter strict, and returns the errors that only a strict query has.
func checkStrict(q *ListQuery) (bad []FieldError) {
	values := q.parameters
	if q.strict && values.Has("strict") && values.Get("strict") != "true" {
		bad = append(bad, FieldError{"strict", "expected true or false"})
	}

	hasBlankFilter := values.Has("filter") && strings.TrimSpace(values.Get("filter")) == ""
	if q.strict && hasBlankFilter {
		bad = append(bad, FieldError{"filter", "expected a condition; leave the parameter out to select all users"})
	}

	return append(bad, strictErrors(q)...)
}

// parsePaging parses the parameters offset and limit, and decides whether a query pages by cursor.
func parsePaging(q *ListQuery) (bad []FieldError) {
	values := q.parameters
	if values.Has("offset") {
		offset, err := strconv.ParseUint(values.Get("offset"), 10, 63)
		if q.IsSearch {
			bad = append(bad, FieldError{"offset", `a search cannot begin at an offset; follow the Link header's rel="next"`})
		} else if err != nil {
			bad = append(bad, FieldError{"offset", "expected a non-negative integer"})
		}
		q.Offset = offset
	}

	q.Limit = defaultLimit
	if values.Has("limit") {
		limit, err := strconv.ParseUint(values.Get("limit"), 10, 63)
		if err != nil || limit < 1 || limit > maxLimit {
			bad = append(bad, FieldError{"limit", "expected an integer from 1 to 1000"})
		}
		q.Limit = limit
	}

	if values.Has("after") && values.Has("offset") {
		bad = append(bad, FieldError{"after", "offset and after are mutually exclusive"})
	}
	q.Walk = values.Has("after") || q.IsGeneral

	return bad
}

// MakeCount turns the query for a page into that for the number of users on all pages.
func MakeCount(q *ListQuery) {
	q.Search = search.Query{Terms: q.Search.Terms, Count: true}
	q.Offset = 0
	q.Limit = defaultLimit
	q.After = ""
}
