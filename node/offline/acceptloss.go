package offline

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"tandem/internal/proc"
	"tandem/node/store"
	"tandem/shard"
)

// AcceptLoss holds the flags of "node accept-loss".
type AcceptLoss struct {
	Data   string `help:"The node's data directory; the node must be stopped." default:"data"`
	Shards []int  `help:"Accept data loss in these corrupt shards (default: those that this node led without a backup)." placeholder:"N,…"`
	DryRun bool   `name:"dry-run" help:"Print what would be done and how much data is readable, and change nothing."`
}

// compareFirst warns that another node may have a better copy.
const compareFirst = "This command sees only this node's copy. First run `tandem accept-loss --dry-run` while the " +
	"nodes are running: it compares all copies, and names the one that loses least."

const acceptLossHelp = "Accepts the loss of data that has no other replica. " + compareFirst + "\n\n" +
	"Then stop the node, and try --dry-run. There are two cases.\n\n" +
	"A shard is corrupt (see STATUS or the log), and this node led it without a backup. The shard then keeps the " +
	"data that is still readable, which is sent to its other node. A corrupt shard with an in-sync replica or a " +
	"witness repairs itself, so it is skipped unless --shards names it.\n\n" +
	"This node lost its data directory while it led shards without a backup, so the cluster refuses its new, empty " +
	"store. The store is then allowed to join, and those shards continue from their other replicas, which may lack " +
	"any number of writes.\n\n" +
	"For data directories that were restored from copies, use \"tandem-node recover\" instead."

// recoverHint tells the operator when to use "node recover" instead of "node accept-loss".
const recoverHint = "If the data directories were restored from copies, or half of them or more are lost, this " +
	"command does not help: run `tandem-node recover --dry-run` on the directories of all nodes. That command " +
	"also finds the old stores in set-aside-* subdirectories."

// dataDir is an open data directory.
type dataDir struct {
	path     string
	db       store.DB // the open store; in a dry run, a temporary copy of it
	identity store.Identity
	marks    map[int]shard.Mark // by shard: the replicas that are known to be corrupt

	unreadable map[int]string // by shard: why one of its table files cannot be opened
	salvaged   store.DB       // a copy of the store without those files; set only if a chosen shard needs it
}

// Help returns the text that --help shows below the summary.
func (AcceptLoss) Help() string { return acceptLossHelp }

// Run runs the command and writes its report to out.
func (c AcceptLoss) Run(out io.Writer) error {
	if err := checkDataDir(c.Data); err != nil {
		return err
	}

	stopped, err := store.OpenStopped(c.Data, store.StoppedOptions{Copy: c.DryRun})
	if err != nil {
		return err
	}
	defer store.CloseStopped(stopped)

	d := dataDir{path: c.Data, db: stopped.DB, identity: stopped.Identity, marks: stopped.Marks,
		unreadable: stopped.Unreadable}

	joined, roles, err := readViews(d, out)
	if err != nil {
		return err
	}
	shards, skipped, err := chooseShards(d, c.Shards, roles)
	if err != nil {
		return err
	}
	if err = checkNoSuffix(d, shards, roles); err != nil {
		return err
	}
	reportWitnessed(out, shards, skipped, roles)
	if others := withoutWitnessed(skipped, roles); len(others) > 0 {
		reportSkipped(out, others, roles)
	}

	// A table file that cannot be opened may span a shard's whole key range. Reading the shard would then miss the
	// users in its intact files, or return users that a snapshot has replaced. Such a shard is therefore read from a
	// copy of the store that omits the file.
	if slices.ContainsFunc(shards, func(s int) bool { return d.unreadable[s] != "" }) {
		salvageDir, err := os.MkdirTemp(c.Data, store.SalvagePrefix)
		if err != nil {
			return err
		}
		defer os.RemoveAll(salvageDir)

		d.salvaged, err = store.OpenSalvaged(stopped.Path, salvageDir)
		if err != nil {
			return err
		}
	}

	switch {
	case len(shards) > 0:
		return acceptShards(d, shards, c.DryRun, out)
	case len(skipped) > 0:
		return nil
	case joined:
		fmt.Fprintln(out, "nothing to accept: no shard is marked as corrupt, and the store is a member of the cluster. "+
			"This command does not search for corruption: start the node once, then check STATUS")
		fmt.Fprintln(out, recoverHint)
		return nil
	}
	return acceptStore(d, c.DryRun, out)
}

// checkDataDir checks that dir contains a store that is not in use.
func checkDataDir(dir string) error {
	names, err := store.ListDir(dir)
	if err != nil {
		return err
	}

	if !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "MANIFEST-") }) {
		return fmt.Errorf("%w: there is no store in %s; expected a node's data directory", store.ErrDataDir, dir)
	}
	return store.InUse(dir)
}

