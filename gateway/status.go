package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/alecthomas/kong"

	"tandem/shard"
)

// statusHelp says what the command is.
const statusHelp = "Says how a cluster is: its nodes, shards, repairs and changes of views, what is wrong, and what to " +
	"do about it. It asks a gateway. Exit code: 0 all is well, 1 something is wrong, 2 some users are not served, 3 the " +
	"gateway cannot be asked."

// statusFlags are the flags of "gateway status".
type statusFlags struct {
	accessFlags
	Watch  bool   `help:"Go on, every second, until Ctrl-C."`
	Output string `help:"table for people, json for programs." default:"table" enum:"table,json" short:"o"`
}

// exitCodes are those of the command, by the cluster's health. The table never changes.
var exitCodes = map[string]int{well: 0, degraded: 1, down: 2}

// exitUnasked is the exit code while the gateway cannot be asked.
const exitUnasked = 3

// Between two looks with --watch, and how long one may take.
const (
	statusEvery = time.Second
	statusFor   = 5 * time.Second
)

// clearScreen moves a terminal's cursor to the beginning and clears what is behind it (ECMA-48).
const clearScreen = "\x1b[H\x1b[J"

// runStatus is what "gateway status" with these arguments runs. It returns the exit code.
func runStatus(args []string, _ io.Reader, out, log io.Writer) int {
	told := statusFlags{}
	parser := kong.Must(&told, kong.Name("gateway status"), kong.Description(statusHelp), kong.DefaultEnvars("TANDEM"),
		kong.Writers(out, log))
	_, err := parser.Parse(args)
	parser.FatalIfErrorf(err)
	client, err := newClient(told.accessFlags, statusFor)
	if err != nil {
		fmt.Fprintln(log, "gateway:", err)
		return exitUnasked
	}
	for {
		text, o, err := askStatus(client, told.Gateway)
		code, known := exitCodes[o.Health]
		if told.Watch && told.Output == "table" {
			fmt.Fprint(out, clearScreen)
		}
		switch {
		case err != nil || !known:
			fmt.Fprintf(log, "gateway: %s cannot be asked: %v\n", told.Gateway, err)
			code = exitUnasked
		case told.Output == "json":
			fmt.Fprint(out, text)
		default:
			tellStatus(out, o)
		}
		if !told.Watch {
			return code
		}
		time.Sleep(statusEvery)
	}
}

// askStatus asks a gateway for its overview, and returns it as text, too.
func askStatus(client *http.Client, gateway string) (string, overview, error) {
	o := overview{}
	answer, err := client.Get(strings.TrimSuffix(gateway, "/") + "/status")
	if err != nil {
		return "", o, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer))
	if err == nil {
		err = json.Unmarshal(text, &o)
	}
	if err == nil && o.Health == "" {
		err = errors.New("what answers there is no gateway, or one of another version")
	}
	return string(text), o, err
}

// changeWords says what a change of views was: of the leader, the number of shards and the backup after it. The table,
// by its reason, never changes; the console has the same.
var changeWords = map[string]string{
	shard.ChangeNames[shard.Takeover]:   "%[1]s took %[2]s over from %[3]s",
	shard.ChangeNames[shard.WentAlone]:  "%[1]s goes on without %[3]s: %[2]s",
	shard.ChangeNames[shard.SyncedBack]: "%[3]s is in sync with %[1]s again: %[2]s",
	shard.ChangeNames[shard.HandedOver]: "%[3]s handed %[2]s over to %[1]s",
	shard.ChangeNames[shard.HandedBack]: "%[3]s handed %[2]s back to %[1]s",
	shard.ChangeNames[shard.Renewed]:    "%[1]s leads %[2]s in a new epoch",
}

