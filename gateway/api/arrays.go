package api

import (
	"slices"
	"strings"

	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
)

// MissedElement is the warning about an = that finds nobody, because its field is an array. Commands recognize it.
const MissedElement = "nobody matches, because " + wholeArray

const (
	wholeArray = `a compared field holds an array, and only : looks into arrays; write FIELD:"text" with a whole element`
	arrayGlob  = `a compared field holds an array, and * is an ordinary character; write a whole element, or \u002a for *`
)

// CheckArrays sets the warning about a filter that misses users because they have an array, which CheckPage then
// enforces. It takes the users and the total of the query's result.
//
// Without a constraint, only the users can show that a field is an array. So for a strict query that finds nobody, it
// may return a probe. The caller runs that, and calls again with the probe's result.
func CheckArrays(q *ListQuery, constraints []shard.Constraint, users []wire.Record, total uint64) (probe *ListQuery) {
	// In the second call, the users are the probe's. One that the query itself does not match proves the mistake.
	if q.isProbed && len(users) > 0 {
		own := search.NewMatcher(&search.Query{Terms: q.Search.Terms})
		if !search.Matches(own, (*shard.Record)(&users[0])) { // a user who has only just been written may match both
			q.Warning = FieldError{"filter", MissedElement}
		}
	}
	if q.isProbed || q.Warning.Detail != "" {
		return nil
	}

	isFirstPage := q.After == "" && len(q.Search.Above) == 0
	foundNobody := isFirstPage && len(users) == 0 && total == 0
	var suspects []branch // comparisons with = whose field may be an array

	for _, b := range q.branches {
		comparesAttribute := b.Op != "" && strings.HasPrefix(b.Subject.Text, AttributePrefix)
		if !comparesAttribute || excludes(b) { // CheckPage warns of exclusions
			continue
		}

		isUnique, isArray := constraintOn(constraints, b.terms[0].Field)
		hasGlob := slices.ContainsFunc(b.Values, func(w *word) bool { return w.Text != "*" && wildcard.MatchString(w.Text) })
		needsScalar := b.Op != ":" && b.Op != "="
		equalsNobody := b.Op == "=" && foundNobody // if it finds somebody, the field is not always an array

		switch {
		case isArray && b.Op == ":" && hasGlob:
			q.Warning = FieldError{"filter", arrayGlob}
		case isArray && needsScalar:
			q.Warning = FieldError{"filter", wholeArray}
		case isArray && equalsNobody:
			q.Warning = FieldError{"filter", MissedElement}
		case equalsNobody && !isUnique:
			suspects = append(suspects, b)
		}
	}

	if !q.strict || suspects == nil || q.Warning.Detail != "" {
		return nil
	}
	q.isProbed = true

	return probeOf(q, suspects)
}

// constraintOn reports whether the attribute of a term is unique, and whether its elements are.
func constraintOn(constraints []shard.Constraint, field string) (isUnique, isArray bool) {
	key, _ := search.TopKey(field)
	for _, c := range constraints {
		if shard.FieldOf(c.Field) == AttributePrefix+key {
			isUnique, isArray = true, isArray || shard.HasOption(c.Field, shard.Each)
		}
	}

	return isUnique, isArray
}

// probeOf returns the query for one user whom q would select if some of its branches had : instead of =.
func probeOf(q *ListQuery, suspects []branch) *ListQuery {
	probe := &ListQuery{Limit: 1, Walk: true, IsSearch: true, IsGeneral: true, Filter: q.Filter,
		ForbidsScan: q.ForbidsScan}
	probe.Search.Terms = slices.Clone(q.Search.Terms)

	end := len(probe.Search.Terms) // the filter's terms come last
	for _, b := range slices.Backward(q.branches) {
		start := end - len(b.terms)
		if slices.ContainsFunc(suspects, func(s branch) bool { return s.operand == b.operand }) {
			for i := start; i < end; i++ {
				probe.Search.Terms[i].Op = search.Has
			}
		}
		end = start
	}

	return probe
}
