package main

import (
	"fmt"
	"io"
	"os"

	"github.com/alecthomas/kong"

	"tandem/node/store"
	"tandem/shard"
)

const discardHelp = "Discards this node's replica of shards that the scrubber has found to differ from the other " +
	"replica. Run it on one of the two nodes only, after stopping that node. At the next start the replica is dropped " +
	"and refilled, as soon as the other node leads the shard. Users that only this replica has are lost."

// discardFlags are the flags of "node discard".
type discardFlags struct {
	Data   string `help:"The node's data directory; the node must be stopped." default:"data"`
	Shards []int  `help:"Shards whose replica is discarded." required:"" placeholder:"N"`
	DryRun bool   `name:"dry-run" help:"Print what would be discarded, and change nothing."`
}

// runDiscard runs "node discard".
func runDiscard(args []string) {
	flags := discardFlags{}
	parser := kong.Must(&flags, kong.Name("node discard"), kong.Description(discardHelp))
	_, err := parser.Parse(args)
	parser.FatalIfErrorf(err)

	if err = discard(flags, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "node:", err)
		os.Exit(1)
	}
}

// discard marks disputed replicas as corrupt and ends their dispute. It deletes nothing: the node drops a corrupt
// replica only while the other one leads.
func discard(flags discardFlags, out io.Writer) error {
	names, err := store.NamesIn(flags.Data)
	if err != nil {
		return err
	}
	if !store.HoldsStore(names) {
		return fmt.Errorf("%s is not a node's data directory", flags.Data)
	}
	if err = store.InUse(flags.Data); err != nil {
		return err
	}
	if _, err = store.CheckFormat(flags.Data); err != nil {
		return err
	}

	verdicts, err := store.ReadVerdicts(flags.Data)
	if err != nil {
		return err
	}
	marks, err := store.ReadMarks(flags.Data)
	if err != nil {
		return err
	}

	const reason = "discarded by an operator"
	for _, s := range flags.Shards {
		if verdicts[s].Dispute == "" && marks[s].Reason != reason {
			return fmt.Errorf("this node has no replica of shard %d that differs from the other one; gateway status "+
				"names the shards and nodes that do. Nothing was discarded", s)
		}
	}

	for _, s := range flags.Shards {
		if dispute := verdicts[s].Dispute; dispute != "" {
			fmt.Fprintf(out, "shard %d: %s\n", s, dispute)
		}
		marks = store.AddMark(marks, s, shard.Mark{Reason: reason})
		delete(verdicts, s)
	}
	if flags.DryRun {
		fmt.Fprintln(out, "dry run: nothing was discarded")
		return nil
	}

	if err = store.WriteMarks(flags.Data, marks); err != nil {
		return err
	}
	if err = store.WriteVerdicts(flags.Data, verdicts); err != nil {
		return err
	}
	fmt.Fprintln(out, "discarded; start the node, and it is refilled. Do not discard the other replica, too")

	return nil
}
