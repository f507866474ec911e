package store

import (
	"cmp"
	"errors"
	"fmt"
	"os"

	"tandem/node/wal/format"
	"tandem/shard"
	"tandem/shard/views"
	"tandem/shard/walcheck"
)

// ErrNoIdentity reports a store whose first start ended before it recorded its identity.
var ErrNoIdentity = errors.New("the store has no identity record, which names its node and cluster")

// StoppedOptions configure OpenStopped.
type StoppedOptions struct {
	// Copy opens a LinkedCopy, so that the store stays unchanged although the WAL is replayed.
	Copy bool
	// AsNode deals with damage as a starting node does: CURRENT is repaired, the local keys are verified, and a corrupt
	// WAL or a lost file of marks adds to Stopped.Marks. Otherwise the last two are errors, which ask the operator to
	// start the node once.
	AsNode bool
}

// Stopped is the open store of a stopped node, with its WAL replayed. Compactions are off.
type Stopped struct {
	DB       DB
	Path     string // the directory of DB: the store's own, or that of its copy
	Identity Identity
	Recovery format.Recovery // for BeginLog

	Marks      map[int]shard.Mark // the corruption marks, before ReconcileMarks
	Unreadable map[int]string     // the result of UnreadableShards; do not scan these shards
	Salvaged   bool               // OpenAsideCopy has left out unreadable files

	isCopy bool // Path is temporary, and CloseStopped removes it
}

// OpenStopped opens the store in dir for a command, tolerating unreadable files, and verifies and replays its WAL. The
// result must be closed with CloseStopped.
func OpenStopped(dir string, options StoppedOptions) (s Stopped, err error) {
	defer func() {
		if err != nil {
			CloseStopped(s)
		}
	}()

	names, err := ListDir(dir)
	if err != nil {
		return s, err
	}

	// Open the database.
	s = Stopped{Path: dir, isCopy: options.Copy}
	if options.Copy {
		s.Path, err = LinkedCopy(dir)
		if err != nil {
			return s, err
		}
	}
	if options.AsNode {
		RepairCurrent(s.Path, names)
	}
	s.DB, err = Open(toolOptions(s.Path), Mode{Lenient: true})
	if err != nil {
		return s, err
	}

	// Find out whose it is.
	if options.AsNode {
		if err = CheckLocal(s.DB); err != nil {
			return s, err
		}
	}
	s.Identity, err = ReadIdentity(s.DB)
	if options.AsNode && errors.Is(err, ErrDataDir) {
		return s, ErrNoIdentity
	}
	if err != nil {
		return s, err
	}

	// Look for lost writes before the replay, so that a store that is refused stays as it is.
	s.Recovery, _, err = RecoverLog(s.DB, dir, 0, nil) // a copy has no WAL of its own
	if err != nil {
		return s, err
	}
	shards := Shards(s.DB)
	if !options.AsNode { // refuse the loss of any shard's writes, even if it has no column family now
		shards = make([]int, shard.MaxShards)
		for i := range shards {
			shards[i] = i
		}
	}
	verdict, err := VerifyWAL(dir, s.Recovery, shards)
	if err != nil {
		return s, err
	}
	s.Marks, err = findMarks(s, dir, names, verdict, options.AsNode)
	if err != nil {
		return s, err
	}

	// The store is accepted, and may be written.
	if _, err = RecordDoubts(s.DB, verdict); err != nil {
		return s, err
	}
	if err = Replay(s.DB, s.Recovery); err != nil {
		return s, err
	}
	s.Unreadable, err = UnreadableShards(s.DB)

	return s, err
}

// LastState returns the cluster state at the end of a stopped store's Raft log, and its Raft term. It returns zero
// values if the Raft state is missing or corrupt.
func LastState(s Stopped) (views.State, uint64, error) {
	if !HasRaft(s.DB) {
		return views.State{}, 0, nil
	}

	saved, err := ReadRaftState(s.DB)
	if IsDiskError(err) {
		return views.State{}, 0, err
	}
	if err != nil || len(saved) == 0 {
		return views.State{}, 0, nil
	}

	process := views.Process{Member: shard.PlaceholderMember(0, 0), Least: shard.OldestVersion,
		Most: shard.NewestVersion, Rules: views.EntryRules}
	service, err := views.Load(process, views.SavedLayout(saved, s.Identity.Shards), views.DefaultTiming, saved, 0)
	if errors.Is(err, views.ErrVersion) {
		return views.State{}, 0, err
	}
	if err != nil {
		return views.State{}, 0, nil
	}

	return views.LastState(service)
}

// RaiseFormat does what Extend does, for the store of a stopped node. It leaves the WAL to the node, which can recover
// from damage that OpenStopped refuses.
func RaiseFormat(dir string, format int) error {
	db, err := Open(toolOptions(dir), Mode{Lenient: true})
	if err != nil {
		return err
	}
	defer Close(db)

	identity, err := ReadIdentity(db)
	if err == nil {
		_, err = Extend(db, identity, format)
	}

	return err
}

// findMarks returns the corruption marks of the store in dir, whose entries are names. See StoppedOptions.AsNode.
func findMarks(s Stopped, dir string, names []string, verdict walcheck.Verdict,
	asNode bool) (map[int]shard.Mark, error) {
	marks, err := ReadMarks(dir)
	if err != nil {
		return nil, err
	}
	lost, err := MarksLost(s.DB, names)

	switch {
	case err != nil:
		return nil, err
	case !asNode && verdict.End == walcheck.DamagedEnd:
		return nil, fmt.Errorf("%w: the WAL is corrupt (%s): start the node once so that it marks the affected shards, "+
			"then check STATUS", ErrDataDir, cmp.Or(s.Recovery.Damage, "stored writes cannot be read"))
	case !asNode && lost:
		return nil, fmt.Errorf("%w: %s, which lists the corrupt shards, is missing: start the node once to mark all "+
			"shards as corrupt", ErrDataDir, MarksName)
	case lost:
		marks = MarkAll("is gone")
	}

	reason := "the WAL is corrupt: " + cmp.Or(s.Recovery.Damage, "stored writes are unreadable")
	for _, missing := range verdict.Missing {
		marks = AddMark(marks, missing, shard.Mark{Reason: reason})
	}

	return marks, nil
}

// OpenSalvaged copies the store in from to the directory to, without its unreadable files (see Salvage), and opens the
// copy.
func OpenSalvaged(from, to string) (DB, error) {
	if err := Salvage(from, to); err != nil {
		return DB{}, err
	}

	return Open(toolOptions(to), Mode{})
}

// CloseStopped closes a store, and removes it if it is a copy.
func CloseStopped(s Stopped) {
	if s.DB.rocks != nil {
		Close(s.DB)
	}
	if s.isCopy {
		_ = os.RemoveAll(s.Path) // a copy that remains only takes space
	}
}

// toolOptions returns the options with which a command opens a store, whose number of shards it does not know yet.
func toolOptions(dir string) Options { return Options{Data: dir, Shards: shard.MaxShards, CacheMB: 64} }
