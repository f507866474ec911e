package check

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/google/uuid"

	"tandem/bench/load"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
)

// fact says that a user had a value of one field, or was being given it, at some moment between from and to.
type fact struct {
	id, value string // value is "" if the user has none or does not exist
	from, to  time.Duration
}

// ledger is what the samples of a run say about one unique field.
type ledger struct {
	writes, sightings map[string][]fact // by user; a write without a response ends Never
	takes, holds      map[string][]fact // the same, by value
}

// Unique checks the values of the unique fields, and returns the first violations:
//
//   - No two users have a value at the same time.
//   - A lookup finds a value that a user had throughout. (Histories checks the user that a lookup does find.)
//   - A write is refused only if another user may have had its value meanwhile.
//
// It reports only what no order of concurrent requests can explain.
func Unique(samples []target.Sample) (violations []string) {
	for _, field := range workload.UniqueFields {
		l := newLedger(samples, field)
		for _, holds := range l.holds {
			violations = append(violations, findShared(l, field, holds)...)
		}

		for _, s := range samples {
			during := fact{s.Op.User.ID, workload.ValueOf(s.Op.User, field), s.Sent, s.Done}
			mayHold := func(take fact) bool { return take.id != during.id && mayHaveHeld(l, take, during) }
			covers := func(h fact) bool { return h.to < s.Sent && s.Done < heldUntil(l, h) }

			switch {
			case s.Taken == field && !slices.ContainsFunc(l.takes[during.value], mayHold):
				violations = append(violations, fmt.Sprintf("%s of %s at %v was refused, but %s %q was free",
					s.Op.Kind, during.id, s.Sent, field, during.value))
			case s.Op.Kind == workload.OpLookup && s.Status == http.StatusOK && len(s.Items) == 0 &&
				slices.ContainsFunc(l.holds[during.value], covers):
				violations = append(violations, fmt.Sprintf("a lookup at %v missed the user with %s %q",
					s.Sent, field, during.value))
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
		if f.value != "" {
			byValue[f.value] = append(byValue[f.value], f)
		}
	}

	for _, s := range samples {
		id, succeeded := s.Op.User.ID, s.Status/100 == 2
		if value, sets := valueAfter(s.Op, field); sets && s.Failed {
			add(l.writes, l.takes, fact{id, value, s.Sent, Never})
		} else if sets && succeeded {
			add(l.writes, l.takes, fact{id, value, s.Sent, s.Done})
		}

		if id != "" && s.Wrong == "" && (succeeded || s.Status == http.StatusNotFound) {
			add(l.sightings, l.holds, fact{id, workload.ValueOf(s.Read, field), s.Sent, s.Done})
		}
		for _, u := range s.Items {
			add(l.sightings, l.holds, fact{u.ID, workload.ValueOf(u, field), s.Sent, s.Done})
		}
	}
	return l
}

// valueAfter returns the value that an operation gives a field, and whether it sets that field at all.
func valueAfter(op workload.Operation, field string) (string, bool) {
	if op.Kind != workload.OpUpdate {
		return workload.ValueOf(op.User, field), op.Kind == workload.OpCreate || op.Kind == workload.OpDelete
	}

	const unchanged = "?"
	value := workload.ValueOf(workload.Merge(workload.WithValue(workload.User{}, field, unchanged), op.User), field)
	return value, value != unchanged
}

// heldUntil returns a time before which a sighted user cannot have lost its value.
func heldUntil(l ledger, sighting fact) time.Duration {
	until := time.Duration(Never)
	for _, w := range l.writes[sighting.id] {
		if w.value != sighting.value && w.to >= sighting.from {
			until = min(until, w.from)
		}
	}
	return max(until, sighting.from)
}

// findShared describes the first two sightings of a value whose users must have had it at the same time.
func findShared(l ledger, field string, holds []fact) []string {
	for i, a := range holds {
		for _, b := range holds[:i] {
			if a.id != b.id && a.to < heldUntil(l, b) && b.to < heldUntil(l, a) {
				return []string{fmt.Sprintf("users %s and %s shared %s %q at %v", a.id, b.id, field, a.value,
					max(a.to, b.to))}
			}
		}
	}
	return nil
}

// mayHaveHeld reports whether a write may have left its user with its value at some moment of a request.
func mayHaveHeld(l ledger, take, request fact) bool {
	if take.from > request.to {
		return false
	}

	for _, seen := range l.sightings[take.id] {
		releases := func(w fact) bool { return w.value != take.value && w.to >= request.from && w.from <= seen.to }
		lostBefore := take.to < seen.from && seen.to < request.from
		// This is what rules out a write whose gateway died halfway.
		lackedSince := request.to < seen.from && !slices.ContainsFunc(l.writes[take.id], releases)

		if seen.value != take.value && (lostBefore || lackedSince) {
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

// Contested checks each value that a finished run has looked up, while nothing else writes. A lookup must agree with
// the users that were read back, and a free value must be available to a new user, which is then deleted again.
func Contested(ctx context.Context, job load.Job, o load.Outcome) error {
	if o.ReadBack.Unreadable > 0 {
		return nil
	}
	c := target.NewClient(job.Target, 1, true, job.Timeout, time.Now())
	defer c.Close()

	holders := map[[2]string]workload.User{} // by field and value
	for _, u := range o.ReadBack.Users {
		for _, field := range workload.UniqueFields {
			holders[[2]string{field, workload.ValueOf(u, field)}] = u
		}
	}

	checked := map[workload.User]bool{}
	for _, s := range o.Samples {
		if s.Op.Kind != workload.OpLookup || checked[s.Op.User] {
			continue
		}
		checked[s.Op.User] = true

		field, value := workload.Sought(s.Op)
		if err := checkValue(ctx, c, s.Op, holders[[2]string{field, value}], job.Settle); err != nil && ctx.Err() == nil {
			return fmt.Errorf("at rest, %s %q: %w", field, value, err)
		}
	}
	return nil
}

// checkValue checks the value of one lookup. holder is zero if the value is free.
func checkValue(ctx context.Context, c target.Client, lookup workload.Operation, holder workload.User,
	patience time.Duration) error {
	ops := []workload.Operation{lookup}
	if holder.ID == "" {
		u := workload.Merge(workload.User{ID: uuid.NewString(), Name: "Probe"}, lookup.User)
		u.Email = cmp.Or(u.Email, u.ID+"@example.org")
		ops = append(ops, workload.Operation{Kind: workload.OpCreate, User: u},
			workload.Operation{Kind: workload.OpDelete, User: u})
	}

	for _, op := range ops {
		var s target.Sample
		for range rig.Attempts(ctx, time.Now().Add(patience), load.RetryPause) {
			s = target.Send(c, op, "", 0)
			if !s.Failed {
				break
			}
		}

		found := append(s.Items, workload.User{})[0]
		switch {
		case s.Failed || s.Wrong != "":
			return fmt.Errorf("%s: %s%s%s", op.Kind, s.Err, s.Detail, s.Wrong)
		case s.Taken != "":
			return fmt.Errorf("no user has it, but a %s was refused", op.Kind)
		case op.Kind == workload.OpLookup && found != holder:
			return fmt.Errorf("a lookup found %+v, expected %+v", found, holder)
		}
	}
	return nil
}
