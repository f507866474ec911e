package sim

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/search"
)

// simFields are the fields that the operator indexes.
var simFields = []string{"name", "created", "updated", "attributes.org", "attributes.tags", "attributes.org.a"}

// simScalars are few, so that users share them. Some are a prefix or another spelling of others.
var simScalars = []string{`"a"`, `"ab"`, `"a b"`, `"a+b"`, `"12"`, `12`, `-1.5`, `true`}

// simValues are what clients store in the indexed attributes.
var simValues = append([]string{`["a","ab"]`, `["ab",12,"ab"]`, `[true,{"a":1}]`, `{"a":1}`, `{"a":2}`,
	`{"a":"a","b":[]}`, `[]`, `null`, crowdedArray()}, simScalars...)

// crowdedArray returns an array with too many elements for a record each.
func crowdedArray() string {
	numbers := make([]int, search.MaxIndexValues+1)
	for i := range numbers {
		numbers[i] = i
	}
	text, _ := json.Marshal(numbers)

	return string(text)
}

// changeFields creates and drops some field indexes. If it does both, a slot may pass to another field at once, as it
// does for a node that skips a cluster state.
func (w *simWorld) changeFields(fields index.Fields) index.Fields {
	for range 1 + w.rng.IntN(3) {
		name := simFields[w.rng.IntN(len(simFields))]
		if slot := slices.Index(fields[:], name); slot >= 0 {
			fields[slot] = ""
		} else {
			fields, _ = index.WithField(fields, name)
		}
	}

	return fields
}

// countPassedSlots counts the indexes that a node clears while it knows of another field in their slot.
func (w *simWorld) countPassedSlots(n *simNode, s *index.State, cleared index.Set) {
	for i := range index.Slots {
		if index.Has(cleared&n.enabled.Set, i) && s.Fields[i] != n.enabled.Fields[i] {
			w.counters["field index: a slot passes to another field"]++
		}
	}
}

// drawFields makes half of the writes set one or both of the indexed attributes.
func (w *simWorld) drawFields(c *shard.Change) {
	if c.Op == shard.Delete || w.chance(50) {
		return
	}

	org := `"org":` + simValues[w.rng.IntN(len(simValues))]
	tags := `"tags":` + simValues[w.rng.IntN(len(simValues))]
	c.Attributes = "{" + []string{org, tags, org + "," + tags}[w.rng.IntN(3)] + "}"
	if c.Op == shard.Update {
		c.Fields |= shard.HasAttributes
	}
}

// fieldOf returns the JSON that a user has in a field. It does not use index.ValueOf, so that it does not share its
// bugs.
func fieldOf(u *shard.Record, field string) string {
	switch {
	case field == "name":
		return search.Quote(u.Name)
	case field == "created" && u.Created != 0:
		return fmt.Sprint(u.Created)
	case field == "updated" && u.Updated != 0:
		return fmt.Sprint(u.Updated)
	}

	values := []json.RawMessage{json.RawMessage(u.Attributes)}
	passedArray := false
	for key := range strings.SplitSeq(strings.TrimPrefix(field, shard.AttributePrefix), ".") {
		objects, hasArray := flatten(values)
		values, passedArray = nil, passedArray || hasArray
		for _, object := range objects {
			var members map[string]json.RawMessage
			_ = json.Unmarshal(object, &members) // any other value has no members
			if value, found := members[key]; found {
				values = append(values, value)
			}
		}
	}

	if !passedArray && len(values) == 1 {
		return string(values[0])
	}
	members, _ := flatten(values)
	text, _ := json.Marshal(members) // null if there are none

	return string(text)
}

// flatten replaces each array among some values with its elements.
func flatten(values []json.RawMessage) (flat []json.RawMessage, hasArray bool) {
	for _, value := range values {
		elements := []json.RawMessage{value}
		if len(value) > 0 && value[0] == '[' {
			elements, hasArray = nil, true
			_ = json.Unmarshal(value, &elements) // clients store valid JSON
		}
		flat = append(flat, elements...)
	}

	return flat, hasArray
}

// indexValues returns the values under which a dense index of a field must list a user, and whether the user has no
// value there. searchFields checks that they are the ones that a query looks for.
func (w *simWorld) indexValues(field string, u *shard.Record) (values []search.IndexValue, isNull bool) {
	key := [2]string{field, u.Attributes}
	listed, isKnown := w.indexed[key]
	if !isKnown {
		value := fieldOf(u, field)
		listed = simListing{search.IndexValues(nil, field, search.FieldValue{JSON: value}, false), value == "null"}
	}
	if strings.HasPrefix(field, shard.AttributePrefix) {
		w.indexed[key] = listed
	}

	return listed.values, listed.isNull
}

// simListing is the result of indexValues.
type simListing struct {
	values []search.IndexValue
	isNull bool
}

