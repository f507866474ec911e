package check

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"tandem/bench/target"
	"tandem/bench/workload"
)

// fact says that a user had some values of one field, or was being given them, at some moment between from and to.
type fact struct {
	id       string
	values   []string // empty if the user has none or does not exist
	from, to time.Duration
}

func lacks(f fact, value string) bool { return !slices.Contains(f.values, value) }

// ledger is what the samples of a run say about one unique field.
type ledger struct {
	writes, sightings map[string][]fact // by user; a write without a response ends Never
	takes, holds      map[string][]fact // the same, by value
}

// Unique checks the values of the unique fields, including each element of an array, and returns the first violations:
//
//   - No two users have a value at the same time.
//   - A lookup finds a value that a user had throughout. (Histories checks the user that a lookup does find.)
//   - A write is refused only if another user may have had one of its values meanwhile.
//
// It reports only what no order of concurrent requests can explain.
func Unique(samples []target.Sample) (violations []string) {
	for _, field := range workload.UniqueFields {
		l := newLedger(samples, field)
		for value := range l.holds {
			violations = append(violations, findShared(l, field, value)...)
		}

		for _, s := range samples {
			request := fact{s.Op.User.ID, workload.ValuesOf(s.Op.User, field), s.Sent, s.Done}
			mayBeTaken := func(value string) bool {
				return slices.ContainsFunc(l.takes[value], func(take fact) bool {
					return take.id != request.id && mayHaveHeld(l, value, take, request)
				})
			}
			isHeld := func(value string) bool {
				return slices.ContainsFunc(l.holds[value], func(hold fact) bool {
					return hold.to < s.Sent && s.Done < heldUntil(l, value, hold)
				})
			}
			foundNobody := s.Op.Kind == workload.OpLookup && s.Status == http.StatusOK && len(s.Items) == 0

			switch {
			case s.Taken == field && !slices.ContainsFunc(request.values, mayBeTaken):
				violations = append(violations, fmt.Sprintf("%s of %s at %v was refused, but %s %q was free",
					s.Op.Kind, request.id, s.Sent, field, request.values))
			case foundNobody && slices.ContainsFunc(request.values, isHeld):
				violations = append(violations, fmt.Sprintf("a lookup at %v missed the user with %s %q",
					s.Sent, field, request.values[0]))
			}
		}
	}

	slices.Sort(violations)
	return violations[:min(len(violations), maxViolations)]
}

// newLedger collects the facts about a field.
func newLedger(samples []target.Sample, field string) ledger {
	l := ledger{map[string][]fact{}, map[string][]fact{}, map[string][]fact{}, map[string][]fact{}}
	add := func(byUser, byValue map[string][]fact, f fact) {
		byUser[f.id] = append(byUser[f.id], f)
		for _, value := range f.values {
			byValue[value] = append(byValue[value], f)
		}
	}

	for _, s := range samples {
		id, succeeded := s.Op.User.ID, s.Status/100 == 2
		if values, sets := valuesAfter(s.Op, field); sets && s.Failed {
			add(l.writes, l.takes, fact{id, values, s.Sent, Never})
		} else if sets && succeeded {
			add(l.writes, l.takes, fact{id, values, s.Sent, s.Done})
		}

		if id != "" && s.Wrong == "" && (succeeded || s.Status == http.StatusNotFound) {
			add(l.sightings, l.holds, fact{id, workload.ValuesOf(s.Read, field), s.Sent, s.Done})
		}
		for _, u := range s.Items {
			add(l.sightings, l.holds, fact{u.ID, workload.ValuesOf(u, field), s.Sent, s.Done})
		}
	}
	return l
}

// valuesAfter returns the values that an operation gives a field, and whether it sets that field at all.
func valuesAfter(op workload.Operation, field string) ([]string, bool) {
	if op.Kind != workload.OpUpdate {
		return workload.ValuesOf(op.User, field), op.Kind == workload.OpCreate || op.Kind == workload.OpDelete
	}

	const unchanged = "?"
	after := workload.Merge(workload.WithValue(workload.User{}, field, unchanged), op.User)
	values := workload.ValuesOf(after, field)
	return values, !slices.Contains(values, unchanged)
}

// heldUntil returns a time before which a sighted user cannot have lost a value.
func heldUntil(l ledger, value string, sighting fact) time.Duration {
	until := time.Duration(Never)
	for _, w := range l.writes[sighting.id] {
		if lacks(w, value) && w.to >= sighting.from {
			until = min(until, w.from)
		}
	}
	return max(until, sighting.from)
}

// findShared describes the first two sightings of a value whose users must have had it at the same time.
func findShared(l ledger, field, value string) []string {
	holds := l.holds[value]
	for i, a := range holds {
		for _, b := range holds[:i] {
			if a.id != b.id && a.to < heldUntil(l, value, b) && b.to < heldUntil(l, value, a) {
				return []string{fmt.Sprintf("users %s and %s shared %s %q at %v", a.id, b.id, field, value,
					max(a.to, b.to))}
			}
		}
	}
	return nil
}

// mayHaveHeld reports whether a write may have left its user with a value at some moment of a request.
func mayHaveHeld(l ledger, value string, take, request fact) bool {
	if take.from > request.to {
		return false
	}

	for _, seen := range l.sightings[take.id] {
		releases := func(w fact) bool { return lacks(w, value) && w.to >= request.from && w.from <= seen.to }
		lostBefore := take.to < seen.from && seen.to < request.from
		// This is what rules out a write whose gateway died halfway.
		lackedSince := request.to < seen.from && !slices.ContainsFunc(l.writes[take.id], releases)

		if lacks(seen, value) && (lostBefore || lackedSince) {
			return false
		}
	}
	return true
}

// Races counts what happened to unique values, which shows whether a run has put them to the test.
type Races struct {
	Refused int           `json:"refused"` // writes of a value that another user had
	Found   int           `json:"found"`   // lookups that found a user
	Free    int           `json:"free"`    // lookups that found none
	Slowest time.Duration `json:"slowest"` // of the creates and lookups, failed ones included
}

// AddRaces adds the samples of a run with races to r. It ignores other runs.
func AddRaces(r Races, samples []target.Sample) Races {
	if !slices.ContainsFunc(samples, func(s target.Sample) bool { return s.Op.Kind == workload.OpLookup }) {
		return r
	}

	for _, s := range samples {
		if s.Phase != workload.PhaseRun {
			continue
		}

		isLookup := s.Op.Kind == workload.OpLookup
		switch {
		case s.Failed:
		case s.Taken != "":
			r.Refused++
		case isLookup && len(s.Items) > 0:
			r.Found++
		case isLookup:
			r.Free++
		}
		if isLookup || s.Op.Kind == workload.OpCreate {
			r.Slowest = max(r.Slowest, s.Done-s.Intended)
		}
	}
	return r
}
