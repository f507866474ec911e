package migrate

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	"tandem/node/store"
	"tandem/shard"
)

// ErrCorrupt reports data that fails verification.
var ErrCorrupt = errors.New("corrupt data")

// Options describe a migration.
type Options struct {
	Dir           string
	MarkCorrupt   bool   // mark shards that fail verification instead of rejecting the directory
	Node, Cluster string // new node and cluster names; "" keeps the stored name
}

// Plan is a verified migration that has not been written yet.
type Plan struct {
	Format int  // the format that the directory has
	Done   bool // it needs no migration

	// These are set only for store.MigratableFormat.
	Identity store.Identity // in the new format
	Shards   []Shard        // the replicas that the node holds

	dir      string
	sequence uint64 // RocksDB's last sequence number when the plan was made
	changes  []change
}

// change sets a key of a column family, or deletes it if the value is nil.
type change struct {
	family, key string
	value       []byte
}

func put(family, key string, value []byte) change {
	return change{family: family, key: key, value: value}
}

func remove(family, key string) change { return change{family: family, key: key} }

// Prepare verifies a data directory and plans its migration. It changes no file. It returns ErrCorrupt if
// verification fails.
func Prepare(o Options) (Plan, error) {
	if err := checkDirectory(o.Dir); err != nil {
		return Plan{}, err
	}

	format, err := store.CheckFormat(o.Dir)
	if err == nil && format >= store.OldestFormat {
		return prepareRaise(o.Dir, format)
	}
	if err != nil && format != store.MigratableFormat { // CheckFormat rejects that format too
		return Plan{}, err
	}

	db, err := openDatabase(o.Dir, readOnly)
	if err != nil {
		return Plan{}, withRemedy(err)
	}
	defer closeDatabase(db)

	// Find out which node this is, and read what is not in a shard.
	old, err := readIdentity(db)
	if err != nil {
		return Plan{}, withRemedy(err)
	}

	layout := shard.Layout{Nodes: old.Nodes, Shards: old.Shards}
	plan := Plan{Format: store.MigratableFormat, dir: o.Dir, sequence: db.rocks.GetLatestSequenceNumber()}
	position, held, err := findPosition(db, layout)
	if err != nil {
		return Plan{}, err
	}

	plan.Identity, err = convertIdentity(old, position, o)
	if err != nil {
		return Plan{}, err
	}

	saved, err := readRaft(db)
	if err != nil {
		return Plan{}, withRemedy(err)
	}

	marked, err := readMarks(o.Dir)
	if err != nil {
		return Plan{}, err
	}

	// Verify each shard, unless it is already known to be corrupt.
	var failures []string
	for _, number := range held {
		s := Shard{Number: number, Corruption: marked[number]}
		var err error
		if s.Corruption == "" {
			s, err = verifyShard(db, number)
		}

		switch {
		case errors.Is(err, errMismatch) || store.IsCorruption(err):
			s = Shard{Number: number, Corruption: err.Error()}
			failures = append(failures, fmt.Sprintf("shard %d: %v", number, err))
		case err != nil: // an I/O error does not mean that the data is corrupt
			return Plan{}, err
		}

		plan.Shards = append(plan.Shards, s)
		plan.changes = append(plan.changes, convertMeta(s)...)
	}
	if len(failures) > 0 && !o.MarkCorrupt {
		return Plan{}, fmt.Errorf("%w in %s, nothing was changed: %s; pass --mark-corrupt to migrate anyway: "+
			"the node then rebuilds the corrupt shards from their other replicas", ErrCorrupt, o.Dir,
			strings.Join(failures, "; "))
	}

	if saved[snapshotKey] == nil {
		if slices.ContainsFunc(plan.Shards, func(s Shard) bool { return s.last > 0 }) {
			return Plan{}, withRemedy(fmt.Errorf("%w: there are users, but no Raft snapshot, which holds the cluster's "+
				"state", ErrCorrupt))
		}

		// There is no Raft snapshot, so the store never became a Raft member. Give it a new id, so that it joins the
		// cluster and receives the views from the other nodes. Those nodes might list its old id as a founding member.
		// A founding member computes the initial views itself, and this release would get different views than the
		// other nodes got in format 2.
		plan.Identity.Store = uuid.NewString()
	}

	// Translate Raft's state, and plan the new identity along with it.
	member, err := store.MemberID(position, plan.Identity)
	if err != nil {
		return Plan{}, err
	}

	raft, err := convertRaft(saved, layout, member)
	if err != nil {
		return Plan{}, withRemedy(fmt.Errorf("%w: Raft's state: %w", ErrCorrupt, err))
	}

	identity, err := json.Marshal(plan.Identity)
	if err != nil {
		return Plan{}, err
	}

	plan.changes = append(plan.changes, raft...)
	plan.changes = append(plan.changes, put(defaultFamily, identityKey, identity),
		remove(defaultFamily, startCounterKey))

	return plan, nil
}

// checkDirectory rejects a directory that has no database, or that a running node uses.
func checkDirectory(dir string) error {
	names, err := store.ListDir(dir)
	if err != nil {
		return err
	}
	if !store.ContainsStore(names) {
		return fmt.Errorf("%w: there is no store in %s, expected the data directory of a node", store.ErrDataDir, dir)
	}

	return store.InUse(dir)
}

// withRemedy adds advice to an error about corruption that affects the whole directory. It returns other errors
// unchanged.
func withRemedy(err error) error {
	if !store.IsCorruption(err) && !errors.Is(err, ErrCorrupt) {
		return err
	}

	return fmt.Errorf("%w; nothing was changed. Restore this directory from a copy. Or move it away, migrate the "+
		"other nodes, and start this node with an empty directory, which it then rebuilds from its neighbours", err)
}