// chooseShards returns the shards whose loss to accept: those named in --shards, which must be corrupt, or by default
// the corrupt shards that this node led without a backup. Other corrupt shards are skipped, because their readable data
// must not replace an intact replica on the other node.
func chooseShards(d dataDir, named []int, roles shardRoles) (chosen, skipped []int, err error) {
	var corrupt []int
	for s, mark := range d.marks {
		isShard := s < shard.MaxShards // Raft's state can have a mark too
		if isShard && (store.HasShard(d.db, s) || mark.Accepting) {
			corrupt = append(corrupt, s)
		}
	}
	slices.Sort(corrupt)

	for _, s := range named {
		if !slices.Contains(corrupt, s) {
			return nil, nil, fmt.Errorf("%w: --shards: expected some of the corrupt shards %v, found %d",
				proc.ErrSettings, corrupt, s)
		}
		if slices.Contains(roles.witness, s) {
			return nil, nil, suffixError(s)
		}
		isForeign := s < len(roles.foreign) && roles.foreign[s]
		if isForeign && !d.marks[s].Accepting {
			return nil, nil, fmt.Errorf("%w: --shards: this node is neither the leader nor the backup of shard %d, so its "+
				"replica would never be served; start the node, which then drops it", proc.ErrSettings, s)
		}
	}
	if len(named) > 0 {
		return named, nil, nil
	}

	for _, s := range corrupt {
		ledAlone := s < len(roles.ledAlone) && roles.ledAlone[s]
		if ledAlone || d.marks[s].Accepting { // an interrupted run must be finished
			chosen = append(chosen, s)
		} else {
			skipped = append(skipped, s)
		}
	}
	return chosen, skipped, nil
}

// reportSkipped explains why some corrupt shards were not chosen.
func reportSkipped(out io.Writer, shards []int, roles shardRoles) {
	reason := "as far as this node knows, it did not lead them without a backup"
	if roles.ledAlone == nil {
		reason = "this node does not know whether it led them without a backup"
	}

	fmt.Fprintf(out, "skipped the corrupt shards %v: %s. Start the node, and they are rebuilt from the other replica "+
		"if that is complete. If the other replica is lost, name the shards in --shards: their readable part then "+
		"replaces whatever the other node has\n", shards, reason)
}

// acceptStore allows a store that has not joined the cluster yet to replace the node's previous store, even if the
// previous store had the only copy of some writes.
func acceptStore(d dataDir, dryRun bool, out io.Writer) error {
	id := d.identity
	fmt.Fprintln(out, compareFirst)
	if dryRun {
		fmt.Fprintf(out, "dry run: store %s of %s has not joined the cluster. It would be allowed to replace the "+
			"node's previous store; shards that had no backup may lose any number of writes, up to all their users\n",
			id.Store, id.Node)
		fmt.Fprintln(out, recoverHint)
		return nil
	}

	if id.Generation != shard.Displaces {
		id.Before = id.Generation
		id.Generation = shard.Displaces
	}
	if err := store.WriteIdentity(d.db, id); err != nil {
		return err
	}

	fmt.Fprintf(out, "store %s of %s takes the place of the node's previous store at the next start; shards that "+
		"had no backup may lose any number of writes\n", id.Store, id.Node)
	fmt.Fprintln(out, recoverHint)
	return nil
}

// suffixError returns the error for a shard of which this node is the witness. Accepting the loss would empty the
// stored suffix (the writes that the backup lacks), and the backup would wrongly conclude that it lacks no writes.
func suffixError(s int) error {
	return fmt.Errorf("%w: --shards: this node is a witness of shard %d and has no replica of it; start the node, and the "+
		"leader continues without the witness's copy of its writes. If the leader is lost too, run accept-loss on the "+
		"leader's new data directory",
		proc.ErrSettings, s)
}

// checkNoSuffix returns an error if this node is the witness of one of the shards. It is needed when the views are
// unknown: the writes that the node has stored as a witness (the suffix) are then the only sign of that role.
func checkNoSuffix(d dataDir, shards []int, roles shardRoles) error {
	for _, s := range shards {
		if roles.foreign != nil || d.unreadable[s] != "" {
			continue
		}

		scan := store.OpenScan(d.db, s)
		suffix, err := store.ReadSuffix(scan)
		store.CloseScan(scan)
		if suffix.Named > 0 || errors.Is(err, store.ErrSuffix) {
			return suffixError(s)
		}
	}

	return nil
}

// withoutWitnessed filters out the shards that this node led with a witness, or was the witness of. reportWitnessed
// reports them separately.
func withoutWitnessed(shards []int, roles shardRoles) []int {
	return slices.DeleteFunc(slices.Clone(shards), func(s int) bool {
		return slices.Contains(roles.witness, s) || slices.Contains(roles.ledWitnessed, s)
	})
}

// reportWitnessed explains what becomes of the corrupt shards that this node led with a witness, or was the witness of.
func reportWitnessed(out io.Writer, chosen, skipped []int, roles shardRoles) {
	for _, s := range skipped {
		switch {
		case slices.Contains(roles.witness, s):
			fmt.Fprintf(out, "skipped shard %d: this node is only its witness. Start the node, and the leader continues "+
				"without the witness's copy of its writes\n", s)
		case slices.Contains(roles.ledWitnessed, s):
			fmt.Fprintf(out, "skipped shard %d: its backup and its witness together have every acknowledged write. Start "+
				"all nodes, and the backup takes over. If it cannot, name the shard in --shards\n", s)
		}
	}

	for _, s := range chosen {
		if slices.Contains(roles.ledWitnessed, s) {
			fmt.Fprintf(out, "shard %d has a witness, but this command does not use the witness's copy of the recent "+
				"writes: those that are unreadable here are lost. `tandem-node recover --dry-run` on all data "+
				"directories counts them, and shows whether they can be kept\n", s)
		}
	}
}
