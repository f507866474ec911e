package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/google/uuid"

	"tandem/cli/internal/command"
	"tandem/client/httpapi"
	"tandem/shard/space"
	"tandem/wire/api"
)

// purgeFlags are the flags of "tandem purge".
type purgeFlags struct {
	httpapi.Flags
	Wait time.Duration `help:"How long to wait for the nodes. One that takes longer keeps purging." default:"1h"`
	outputFlags
}

// The exit codes of "tandem purge", beside 0 and ExitUnreachable.
const (
	exitNotPurged  = 1
	exitNotCovered = 2
)

const (
	purgePollInterval = time.Second
	purgeRetries      = 10 // how many consecutive requests may fail once the purge has started
)

// Help returns the details that kong prints for the command.
func (purgeFlags) Help() string {
	return "Removes deleted users, and earlier values of changed ones, from the files of all nodes, and from the " +
		"gateway's aggregators. It waits for the result, usually for 20 s or more, and reports on each. Exit code: 0 " +
		"all are purged, 1 a node of the cluster is not purged, 2 those are purged, but the data may remain on a " +
		"removed node, in an aggregator, in retained events or in the listed paths, such as set-aside stores and " +
		"dropped copies that are still needed, 3 the gateway cannot be queried."
}

// Run runs "tandem purge".
func (flags purgeFlags) Run(std command.Streams) error {
	gateway, err := newClient(flags.Flags, command.RequestTimeout)
	if err != nil {
		return err
	}

	defer command.NoteOnSignal(std.Log, "stopped waiting, but a purge that has begun continues on the nodes")()

	result, err := awaitPurge(gateway, flags, std.Log)
	if err != nil {
		return command.Exit(ExitUnreachable, fmt.Errorf("cannot purge through %s: %w", flags.Gateway, err))
	}

	if flags.Output == "json" {
		_ = json.NewEncoder(std.Out).Encode(result) // Run reports a failed write
	} else {
		printPurge(std.Out, result)
	}

	return command.Exit(purgeExitCode(result), nil)
}

// awaitPurge starts a purge and polls it until no node or aggregator is working on it, or the time is up.
func awaitPurge(gateway httpapi.Client, flags purgeFlags, log io.Writer) (api.ClusterPurge, error) {
	id := uuid.NewString()
	deadline := time.Now().Add(flags.Wait)
	known := api.ClusterPurge{}
	failures := 0

	for ; ; time.Sleep(purgePollInterval) {
		latest, err := httpapi.Purge(gateway, id)
		if err != nil {
			failures++
			if known.Nodes == nil || errors.Is(err, httpapi.ErrPermanent) || failures > purgeRetries {
				return known, err
			}
			continue
		}

		failures = 0
		latest.Nodes = mergePurge(known.Nodes, latest.Nodes, log)
		latest.Removed = mergePurge(known.Removed, latest.Removed, log)
		latest.Aggregators = mergePurge(known.Aggregators, latest.Aggregators, log)
		known = latest

		isRunning := func(n api.NodePurge) bool { return n.State == space.PurgeRunning }
		if !slices.ContainsFunc(allPurged(known), isRunning) || !time.Now().Before(deadline) {
			return known, nil
		}
	}
}

// allPurged returns every process that a purge asks, beginning with the cluster's nodes.
func allPurged(p api.ClusterPurge) []api.NodePurge {
	return slices.Concat(p.Nodes, p.Removed, p.Aggregators)
}

// mergePurge returns the nodes' latest purge reports, and logs each node's progress if it has changed. A node that has
// finished the purge still counts as purged, even if it has since stopped or forgotten the purge's id.
func mergePurge(known, latest []api.NodePurge, log io.Writer) []api.NodePurge {
	for i, now := range latest {
		before := api.NodePurge{}
		if at := slices.IndexFunc(known, func(n api.NodePurge) bool { return n.Name == now.Name }); at >= 0 {
			before = known[at]
		}

		switch {
		case before.State == space.PurgeDone:
			latest[i] = before
		case now.State == space.PurgeRunning && now.Detail != before.Detail:
			fmt.Fprintf(log, "%s: %s\n", now.Name, printable(now.Detail))
		}
	}

	return latest
}

// printPurge prints the outcome as a table.
func printPurge(out io.Writer, result api.ClusterPurge) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NODE\tSTATE\tDETAIL")

	purged := 0
	for i, n := range allPurged(result) {
		if n.State == space.PurgeDone && i < len(result.Nodes) {
			purged++
		}

		// A node may have spared many copies, so each part of its detail and each path gets a row.
		var details []string
		if n.Detail != "" {
			details = strings.Split(n.Detail, "; ")
		}
		if n.State != space.PurgeDone && i >= len(result.Nodes) {
			details = append(details, "not covered, so it may have deleted users")
		}
		for _, place := range n.NotCovered {
			details = append(details, "not covered, so it may have deleted users: "+place)
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", n.Name, n.State, strings.Join(details, "\n\t\t"))
	}
	_ = table.Flush() // Run reports a failed write

	except := ""
	if purgeExitCode(result) == exitNotCovered {
		except = ", except for what is not covered"
	}
	fmt.Fprintf(out, "\n%d of %d nodes purged%s\n", purged, len(result.Nodes), except)
}

// purgeExitCode returns the exit code for an outcome.
func purgeExitCode(result api.ClusterPurge) int {
	code := 0

	for _, n := range result.Nodes {
		if n.State != space.PurgeDone {
			return exitNotPurged
		}
		if len(n.NotCovered) > 0 {
			code = exitNotCovered
		}
	}
	for _, a := range slices.Concat(result.Removed, result.Aggregators) {
		if a.State != space.PurgeDone || len(a.NotCovered) > 0 {
			code = exitNotCovered
		}
	}

	return code
}
