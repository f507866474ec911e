package migrate

import (
	"tandem/node/store"
	"tandem/shard/views"
)

// prepareRaise plans the migration of a directory whose format this build reads as it is.
func prepareRaise(dir string, format int) (Plan, error) {
	if format == store.NewestFormat {
		return Plan{Format: format, Done: true}, nil
	}

	// The format does not tell the cluster's release. A directory that needs no migration stays as it is, so that the
	// last release can still open it.
	stopped, err := store.OpenStopped(dir, store.StoppedOptions{Copy: true, AsNode: true})
	if err != nil {
		return Plan{}, err
	}
	defer store.CloseStopped(stopped)

	last, _, err := store.LastState(stopped)

	return Plan{Format: format, Done: !views.NeedsMigration(&last), dir: dir}, err
}
