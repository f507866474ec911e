package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/alecthomas/kong"
	"github.com/google/uuid"

	"tandem/shard"
)

const purgeHelp = "Removes deleted users, and earlier values of changed ones, from the files of all nodes. It waits for " +
	"that, at least 20 s, and reports on each node. Exit code: 0 all nodes are purged, 1 some node is not, 2 all are " +
	"but one has files that purges do not cover, 3 the gateway cannot be asked."

// purgeFlags are the flags of "gateway purge".
type purgeFlags struct {
	accessFlags
	Wait   time.Duration `help:"How long to wait for the nodes. They continue after that, but count as not purged." default:"1h"`
	Output string        `help:"table for people, json for programs." default:"table" enum:"table,json" short:"o"`
}

// The exit codes of "gateway purge", beside 0 and exitUnasked.
const (
	exitNotPurged  = 1
	exitNotCovered = 2
)

const (
	purgePollEvery  = time.Second
	purgeRequestFor = 10 * time.Second
	purgeRetries    = 10 // requests in a row that may fail once the purge has started
)

// runPurge runs "gateway purge" with these arguments, and returns the exit code.
func runPurge(args []string, _ io.Reader, out, log io.Writer) int {
	flags := purgeFlags{}
	parser := kong.Must(&flags, kong.Name("gateway purge"), kong.Description(purgeHelp), kong.DefaultEnvars("TANDEM"),
		kong.Writers(out, log))
	_, err := parser.Parse(args)
	parser.FatalIfErrorf(err)

	client, err := newClient(flags.accessFlags, purgeRequestFor)
	if err != nil {
		fmt.Fprintln(log, "gateway:", err)
		return exitUnasked
	}

	result, err := awaitPurge(client, flags, log)
	if err != nil {
		fmt.Fprintf(log, "gateway: cannot purge through %s: %v\n", flags.Gateway, err)
		return exitUnasked
	}

	if flags.Output == "json" {
		_ = json.NewEncoder(out).Encode(result) // the exit code still tells the outcome
	} else {
		printPurge(out, result)
	}

	return purgeExitCode(result)
}

// awaitPurge starts a purge and polls it until no node is working on it, or the time is up.
func awaitPurge(client *http.Client, flags purgeFlags, log io.Writer) (clusterPurge, error) {
	url := strings.TrimSuffix(flags.Gateway, "/") + "/purge/" + uuid.NewString()
	deadline := time.Now().Add(flags.Wait)
	known, failures := clusterPurge{}, 0

	for ; ; time.Sleep(purgePollEvery) {
		latest, err := requestPurge(client, url)
		if err != nil {
			failures++
			if known.Nodes == nil || errors.Is(err, errPermanent) || failures > purgeRetries {
				return known, err
			}
			continue
		}

		failures = 0
		known = mergePurge(known, latest, log)

		isRunning := func(n nodePurge) bool { return n.State == shard.PurgeRunning }
		if !slices.ContainsFunc(known.Nodes, isRunning) || !time.Now().Before(deadline) {
			return known, nil
		}
	}
}

// requestPurge sends one PUT /purge/{id}.
func requestPurge(client *http.Client, url string) (clusterPurge, error) {
	result := clusterPurge{}

	request, err := http.NewRequest(http.MethodPut, url, nil)
	if err != nil {
		return result, err
	}

	response, err := client.Do(request)
	if err != nil {
		return result, err
	}
	defer response.Body.Close()

	err = json.NewDecoder(io.LimitReader(response.Body, maxAnswer)).Decode(&result)
	if err != nil || len(result.Nodes) == 0 {
		return result, errors.New("the response is not that of a gateway")
	}

	return result, nil
}

// mergePurge returns the latest reports, and logs the steps that are new. A node that was purged stays so, even if it
// has stopped or forgotten the id since.
func mergePurge(known, latest clusterPurge, log io.Writer) clusterPurge {
	for i, now := range latest.Nodes {
		before := nodePurge{}
		if at := slices.IndexFunc(known.Nodes, func(n nodePurge) bool { return n.Name == now.Name }); at >= 0 {
			before = known.Nodes[at]
		}

		switch {
		case before.State == shard.PurgeDone:
			latest.Nodes[i] = before
		case now.State == shard.PurgeRunning && now.Detail != before.Detail:
			fmt.Fprintf(log, "%s: %s\n", now.Name, now.Detail)
		}
	}

	return latest
}

// printPurge writes the outcome for people.
func printPurge(out io.Writer, result clusterPurge) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NODE\tSTATE\tDETAIL")

	purged := 0
	for _, n := range result.Nodes {
		if n.State == shard.PurgeDone {
			purged++
		}

		details := []string{}
		if n.Detail != "" {
			details = append(details, n.Detail)
		}
		if len(n.NotCovered) > 0 {
			details = append(details, "not covered, remove by hand: "+strings.Join(n.NotCovered, ", "))
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", n.Name, n.State, strings.Join(details, "; "))
	}
	_ = table.Flush() // the exit code still tells the outcome

	fmt.Fprintf(out, "\n%d of %d nodes purged\n", purged, len(result.Nodes))
}

// purgeExitCode returns the exit code for an outcome.
func purgeExitCode(result clusterPurge) int {
	code := 0

	for _, n := range result.Nodes {
		if n.State != shard.PurgeDone {
			return exitNotPurged
		}
		if len(n.NotCovered) > 0 {
			code = exitNotCovered
		}
	}

	return code
}
