package check

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"tandem/bench/load"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
)

// probers is how many values Contested checks at a time.
const probers = 8

// Contested checks each value that a finished run has raced for, while nothing else writes. A lookup must agree with
// the users that were read back, and a free value must be available to a new user, which is then deleted again.
func Contested(ctx context.Context, job load.Job, o load.Outcome) error {
	if o.ReadBack.Unreadable > 0 {
		return nil
	}
	c := target.NewClient(job.Target, probers, true, job.Timeout, time.Now())
	defer c.Close()

	holders := map[workload.Operation]workload.User{} // by the lookup that must find them
	for _, u := range o.ReadBack.Users {
		for _, lookup := range workload.Lookups(u) {
			holders[lookup] = u
		}
	}

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(probers)
	for lookup := range racedFor(o.Samples) {
		if ctx.Err() != nil {
			break
		}
		group.Go(func() error {
			if err := checkValue(ctx, c, lookup, holders[lookup], job.Settle); err != nil && ctx.Err() == nil {
				field, value := workload.Sought(lookup)
				return fmt.Errorf("at rest, %s %q: %w", field, value, err)
			}
			return nil
		})
	}
	return group.Wait()
}

// racedFor returns a lookup for each value of each race. That includes all values of a refused or abandoned write,
// which may have reserved any of them.
func racedFor(samples []target.Sample) map[workload.Operation]bool {
	races := map[uint64]bool{} // the requests of a race share their number, and one of them is a lookup
	for _, s := range samples {
		if s.Op.Kind == workload.OpLookup {
			races[s.Op.Number] = true
		}
	}

	lookups := map[workload.Operation]bool{}
	for _, s := range samples {
		if s.Phase == workload.PhaseRun && races[s.Op.Number] {
			for _, lookup := range workload.Lookups(s.Op.User) {
				lookups[lookup] = true
			}
		}
	}
	return lookups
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