// tellStatus writes an overview for people.
func tellStatus(out io.Writer, o overview) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	alone, unserved := 0, 0
	for _, s := range o.Shards {
		if !s.Served {
			unserved++
		} else if !s.InSync {
			alone++
		}
	}
	fmt.Fprintf(out, "%s  %s: %d with two copies, %d with one, %d not served\n\n",
		strings.ToUpper(o.Health), usersSummary(o.Shards), len(o.Shards)-alone-unserved, alone, unserved)
	fmt.Fprintln(table, "NODE\tSTATE\tLEADS\tBACKS\tDISK\tFREE\tREPAIR\tVERSION")
	for _, n := range o.Nodes {
		if n.Disk.State == "" { // it does not answer: nothing is known of it
			fmt.Fprintf(table, "%s\t%s\t%d\t%d\t-\t-\t-\t-\n", n.Name, n.State, n.Leads, n.Backs)
			continue
		}
		repair := "-"
		if n.Repair.Shards > 0 {
			repair = fmt.Sprintf("%.0f %%, %d writes to go", 100*n.Repair.Done, n.Repair.ToGo)
		}
		fmt.Fprintf(table, "%s\t%s\t%d\t%d\t%s\t%.1f GiB\t%s\t%s\n", n.Name, n.State, n.Leads, n.Backs, n.Disk.State,
			float64(n.Disk.Free)/(1<<30), repair, n.Build)
	}
	_ = table.Flush() // an output that takes nothing has nobody to tell
	fmt.Fprintf(out, "\nSCRUB  %s\n", scrubSummary(o.Shards))
	fmt.Fprintf(out, "\nONE REPLICA  %s\n", oneReplicaSummary(o.OneReplica))
	if len(o.Changes) > 0 {
		fmt.Fprint(out, "\nCHANGES OF VIEWS\n")
	}
	for _, c := range o.Changes[:min(len(o.Changes), 5)] {
		shards := "1 shard"
		if n := len(c.Shards); n != 1 {
			shards = fmt.Sprintf("%d shards", n)
		}
		words, known := changeWords[c.Reason]
		if !known { // a gateway of another version may have others
			words = "%[1]s leads %[2]s with %[3]s"
		}
		fmt.Fprintf(out, "%s  %s\n", c.At.Format(time.DateTime), fmt.Sprintf(words, c.Leader, shards, c.Backup))
	}
	for i, w := range o.Wrong {
		if i == 0 {
			fmt.Fprint(out, "\nWRONG\n")
		}
		fmt.Fprintf(out, "- %s\n  to do: %s\n", w.What, w.Action)
	}
	if len(o.Open) > 0 {
		fmt.Fprintf(out, "\nOPEN TO STRANGERS\n- %s\n", strings.Join(o.Open, "\n- "))
	}
}

// usersSummary gives the number of users, and says so if it leaves out shards that are unavailable or did not report.
func usersSummary(shards []shardOverview) string {
	users, uncounted := uint64(0), 0
	for _, s := range shards {
		if s.UsersUnknown || !s.Served {
			uncounted++
		} else {
			users += s.Users
		}
	}

	if uncounted > 0 {
		return fmt.Sprintf("at least %d users in %d shards (%d not counted)", users, len(shards), uncounted)
	}

	return fmt.Sprintf("%d users in %d shards", users, len(shards))
}

// scrubSummary says how many shards had their replicas compared, and how long ago.
func scrubSummary(shards []shardOverview) string {
	equal, differ := 0, 0
	oldest := time.Time{}

	for _, s := range shards {
		switch {
		case s.Differs != "":
			differ++
		case !s.Scrubbed.IsZero():
			equal++
			if oldest.IsZero() || s.Scrubbed.Before(oldest) {
				oldest = s.Scrubbed
			}
		}
	}

	text := fmt.Sprintf("replicas equal in %d shards, different in %d, not compared yet in %d", equal, differ,
		len(shards)-equal-differ)
	if equal > 0 {
		text += "; oldest comparison " + oldest.Local().Format(time.DateTime)
	}

	return text
}

// showStatus answers GET /status: the newest overview.
func showStatus(wiring *wiring, c *call) response {
	out := make(chan []byte, 1)
	wiring.Watches <- watch{out: out}
	defer func() { wiring.Watches <- watch{out, true} }()
	select {
	case text := <-out:
		return response{status: http.StatusOK, body: text}
	case <-c.http.Context().Done():
	case <-time.After(statusFor):
	}
	return problem(http.StatusServiceUnavailable, "the nodes could not be asked in time", nil)
}
