package migrate

import (
	"errors"

	"tandem/node/store"
	"tandem/shard"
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

	var saved []views.SavedEntry
	if store.HasRaft(stopped.DB) {
		saved, err = store.ReadRaftState(stopped.DB)
	}
	if store.IsDiskError(err) {
		return Plan{}, err
	}

	process := views.Process{Member: shard.PlaceholderMember(0, 0), Least: shard.OldestVersion,
		Most: shard.NewestVersion, Rules: views.EntryRules}
	service, loadErr := views.Load(process, views.SavedLayout(saved, stopped.Identity.Shards), views.DefaultTiming, saved, 0)

	// A store whose Raft state is unreadable tells nothing, and no release could go on with that state anyway.
	plan.Done = errors.Join(err, loadErr) == nil && !views.NeedsMigration(service)

	return plan, nil
}
