package offline

import (
	"fmt"
	"io"

	"tandem/node/store"
	"tandem/shard"
	"tandem/shard/replica"
)

const discardHelp = "Discards this node's replica of a shard whose two replicas were found to differ (see " +
	"--scrub-every). Run it on one of the two nodes only, after stopping that node. After the next start the replica " +
	"is dropped and rebuilt, as soon as the other node leads the shard. Users that only this replica has are lost."

// Discard holds the flags of "node discard".
type Discard struct {
	Data   string `help:"The node's data directory; the node must be stopped." default:"data"`
	Shards []int  `help:"Shards whose replica is discarded." required:"" placeholder:"N"`
	Force  bool   `help:"Discard a replica even if it leads without a backup, or this node has not found it to differ from the other replica."`
	DryRun bool   `name:"dry-run" help:"Print what would be discarded, and change nothing."`
}

// Help returns the text that --help shows below the summary.
func (Discard) Help() string { return discardHelp }

// Run marks this node's replicas of the given shards as corrupt, so that they are rebuilt from the other replica.
// It deletes nothing itself: the running node drops a marked replica later, once the other replica leads the shard.
func (flags Discard) Run(out io.Writer) error {
	names, err := store.ListDir(flags.Data)
	if err != nil {
		return err
	}
	if !store.ContainsStore(names) {
		return fmt.Errorf("%s is not a node's data directory", flags.Data)
	}
	if err = store.InUse(flags.Data); err != nil {
		return err
	}
	if _, err = store.CheckFormat(flags.Data); err != nil {
		return err
	}

	verdicts, err := store.ReadScrubResults(flags.Data)
	if err != nil {
		return err
	}
	marks, err := store.ReadMarks(flags.Data)
	if err != nil {
		return err
	}

	for _, s := range flags.Shards {
		if err = checkDiscard(flags, s, verdicts[s], marks[s]); err != nil {
			return fmt.Errorf("%w; nothing was discarded", err)
		}
	}

	for _, s := range flags.Shards {
		if dispute := verdicts[s].Dispute; dispute != "" {
			fmt.Fprintf(out, "shard %d: %s\n", s, dispute)
		}
		marks = store.AddMark(marks, s, shard.Mark{Reason: shard.Discarded})
		delete(verdicts, s)
	}
	if flags.DryRun {
		fmt.Fprintln(out, "dry run: nothing was discarded")
		return nil
	}

	if err = store.WriteMarks(flags.Data, marks); err != nil {
		return err
	}
	if err = store.WriteScrubResults(flags.Data, verdicts); err != nil {
		return err
	}
	fmt.Fprintln(out, "discarded; the replica is rebuilt once this node is running and the other node leads the "+
		"shard. Do not discard the other replica too")

	return nil
}

// checkDiscard returns why the replica of shard s must not be discarded, or nil.
func checkDiscard(flags Discard, s int, verdict store.ScrubResult, mark shard.Mark) error {
	exists, err := store.HasReplica(flags.Data, s)

	switch {
	case err != nil:
		return err
	case !exists:
		return fmt.Errorf("this node has no replica of shard %d", s)
	case flags.Force || replica.DamageKind(mark.Reason) == shard.CopyDiscarded:
		return nil
	case verdict.Dispute == "":
		return fmt.Errorf("this node has no record that the replicas of shard %d differ (--force discards anyway)", s)
	case verdict.Alone:
		return fmt.Errorf("this node leads shard %d alone (its backup is out of sync), so no node could serve the "+
			"shard after a discard. To keep the other replica, "+
			`see "Keep a replica that is out of sync" in docs/troubleshooting.md`, s)
	}

	return nil
}
