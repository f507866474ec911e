package migrate

import (
	"tandem/node/store"
	"tandem/shard/views"
)

// prepareRaise plans the migration of a directory whose format this build reads as it is.
func prepareRaise(dir string, format int) (Plan, error) {
	plan := Plan{Format: format, Done: format == store.NewestFormat, dir: dir}
	if format != store.Format {
		return plan, nil
	}

	// The last release shares its format with the one before. Its directories stay as they are, to allow a rollback.
	stopped, err := store.OpenStopped(dir, store.StoppedOptions{Copy: true, AsNode: true})
	if err != nil {
		return Plan{}, err
	}
	defer store.CloseStopped(stopped)

	last, _, err := store.LastState(stopped)
	plan.Done = !views.NeedsMigration(&last)

	return plan, err
}
