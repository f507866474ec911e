package restore

import (
	"context"
	"fmt"
	"slices"

	"tandem/cli/backup"
	"tandem/cli/internal/bulk"
	"tandem/cli/progress"
	"tandem/cli/uniques"
	"tandem/client/httpapi"
)

// writeSwaps writes the users that had to wait until all others were written, and counts the blocked ones.
//
// After an interruption it finishes the steps that it has begun together, so that only a cycle that does not fit among
// those can be left open.
func writeSwaps(ctx context.Context, u *undo, plan uniques.Plan) error {
	u.result = countPlan(u.result, plan, u.job, u.display)
	if u.job.flags.DryRun {
		return nil
	}

	failed := map[string]bool{} // the users whose interim write was not applied
	for chunk := range slices.Chunk(plan.Steps, bulk.MaxBatchLines) {
		if ctx.Err() != nil {
			return ctx.Err()
		}

		for _, round := range uniques.Rounds(chunk) {
			round = slices.DeleteFunc(round, func(s uniques.Step) bool { return failed[s.ID] })
			pairs := make([]backup.Pair, len(round))
			for i, step := range round {
				pairs[i] = step.Pair
			}

			writes, err := writeUsers(context.WithoutCancel(ctx), u, pairs)
			for i, w := range writes {
				w.interim = round[i].Interim
				if w.interim && !isApplied(w) {
					failed[round[i].ID] = true
				}
				u.result = countWrite(u.result, w, u.display)
			}
			if err != nil {
				return err
			}
			showWritten(u)
		}
	}

	return nil
}

// planSwaps finds out who has the unique values that some users need, and plans their writes.
func planSwaps(ctx context.Context, j job, pairs []backup.Pair, display progress.Display) (uniques.Plan,
	error) {
	if len(pairs) == 0 {
		return uniques.Plan{}, nil
	}

	var fields []string
	err := bulk.KeepTrying(ctx, func() (err error) {
		fields, err = httpapi.UniqueFields(j.gateway)
		return err
	})
	if err != nil {
		return uniques.Plan{}, err
	}

	var values []uniques.Value
	for _, pair := range pairs {
		values = append(values, uniques.Values(fields, pair.JSON)...)
	}
	held, err := findHolders(ctx, j, values, display)
	if err != nil {
		return uniques.Plan{}, err
	}

	return uniques.PlanSwaps(fields, pairs, held), nil
}

// countPlan adds the blocked users of a plan to the result, and prints them. In a dry run it adds the others too.
func countPlan(r undoResult, plan uniques.Plan, j job, display progress.Display) undoResult {
	verb := "is"
	if j.flags.DryRun {
		verb = "would be"
		for _, step := range plan.Steps {
			if !step.Interim {
				r = countWritten(r, step.Pair)
			}
		}
	}

	for _, b := range plan.Blocked {
		r.blocked = r.blocked.with(b.ID)
		why := uniques.Describe(b.Value, b.Others, j.private)
		progress.Note(display, fmt.Sprintf("user %q %s left as it is: %s", b.ID, verb, why))
	}

	return r
}
