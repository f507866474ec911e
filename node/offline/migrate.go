package offline

import (
	"fmt"
	"io"
	"os"

	"tandem/node/migrate"
	"tandem/node/store"
	"tandem/shard"
)

// migrateHelp is the help text of "node migrate".
const migrateHelp = "Converts a node's data directory from format 2 to the current format, in place, keeping every " +
	"user and ETag. Stop the cluster, run it on every node, then start the cluster with the same settings. " +
	"It verifies the data first, and is safe to interrupt and to repeat. " +
	"The older program cannot open the directory afterwards."

// Migrate holds the flags of "node migrate".
type Migrate struct {
	Data        string `help:"The node's data directory; the node must be stopped." default:"data"`
	DryRun      bool   `name:"dry-run" help:"Verify the directory, report what would be done, and change nothing."`
	MarkCorrupt bool   `name:"mark-corrupt" help:"Migrate even if shards fail verification, and mark those as corrupt: the node does not serve them, and rebuilds them from their other replica."`
	Name        string `help:"New name of the node, if the old one is no longer valid." placeholder:"NAME"`
	Cluster     string `help:"New name of the cluster, if the old one is no longer valid; the same on every node." placeholder:"NAME"`
}

// Help returns the text that --help shows below the summary.
func (Migrate) Help() string { return migrateHelp }

// Run runs the command.
func (c Migrate) Run() error {
	if err := migrateDirectory(c, os.Stdout); err != nil {
		return fmt.Errorf("migrate: %w", err)
	}
	return nil
}

// migrateDirectory migrates one data directory and reports the result to out.
func migrateDirectory(flags Migrate, out io.Writer) error {
	options := migrate.Options{Dir: flags.Data, MarkCorrupt: flags.MarkCorrupt, Node: flags.Name,
		Cluster: flags.Cluster}
	plan, err := migrate.Prepare(options)
	if err != nil {
		return err
	}

	if plan.Done {
		fmt.Fprintf(out, "%s already has format %d; nothing to do\n", flags.Data, plan.Format)
		return nil
	}

	var users uint64
	var verified int
	for _, s := range plan.Shards {
		if s.Corruption != "" {
			fmt.Fprintf(out, "shard %d is corrupt and will not be served from this replica: %s\n", s.Number, s.Corruption)
			continue
		}
		users += s.Users
		verified++
	}
	fmt.Fprintf(out, "%s: verified %s in %d shards\n", plan.Identity.Node, shard.Quantity(users, "user"), verified)

	if flags.DryRun {
		fmt.Fprintf(out, "dry run: %s can be migrated; nothing was changed\n", flags.Data)
		return nil
	}

	if err := migrate.Apply(plan); err != nil {
		return fmt.Errorf("%w; no data was lost: fix the cause and run the command again", err)
	}
	fmt.Fprintf(out, "migrated %s from format %d to format %d\n", flags.Data, store.MigratableFormat, store.Format)

	return nil
}