// searchFields runs a random query for each field index that may serve one from a scan.
func (w *simWorld) searchFields(n *simNode, s int, scan *simScan) {
	users := inOrder(scan.users)

	var ready readyIndexes
	for slot := shard.NumIndexes; slot < index.Slots && len(users) > 0; slot++ {
		name, stored := scan.state.Fields[slot], &scan.indexes.built
		if !index.Has(scan.state.Ready, slot) {
			continue
		}
		if stored.Fields[slot] != name || stored.Progress[slot] != index.Complete {
			w.fail("node %d shard %d: the index of %s serves a query, but RocksDB has %v", n.number, s, name, *stored)
		}
		ready.slots, ready.fields = append(ready.slots, slot), append(ready.fields, index.TermField(name))
	}

	for _, name := range simFields {
		if !slices.Contains(ready.fields, index.TermField(name)) {
			continue
		}
		q := search.Query{Terms: w.drawTerms(name, users), Order: index.TermField(name)}
		if problem := w.searchProblem(scan, &ready, &q); problem != "" {
			w.fail("R109: node %d shard %d: the query %+v %s", n.number, s, q, problem)
		}
	}
}

type readyIndexes struct {
	slots  []shard.Index
	fields []string // as in a term
}

// drawTerms returns up to three terms in any combination of AND, OR and NOT. Most are about one field.
func (w *simWorld) drawTerms(indexed string, users []shard.Record) (terms []search.Term) {
	for left := 1 + w.rng.IntN(3); left > 0; left-- {
		field := indexed
		if w.chance(20) {
			field = simFields[w.rng.IntN(len(simFields))]
		}

		term := w.drawTerm(field, &users[w.rng.IntN(len(users))])
		term.Then = 1
		if w.chance(40) {
			term.Then, term.Else = uint64(w.rng.IntN(left+1)), uint64(w.rng.IntN(left+1))
		}
		terms = append(terms, term)
	}

	return terms
}

// drawTerm returns a test of a field. A name or a time is compared with that of a user.
func (w *simWorld) drawTerm(field string, u *shard.Record) search.Term {
	term := search.Term{Field: index.TermField(field), Op: search.Less + search.Op(w.rng.IntN(6))}
	scalar := simScalars[w.rng.IntN(len(simScalars))]

	switch {
	case field == "created", field == "updated":
		term.Value = fmt.Sprint(u.Updated)
	case field == "name" && w.chance(30):
		term.Op, term.Value = search.StartsWith, search.Quote(u.Name[:w.rng.IntN(len(u.Name)+1)])
	case field == "name":
		term.Value = search.Quote(u.Name)
	case w.chance(10):
		term.Field, term.Op = search.Path(term.Field, "a"), search.Present
	case w.chance(30):
		term.Op = []search.Op{search.HasText, search.HasLooseText, search.StartsWith}[w.rng.IntN(3)]
		term.Value = search.Quote(strings.Trim(scalar, `"`))
	case w.chance(50):
		term.Op, term.Value = search.Has, scalar
	default:
		term.Value = scalar
	}

	return term
}

// searchProblem describes how one of the plans of an ordered query would give another result than a scan, or returns "".
func (w *simWorld) searchProblem(scan *simScan, ready *readyIndexes, q *search.Query) string {
	plans := search.PlansFor(search.NewMatcher(q), ready.fields)
	matcher := search.NewMatcher(&search.Query{Terms: q.Terms})

	scans := index.Has(scan.state.Sparse, ready.slots[plans.Order.Index]) && search.NeedsAbsent(plans.Order.Ranges)
	if problem := w.planProblem(scan, ready, matcher, []search.Access{plans.Order}, scans); problem != "" {
		return problem
	}

	costs := make([]int, len(q.Terms))
	for i, access := range plans.Terms {
		if costs[i] = len(access.Ranges); access.Index == search.NoIndex {
			costs[i] = search.Unusable
		}
	}
	chosen, cost := search.Cheapest(q.Terms, costs)
	if cost == search.Unusable {
		return ""
	}

	var union []search.Access
	for _, term := range chosen {
		union = append(union, plans.Terms[term])
	}
	if len(union) > 1 {
		w.counters["field index: a search is a union"]++
	}

	return w.planProblem(scan, ready, matcher, union, false)
}

// planProblem is searchProblem for one plan. scans means that a scan will find the users who have no record.
func (w *simWorld) planProblem(scan *simScan, ready *readyIndexes, matcher *search.Matcher, plan []search.Access,
	scans bool) string {
	proposed, proven := map[string]bool{}, map[string]bool{}
	for record := range scan.indexes.records {
		_, bucket := shard.ShardOf(w.plan.layout, record.id)
		key := record.text + string(shard.AppendKey(nil, bucket, record.id)[1:])
		hasKey := func(r search.Range) bool { return r.From <= key && key < r.To }
		for _, access := range plan {
			if record.index == ready.slots[access.Index] && slices.ContainsFunc(access.Ranges, hasKey) {
				proposed[record.id] = true
				proven[record.id] = proven[record.id] || search.Proves(matcher, ready.fields[access.Index], record.text)
			}
		}
	}

	for _, u := range inOrder(scan.users) {
		switch matches := search.Matches(matcher, &u); {
		case matches && !proposed[u.ID] && scans:
			w.counters["field index: a sparse one leaves a user to a scan"]++
		case matches && !proposed[u.ID]:
			return fmt.Sprintf("selects %+v, who has no record in the plan %+v", u, plan)
		case !matches && proven[u.ID]:
			return fmt.Sprintf("does not select %+v, but a count would include that user unread", u)
		case proven[u.ID]:
			w.counters["field index: a record proves a match"]++
		case matches:
			w.counters["field index: a search finds a user"]++
		case !proposed[u.ID]:
			w.counters["field index: a search skips a user"]++
		}
	}

	return ""
}
