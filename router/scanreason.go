package router

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/search"
	"tandem/wire/api"
)

// ExplainScan sets Result.Scan of a finished job that has scanned, or has refused to.
//
// The reason names only the query's own fields, and depends only on their indexes. So any caller that may run the query
// may see it, even if an attribute is private.
func ExplainScan(router *Router, j *Job) {
	if j.plan.source != FromScan || j.plan.refusal == ErrLargeFilter {
		return
	}
	indexed := router.Views.Load().Indexed.Names
	q := j.plan.rest
	if j.others != nil { // a unique field needs no index
		q.Terms = j.others
	}

	// Find the fields whose index could help. After an index has proved too broad, only one that does not exist yet
	// can. Nodes do not announce those on email and group, so either may exist.
	isBroad := errors.Is(j.indexFailure, ErrTooMany)
	var fields []string
	for _, field := range fieldsOf(&q) {
		name := indexName(field)
		isValid := index.CheckNames([]string{name}) == nil && index.TermField(name) == field
		mayExist := slices.Contains(indexed, name) || !index.IsField(name)
		mayHaveFailed := isBroad && mayExist
		if isValid && !mayHaveFailed {
			fields = append(fields, field)
		}
	}

	// Choose among them as a search would, and see which of those indexes the cluster has.
	var needs neededIndexes
	for _, field := range search.IndexesFor(&q, fields) {
		switch name := indexName(field); {
		case !index.IsField(name):
			needs.builtIn = append(needs.builtIn, name)
		case slices.Contains(indexed, name):
			needs.existing = append(needs.existing, name)
		default:
			needs.missing = append(needs.missing, name)
		}
	}
	needs.exceedLimit = len(indexed)+len(needs.missing) > index.MaxFields

	j.Result.Scan = scanReason(&q, j.indexFailure, &needs)
}

// neededIndexes has the names of some indexes that together can serve a query.
type neededIndexes struct {
	existing, missing []string // field indexes
	builtIn           []string // email and group
	exceedLimit       bool     // the cluster has no room for the missing ones
}

// fieldsOf returns the fields, as in a term, whose index might serve a query.
func fieldsOf(q *search.Query) []string {
	var fields []string
	for i, t := range q.Terms {
		// An object's index has its keys, so the one on a can serve a test for the presence of a.b.
		if last := strings.LastIndex(t.Field, betweenKeys); last >= 0 && t.Op == search.Present {
			parent := t.Field[:last+len(`"`)]
			fields = append(fields, parent)
		}

		// The filter a:b also tests for the key a.b, in a second term. That field would reveal the value b.
		if isValue := i > 0 && q.Terms[i-1].Op&^search.UniqueFlags == search.Has; !isValue {
			fields = append(fields, t.Field)
		}
	}
	fields = append(fields, q.Order)
	slices.Sort(fields)

	return slices.Compact(fields)
}

// betweenKeys joins two keys in a search.Path, which has each key in quotes on a line of its own.
const betweenKeys = "\"\n\""

// indexName is the inverse of index.TermField: the path of the keys a and b becomes attributes.a.b. For a field that
// can have no index, the result is only fit for display.
func indexName(field string) string {
	if !strings.HasPrefix(field, `"`) {
		return field
	}

	unquoted := field[1 : len(field)-1]

	return shard.AttributePrefix + strings.ReplaceAll(unquoted, betweenKeys, ".")
}

// scanReason chooses the reason for a scan. failure is Job.indexFailure. What the nodes have reported about their
// indexes comes first, then the indexes that are lacking, and last the queries that no index can serve.
func scanReason(q *search.Query, failure error, needs *neededIndexes) api.ScanReason {
	const tooBroad = "its indexes narrow it down too little, so a scan is cheaper"
	canCreate := needs.missing != nil && !needs.exceedLimit
	lacksBuiltIn := needs.builtIn != nil && errors.Is(failure, ErrNoIndex)

	var code, detail string
	switch {
	case errors.Is(failure, errUnranked):
		code = api.ScanMissingValues
		detail = fmt.Sprintf("the list has reached the users without a value in %s, or with an array or object there; "+
			"the condition %[1]s:* leaves out those who lack it", indexName(q.Order))

	case errors.Is(failure, ErrTooMany) && canCreate:
		code, detail = api.ScanTooBroad, tooBroad+"; "+indexesOn(needs.missing)+" may help"
	case errors.Is(failure, ErrTooMany):
		code, detail = api.ScanTooBroad, tooBroad

	// Before any advice to create an index, because the one that is on its way may suffice.
	case errors.Is(failure, ErrBackfilling):
		code, detail = api.ScanIndexNotReady, "its index is still being built"

	case canCreate && needs.builtIn != nil:
		code = api.ScanMissingIndex
		detail = indexesOn(needs.missing) + " would serve it, if the cluster also has " + indexesOn(needs.builtIn)
	case canCreate:
		code, detail = api.ScanMissingIndex, indexesOn(needs.missing)+" would serve it"
	case needs.missing != nil:
		code = api.ScanIndexLimit
		detail = "it lacks " + indexesOn(needs.missing) + ", but " + index.ErrTooManyFields.Error()
	case lacksBuiltIn && len(needs.builtIn) > 1:
		code, detail = api.ScanMissingIndex, "it needs "+indexesOn(needs.builtIn)+", and lacks at least one"
	case lacksBuiltIn:
		code, detail = api.ScanMissingIndex, indexesOn(needs.builtIn)+" would serve it"
	case needs.existing != nil && failure != nil:
		code, detail = api.ScanIndexNotReady, "a node does not have its index yet"

	case slices.ContainsFunc(q.Terms, isDottedParameter):
		code = api.ScanNotIndexable
		detail = "no index serves a parameter such as attributes.a.b, which also tests the top-level key a.b; " +
			"write the condition as a filter"
	default:
		code = api.ScanNotIndexable
		detail = "no index can serve it; none serves words, !=, NOT, ends_with, a field that ignores case, a range, " +
			"prefix or order of id, email or group, or a key with a space or a dot"
	}

	return api.ScanReason{Code: code, Detail: detail}
}

func indexesOn(names []string) string {
	if len(names) == 1 {
		return "an index on " + names[0]
	}

	return "indexes on " + strings.Join(names, " and ")
}

// isDottedParameter reports whether a term is from a simple parameter such as attributes.a.b.
func isDottedParameter(t search.Term) bool {
	return (t.Op == search.HasText || t.Op == search.HasLooseText) && strings.Contains(t.Field, betweenKeys)
}
