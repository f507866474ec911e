package offline

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"

	"tandem/node/migrate"
	"tandem/node/store"
	"tandem/shard"
)

// migrateHelp is the help text of "node migrate".
const migrateHelp = "Stop all nodes and gateways, and run this on every node. It works in place, keeps every user " +
	"and ETag, and is safe to interrupt and to repeat. The older program cannot open the directory afterwards. " +
	"A directory of v0.1.0 is verified first, and the last three flags are only for that release."

// Migrate holds the flags of "node migrate".
type Migrate struct {
	Data        string `help:"The node's data directory; the node must be stopped." default:"data"`
	DryRun      bool   `name:"dry-run" help:"Report what would be done, and change nothing."`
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

// MigrateAtStart is like Run, for a node that was started with --migrate. It only logs a failure: the node refuses a
// directory that still needs the migration, and it can replace an unusable one by itself.
func MigrateAtStart(dir string, log *slog.Logger) {
	if names, _ := store.ListDir(dir); !store.ContainsStore(names) {
		return
	}

	var report strings.Builder
	if err := migrateDirectory(Migrate{Data: dir}, &report); err != nil {
		log.Error("cannot migrate the data directory", "error", err)
		return
	}
	log.Info("migration", "result", strings.TrimSpace(report.String()))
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
		fmt.Fprintf(out, "%s needs no migration (format %d); nothing to do\n", flags.Data, plan.Format)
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
	if len(plan.Shards) > 0 {
		fmt.Fprintf(out, "%s: verified %s in %d shards\n", plan.Identity.Node, shard.Quantity(users, "user"), verified)
	}

	if flags.DryRun {
		fmt.Fprintf(out, "dry run: %s can be migrated; nothing was changed\n", flags.Data)
		return nil
	}

	if err := migrate.Apply(plan); err != nil {
		return fmt.Errorf("%w; no data was lost: fix the cause and run the command again", err)
	}
	fmt.Fprintf(out, "migrated %s from format %d to format %d\n", flags.Data, plan.Format, store.NewestFormat)

	return nil
}
