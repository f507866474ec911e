package router

import (
	"math"
	"math/bits"
	"slices"
	"strconv"

	"github.com/go-json-experiment/json/jsontext"

	"tandem/shard"
	"tandem/shard/search"
	"tandem/shard/unique"
)

const (
	// fewLookups suffice for a login by the id or any unique field. They are admitted like reads, and more like a list.
	fewLookups = 10
	maxLookups = 100

	// maxLookupNodes keeps the nodes of a query constant as a cluster grows. A lookup contacts two.
	maxLookupNodes = 2 * fewLookups
)

// lookup finds at most one user.
type lookup struct {
	field, value string // a constraint and the canonical form of a value; "" for a read by id
	id           string // of the reservation or the user
}

// planLookups replaces a job's plan by lookups, if each user of its query must have one of a few ids or unique values.
func planLookups(j *Job, uniques []uniqueField, views []shard.View) plan {
	terms := j.plan.rest.Terms
	if j.caller.NoLookup || slices.Contains(j.unsuitable, FromUnique) {
		uniques = nil
	}

	// A value that is unique per group needs a lookup for each group that it can have.
	var lookups []lookup
	for _, group := range groupsIn(terms) {
		fields := identifyingFields(terms, uniques, group)
		chosen, suffice := chooseTerms(terms, fields, group)
		if !suffice {
			return j.plan
		}

		number, _ := strconv.ParseInt(group, 10, 64) // otherGroups has no lookup that needs it
		for _, i := range chosen {
			text, _ := jsontext.AppendUnquote(nil, terms[i].Value) // the parser has checked it
			l := lookup{id: string(text)}
			if fields[i] != "id" {
				l.field, l.value = fields[i], unique.Canonical(fields[i], string(text), number)
				l.id = shard.ReservationID(l.field, l.value)
			} else if shard.CheckID(l.id) != nil && !shard.IsLegacyID(l.id) {
				continue // nobody has it
			}
			if !slices.Contains(lookups, l) {
				lookups = append(lookups, l)
			}
		}
		if len(lookups) > fewLookups && (len(lookups) > maxLookups || countLeaders(views) > maxLookupNodes) {
			return j.plan
		}
	}

	return asLookups(j.plan, lookups)
}

// otherGroups stands for all groups that a query does not name.
const otherGroups = ""

// groupsIn returns otherGroups, and the groups that some terms test for.
func groupsIn(terms []search.Term) []string {
	groups := []string{otherGroups}
	for _, t := range terms {
		if t.Field == "group" && t.Op == search.Equal {
			groups = append(groups, t.Value)
		}
	}

	return groups
}

// identifyingFields returns, for each term that at most one user of a group satisfies, "id" or the constraint that
// finds that user. For the other terms it returns "".
func identifyingFields(terms []search.Term, uniques []uniqueField, group string) []string {
	fields := make([]string, len(terms))
	for i, t := range terms {
		op := t.Op &^ search.Caseless
		if (op != search.Equal && op != search.Has) || t.Value[0] != '"' {
			continue
		}

		if t.Field == "id" {
			fields[i] = "id"
		}
		for _, u := range uniques {
			lacksGroup := group == otherGroups && shard.HasOption(u.Field, shard.PerGroup)
			if u.path == t.Field && u.State == shard.Verified && !lacksGroup && t.Value != `""` {
				fields[i] = u.Field
			}
		}
	}

	return fields
}

// chooseTerms returns the indexes of identifying terms, one of which each selected user of a group satisfies. It
// reports false if the terms can select a user without any.
func chooseTerms(terms []search.Term, fields []string, group string) (chosen []int, suffice bool) {
	selected, rejected := len(terms), len(terms)+1
	holds, fails := make([]int, len(terms)), make([]int, len(terms)) // the term or the verdict that follows

	// needed[i] lookups find all users who are selected from term i on. Jumps only lead forward, so start at the end.
	needed := make([]float64, len(terms)+2)
	needed[selected] = math.Inf(1)
	for i, t := range slices.Backward(terms) {
		isDecided := t.Field == "group" && t.Op == search.Equal
		holds[i], fails[i] = i+int(t.Then), i+int(t.Else)
		if t.Then == 0 || (isDecided && t.Value != group) {
			holds[i] = rejected
		}
		if t.Else == 0 || (isDecided && t.Value == group) {
			fails[i] = rejected
		}
		if fields[i] != "" && t.Op&^search.Caseless == search.Has {
			fails[i] = fails[i+1] // the next term looks for the key of an object, which a unique attribute cannot be
		}

		needed[i] = needed[holds[i]]
		if fields[i] != "" {
			needed[i] = min(needed[i], 1)
		}
		needed[i] += needed[fails[i]]
	}

	// Follow the users whom no chosen term has found yet.
	reached := make([]bool, len(needed))
	reached[0] = true
	for i := range terms {
		if !reached[i] {
			continue
		}

		reached[fails[i]] = true
		if fields[i] != "" && needed[holds[i]] > 1 {
			chosen = append(chosen, i)
		} else {
			reached[holds[i]] = true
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

	return plan{source: FromUnique, step: StepLookup, costs: costs, start: lookups[0].id, lookups: lookups, rest: p.rest,
		cursorIfFull: p.cursorIfFull, literalPlus: p.literalPlus}
}
