package router

import (
	"encoding/json/jsontext"
	"math"
	"math/bits"
	"slices"
	"strconv"

	"tandem/shard"
	"tandem/shard/search"
	"tandem/shard/unique"
)

const (
	// fewLookups suffice for a login by the id or any unique field. So many are admitted like a read, and any more
	// like a list.
	fewLookups = 10

	// maxLookups is the most that a plan may have. A query that needs more is served by a search.
	maxLookups = 100

	// maxLookupNodes keeps the nodes of a query constant as a cluster grows. A lookup asks two leaders.
	maxLookupNodes = 2 * fewLookups
)

// lookup finds at most one user.
type lookup struct {
	field, value string // a constraint and the canonical form of a value; "" for a read by id
	id           string // of the reservation or the user
}

// planLookups returns a plan of lookups, if a job's query selects users by a few ids or unique values. Otherwise it
// returns the job's plan. If the query also has other alternatives, the plan leaves those to a search.
func planLookups(j *Job, uniques []search.UniqueField, views []shard.View) plan {
	terms := j.plan.rest.Terms
	if j.caller.NoLookup || slices.Contains(j.unsuitable, FromUnique) {
		uniques = nil
	}

	// A value that is unique per group needs a lookup for each group that it can have, so plan group by group.
	var lookups []lookup
	others := slices.Clone(terms) // will select only the users whom the lookups may miss
	findsAll := true
	for _, group := range groupsIn(terms) {
		fields := identifyingFields(terms, uniques, group)
		branches := branchesOf(terms, fields, group)
		chosen, suffice := chooseTerms(branches)
		findsAll = findsAll && suffice

		number, _ := strconv.ParseInt(group, 10, 64) // otherGroups has no lookup that needs it
		for _, i := range chosen {
			if !shard.HasOption(fields[i], shard.PerGroup) { // otherwise users of other groups may satisfy it too
				leaveOut(others, i)
			}

			text, _ := jsontext.AppendUnquote(nil, terms[i].Value) // the parser has checked it
			l := lookup{id: string(text)}
			if fields[i] != "id" {
				l.field = fields[i]
				l.value = unique.Canonical(l.field, string(text), number)
				l.id = shard.ReservationID(l.field, l.value)
			} else if shard.CheckID(l.id) != nil && !shard.IsLegacyID(l.id) {
				continue // nobody has it
			}
			if !slices.Contains(lookups, l) {
				lookups = append(lookups, l)
			}
		}

		touchesTooManyNodes := len(lookups) > fewLookups && countLeaders(views) > maxLookupNodes
		if len(lookups) > maxLookups || touchesTooManyNodes {
			return j.plan
		}
	}

	if findsAll {
		return asLookups(j.plan, lookups)
	}
	if len(lookups) == 0 || slices.Equal(others, terms) {
		return j.plan
	}

	p := asLookups(j.plan, lookups)
	p.others = others

	return p
}

// leaveOut makes some terms reject the user who satisfies the identifying term i. A jump of 0 rejects.
func leaveOut(terms []search.Term, i int) {
	terms[i].Then = 0
	if terms[i].Op&^search.UniqueFlags == search.Has { // the next term never holds; see branchesOf
		terms[i+1].Then = 0
	}
}

// otherGroups stands for all groups that a query does not name.
const otherGroups = ""

// groupsIn returns otherGroups, and the groups that some terms test for.
func groupsIn(terms []search.Term) []string {
	groups := []string{otherGroups}
	for _, t := range terms {
		if testsGroup(&t) {
			groups = append(groups, t.Value)
		}
	}

	return groups
}

func testsGroup(t *search.Term) bool { return t.Field == "group" && t.Op == search.Equal }

// identifyingFields returns, for each term that at most one user of a group satisfies, "id" or the constraint that
// finds that user. For the other terms it returns "".
func identifyingFields(terms []search.Term, uniques []search.UniqueField, group string) []string {
	fields := make([]string, len(terms))
	for i, t := range terms {
		op := t.Op &^ search.UniqueFlags
		requiresString := (op == search.Equal || op == search.Has) && t.Value[0] == '"'
		if !requiresString {
			continue
		}

		if t.Field == "id" {
			fields[i] = "id"
		}
		if t.Value == `""` { // any number of users may have an empty value
			continue
		}
		for _, u := range uniques {
			lacksGroup := group == otherGroups && shard.HasOption(u.Field, shard.PerGroup)
			if u.Path == t.Field && u.State == shard.Verified && !lacksGroup {
				fields[i] = u.Field
			}
		}
	}

	return fields
}

