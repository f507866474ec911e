package cli

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"tandem/gateway/api"
	"tandem/gateway/client"
	"tandem/shard"
)

// oneReplicaSummary is the line of "gateway status" about it.
func oneReplicaSummary(o *api.OneReplicaOverview) string {
	if o == nil {
		return "not reported: the nodes are unreachable, or they or the gateway run an older release"
	}

	percent := 0.0
	if o.ObservedSeconds > 0 {
		percent = 100 * o.Seconds / o.ObservedSeconds
	}

	return fmt.Sprintf("%.1f s, %.2f %% of the time since %s (counted by %s)", o.Seconds, percent,
		o.Since.Local().Format(time.DateTime), o.Node)
}

// statusHelp says what the command is.
const statusHelp = "Says how a cluster is: its nodes, shards, repairs and changes of views, what is wrong, and what to " +
	"do about it. It asks a gateway. Exit code: 0 all is well, 1 something is wrong, 2 some users are not served, 3 the " +
	"gateway cannot be asked."

// statusFlags are the flags of "gateway status".
type statusFlags struct {
	client.Flags
	Watch  bool   `help:"Go on, every second, until Ctrl-C."`
	Output string `help:"table for people, json for programs." default:"table" enum:"table,json" short:"o"`
}

// exitCodes are those of the command, by the cluster's health. The table never changes.
var exitCodes = map[string]int{api.HealthOK: 0, api.HealthDegraded: 1, api.HealthDown: 2}

// ExitUnreachable is the exit code while the gateway cannot be asked.
const ExitUnreachable = 3

// Between two looks with --watch, and how long one may take.
const (
	statusEvery = time.Second
	statusFor   = 5 * time.Second
)

// clearScreen moves a terminal's cursor to the beginning and clears what is behind it (ECMA-48).
const clearScreen = "\x1b[H\x1b[J"

// Help returns the details that kong prints for the command.
func (statusFlags) Help() string { return statusHelp }

// runStatus runs "gateway status" and returns the exit code.
func runStatus(told statusFlags, out, log io.Writer) int {
	gateway, err := client.New(told.Flags, statusFor)
	if err != nil {
		fmt.Fprintln(log, "gateway:", err)
		return ExitUnreachable
	}
	for {
		text, o, err := client.Status(gateway)
		code, known := exitCodes[o.Health]
		if told.Watch && told.Output == "table" {
			fmt.Fprint(out, clearScreen)
		}
		switch {
		case err != nil || !known:
			fmt.Fprintf(log, "gateway: %s cannot be asked: %v\n", told.Gateway, err)
			code = ExitUnreachable
		case told.Output == "json":
			fmt.Fprint(out, text)
		default:
			PrintStatus(out, o)
		}
		if !told.Watch {
			return code
		}
		time.Sleep(statusEvery)
	}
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

// PrintStatus writes an overview for people.
func PrintStatus(out io.Writer, o api.Overview) {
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
	for i, w := range o.Findings {
		if i == 0 {
			fmt.Fprint(out, "\nWRONG\n")
		}
		fmt.Fprintf(out, "- %s\n  to do: %s\n", w.What, w.Action)
	}
	if len(o.Exposures) > 0 {
		fmt.Fprintf(out, "\nOPEN TO STRANGERS\n- %s\n", strings.Join(o.Exposures, "\n- "))
	}
}

// usersSummary gives the number of users, and says so if it leaves out shards that are unavailable or did not report.
func usersSummary(shards []api.ShardOverview) string {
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
func scrubSummary(shards []api.ShardOverview) string {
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
