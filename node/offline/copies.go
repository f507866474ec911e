package offline

import (
	"encoding/json"
	"errors"
	"io"

	"tandem/node/recovery"
	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
	"tandem/shard/views"
	"tandem/wire/textapi"
)

// Copies holds the argument of "node copies".
type Copies struct {
	Dir string `arg:"" help:"A stopped node's data directory, or a directory named set-aside-… in any."`
}

// Run runs the command and writes its report to out.
func (c Copies) Run(out io.Writer) error {
	if err := recovery.CheckDirectories([]string{c.Dir}); err != nil {
		return err
	}

	// A store that is missing or beyond reading is reported as one without copies.
	var found recovery.Found
	names, err := store.ListDir(c.Dir)
	if store.ContainsStore(names) {
		found, err = recovery.InspectStore(c.Dir)
	}
	ruined := (store.IsCorruption(err) || errors.Is(err, store.ErrNoIdentity)) && !store.IsDiskError(err)
	if err != nil && !ruined {
		return err
	}

	report := textapi.Store{Path: c.Dir, Member: found.Member,
		Recovered: views.RecoveredIn(&found.State, found.State.Index)}
	var corrupt []int
	for s := range found.Layout.Shards {
		r, isReplica := found.Replicas[s]
		suffix, isWitness := found.Suffixes[s]
		known := shard.KnownCopy{Shard: s, Absent: !isReplica && !isWitness, Health: shard.CopyIntact, At: r.At,
			Users: r.Users, Suffix: suffix.At}
		if r.Defect != "" {
			known.Health = replica.DamageKind(r.Defect)
			corrupt = append(corrupt, s)
		}
		report.Copies = append(report.Copies, known)
	}
	if err := measureCorrupt(c.Dir, corrupt, report.Copies); err != nil {
		return err
	}

	return json.NewEncoder(out).Encode(report)
}

// measureCorrupt updates the copies of some shards to what can still be read.
func measureCorrupt(dir string, shards []int, copies []shard.KnownCopy) error {
	if len(shards) == 0 {
		return nil
	}

	stopped, err := store.OpenStopped(dir, store.StoppedOptions{Copy: true, AsNode: true})
	if err != nil {
		return err
	}
	defer store.CloseStopped(stopped)

	for _, s := range shards {
		db, release, err := openReadable(stopped, s)
		if err != nil {
			return err
		}

		left, _, _ := store.ReadLeftover(db, s, false) // the result is usable without the metadata
		release()
		copies[s].At = shard.Position{Epoch: left.Epoch, LSN: left.Last}
		copies[s].Users = left.Found
	}

	return nil
}

// openReadable returns a database in which shard s can be scanned. If one of the shard's files is unreadable, that is
// an extract of the others. stopped must be a temporary copy, because the extract is deleted only along with it.
func openReadable(stopped store.Stopped, s int) (db store.DB, release func(), err error) {
	if stopped.Unreadable[s] == "" {
		return stopped.DB, func() {}, nil
	}

	_ = store.FlushShard(stopped.DB, s) // if RocksDB rejects that, its files still have all but the latest writes
	dir, err := store.Extract(stopped.DB, s, nil)
	if err == nil {
		db, err = store.SalvageExtract(stopped.DB, dir)
	}

	return db, func() { store.Close(db) }, err
}