// branch is a term as a fork in the path of a user through a query. Every path starts at the first term, leads only
// forward, and ends in one of two verdicts.
type branch struct {
	holds, fails int  // the index of the term or the verdict that follows, if the term holds or fails for the user
	identifies   bool // one lookup finds the only user for whom it holds
}

// verdictsAfter returns the indexes of the two verdicts, which follow those of n terms.
func verdictsAfter(n int) (selected, rejected int) { return n, n + 1 }

// branchesOf returns a branch for each term, as it applies to the users of one group. fields has the terms' identifying
// fields. A way that no such user can take leads to rejection.
func branchesOf(terms []search.Term, fields []string, group string) []branch {
	_, rejected := verdictsAfter(len(terms))
	branches := make([]branch, len(terms))

	for i, t := range slices.Backward(terms) {
		b := branch{holds: i + int(t.Then), fails: i + int(t.Else), identifies: fields[i] != ""}
		neverHolds := testsGroup(&t) && t.Value != group
		neverFails := testsGroup(&t) && t.Value == group
		if t.Then == 0 || neverHolds {
			b.holds = rejected
		}
		if t.Else == 0 || neverFails {
			b.fails = rejected
		}

		// The filter a:b becomes two terms: a has the element b, or else a is an object with the key b. A unique
		// attribute is never an object, so the second term fails too.
		if b.identifies && t.Op&^search.UniqueFlags == search.Has {
			b.fails = branches[i+1].fails
		}
		branches[i] = b
	}

	return branches
}

// chooseTerms returns the indexes of some identifying terms, such that one of them holds on every path to selection.
// Their lookups therefore find all selected users. It reports false if there is a path on which none holds.
//
// It passes over an identifying term if a single later lookup finds the same users. Take the filter
// (id=a OR id=b) AND email=x, in which all terms are identifying:
//
//	index  term     holds     fails     needed
//	0      id=a     2         1         2
//	1      id=b     2         rejected  1
//	2      email=x  selected  rejected  1
//
// Terms 0 and 1 lead to term 2, from which one lookup is needed. So only term 2 is chosen.
//
// search.Cheapest solves a similar problem for indexes, but chooses nothing unless its terms find all users. Here the
// terms that find only some are wanted too, because indexes may find the others.
func chooseTerms(branches []branch) (chosen []int, suffice bool) {
	selected, rejected := verdictsAfter(len(branches))

	// needed[i] lookups are enough for all users who are selected by way of term i. It is an upper bound, because paths
	// that join count twice. Each entry depends only on later ones, so start at the end.
	needed := make([]float64, rejected+1)
	needed[selected] = math.Inf(1) // nothing is left to identify these users
	for i, b := range slices.Backward(branches) {
		ifHolds := needed[b.holds]
		if b.identifies {
			ifHolds = min(ifHolds, 1)
		}
		needed[i] = ifHolds + needed[b.fails]
	}

	// Follow the paths of the users whom no chosen term has found yet.
	reached := make([]bool, rejected+1)
	reached[0] = true
	for i, b := range branches {
		if !reached[i] {
			continue
		}

		reached[b.fails] = true
		if b.identifies && needed[b.holds] > 1 {
			chosen = append(chosen, i)
		} else {
			reached[b.holds] = true
		}
	}

	return chosen, !reached[selected]
}

// countLeaders returns the number of nodes that serve reads by id.
func countLeaders(views []shard.View) int {
	var leaders uint64
	for i := range views {
		leaders |= 1 << views[i].Leader
	}

	return bits.OnesCount64(leaders)
}

// asLookups turns a plan into one that examines only the users that some lookups find.
func asLookups(p plan, lookups []lookup) plan {
	if len(lookups) == 0 {
		return plan{source: FromUnique}
	}

	costs := CostRead
	if len(lookups) > fewLookups {
		costs = CostList | CostPage
	}

	return plan{
		source:       FromUnique,
		step:         StepLookup,
		costs:        costs,
		start:        lookups[0].id,
		lookups:      lookups,
		rest:         p.rest,
		cursorIfFull: p.cursorIfFull,
		literalPlus:  p.literalPlus,
	}
}
