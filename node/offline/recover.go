package offline

import (
	"fmt"
	"io"
	"time"

	"tandem/node/recovery"
	"tandem/shard"
)

// Recover holds the arguments of "node recover".
type Recover struct {
	Dirs      []string `arg:"" name:"dir" help:"The data directory of each node, in any order. Leave out a node that has no copy."`
	DryRun    bool     `name:"dry-run" help:"Print which replica would be kept for each shard, and change nothing."`
	AllowLoss bool     `name:"allow-loss" help:"Continue even if a shard has no complete copy, or its newest writes are only in a corrupt one."`
}

const recoverHelp = "Builds a consistent cluster from restored data directories, even if their copies were " +
	"taken at different times. For each shard, the intact replica with the latest writes is kept. Stop all nodes, " +
	"preview with --dry-run, run it, and start all nodes. It can be interrupted and repeated."

// Help returns the text that --help shows below the summary.
func (Recover) Help() string { return recoverHelp }

// Run runs the recovery and writes its report to out.
func (flags Recover) Run(out io.Writer) error {
	if err := recovery.CheckDirectories(flags.Dirs); err != nil {
		return err
	}

	var stores []recovery.Found
	for _, dir := range flags.Dirs {
		if !flags.DryRun {
			if err := recovery.Resume(dir); err != nil {
				return err
			}
		}

		found, err := recovery.Inspect(dir)
		if err != nil {
			return err
		}
		stores = append(stores, found...)
	}

	now := time.Now()
	plan, err := recovery.MakePlan(stores, now.UnixMilli())
	if err != nil {
		return err
	}
	if err := recovery.Report(out, plan); err != nil {
		return err
	}

	if names := recovery.Superseded(plan); len(names) > 0 && !flags.AllowLoss {
		return fmt.Errorf("%w: an earlier recovery has left out %v; add the directories of the recovered cluster, or "+
			"give up all its writes with --allow-loss", shard.ErrRestore, names)
	}
	if shards := recovery.Incomplete(plan); len(shards) > 0 && !flags.AllowLoss {
		return fmt.Errorf("%w: the shards %v have no complete copy in these directories; add the missing "+
			"directories, or accept the loss with --allow-loss", shard.ErrRestore, shards)
	}
	if shards := recovery.Regressed(plan); len(shards) > 0 && !flags.AllowLoss {
		return fmt.Errorf("%w: the newest writes of the shards %v are only in corrupt copies, on nodes that are "+
			"not in the cluster, or in a witness's copy that cannot be used; use other copies, or accept the loss with "+
			"--allow-loss", shard.ErrRestore, shards)
	}

	if flags.DryRun {
		fmt.Fprintln(out, "dry run: nothing was changed")
		return nil
	}

	if err := recovery.Apply(plan, now); err != nil {
		return fmt.Errorf("recovery did not finish; run it again: %w", err)
	}
	fmt.Fprintf(out, "recovered in epoch %d: start all nodes\n", plan.Epoch)

	return nil
}
