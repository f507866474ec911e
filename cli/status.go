package cli

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"tandem/cli/internal/command"
	"tandem/client/httpapi"
	"tandem/internal/proc"
	"tandem/shard"
	"tandem/wire/api"
)

// statusFlags are the flags of "tandem status".
type statusFlags struct {
	httpapi.Flags
	Watch bool `help:"Refresh every second until interrupted."`
	outputFlags
}

// healthExitCodes maps the cluster's health to the command's exit code.
var healthExitCodes = map[string]int{api.HealthOK: 0, api.HealthDegraded: 1, api.HealthDown: 2}

// healthLabels maps the cluster's health to the first word of the output.
var healthLabels = map[string]string{api.HealthOK: "HEALTHY", api.HealthDegraded: "DEGRADED", api.HealthDown: "DOWN"}

const (
	watchInterval   = time.Second
	maxChangesShown = 5
)

// clearScreen moves the cursor home and clears the terminal (ECMA-48).
const clearScreen = "\x1b[H\x1b[J"

// Help returns the details that kong prints for the command.
func (statusFlags) Help() string {
	return "Shows the cluster's nodes, shards, repairs, view changes and problems, with the action to take for each " +
		"problem. Exit code: 0 healthy, 1 degraded, 2 down (some shards are not served), 3 the gateway cannot be queried."
}

// Run runs "tandem status".
func (flags statusFlags) Run(std command.Streams) error {
	gateway, err := newClient(flags.Flags, command.RequestTimeout)
	if err != nil {
		return err
	}

	for {
		text, overview, err := httpapi.Status(gateway)
		code, known := healthExitCodes[overview.Health]
		if err == nil && !known {
			err = fmt.Errorf("the gateway reported the unknown health state %q", overview.Health)
		}

		if flags.Watch && flags.Output == "table" {
			fmt.Fprint(std.Out, clearScreen)
		}

		switch {
		case err != nil:
			fmt.Fprintf(std.Log, "%s: cannot query %s: %v\n", proc.Program(), flags.Gateway, printable(err.Error()))
			code = ExitUnreachable
		case flags.Output == "json":
			fmt.Fprint(std.Out, text)
		default:
			PrintStatus(std.Out, overview)
		}

		if !flags.Watch || std.Out.Failed() {
			return command.Exit(code, nil)
		}
		time.Sleep(watchInterval)
	}
}

// changeFormats maps the reason for a view change to the format that describes the change. The arguments are the new
// leader, the number of shards and the new backup. The web console has a similar table.
var changeFormats = map[string]string{
	shard.ViewChangeNames[shard.Takeover]:   "%[1]s took %[2]s over from %[3]s",
	shard.ViewChangeNames[shard.WentAlone]:  "%[1]s continues without %[3]s: %[2]s",
	shard.ViewChangeNames[shard.SyncedBack]: "%[3]s is in sync with %[1]s again: %[2]s",
	shard.ViewChangeNames[shard.HandedOver]: "%[3]s handed %[2]s over to %[1]s",
	shard.ViewChangeNames[shard.HandedBack]: "%[3]s handed %[2]s back to %[1]s",
	shard.ViewChangeNames[shard.Renewed]:    "%[1]s leads %[2]s in a new epoch",
	shard.ViewChangeNames[shard.Moved]:      "%[2]s moved, now on %[1]s and %[3]s",
}

// PrintStatus prints an overview as text, beginning with whatever needs an operator.
func PrintStatus(out io.Writer, o api.Overview) {
	problems := groupFindings(o.Findings)
	summary := usersSummary(o.Shards)
	if len(problems) > 0 {
		summary = shard.Quantity(len(problems), "problem") + "; " + summary
	}
	fmt.Fprintf(out, "%s  %s\n", healthLabels[o.Health], summary)

	printProblems(out, problems)
	if o.NodeOperation != nil {
		progress, action, stalled := strings.Cut(progressLine(o.NodeOperation), "to do: ")
		printField(out, "OPERATION", progress)
		if stalled {
			fmt.Fprint(out, wrapped("  to do: ", action))
		}
	}
	printList(out, "HINTS", o.Hints)

	printNodes(out, o)
	printAggregators(out, o.Aggregators)
	if o.Protocol > 0 {
		printField(out, "PROTOCOL", fmt.Sprintf("%d is active", o.Protocol))
	}
	printField(out, "SHARDS", replicasSummary(o.Shards))
	printList(out, "OUT OF SYNC", describeOutOfSync(o.Shards))
	printList(out, "REPAIRS", describeRepairs(o.Nodes))
	printField(out, "SCRUB", scrubSummary(o.Shards))
	printField(out, "TIME OUT OF SYNC", timeOutOfSync(o.OneReplica))
	for _, name := range slices.Sorted(maps.Keys(o.BuildingIndexes)) {
		printField(out, "INDEX", fmt.Sprintf("%s is being built: %d %%", name, int(100*o.BuildingIndexes[name])))
	}
	fmt.Fprint(out, constraintTable(o.Unique))
	printChanges(out, o)

	printList(out, "SETTINGS THAT DIFFER", o.Differences)
	printList(out, "INSECURE", o.Exposures)
}

func printField(out io.Writer, title, text string) { fmt.Fprint(out, "\n", wrapped(title+"  ", text)) }

func printList(out io.Writer, title string, items []string) {
	if len(items) > 0 {
		fmt.Fprintf(out, "\n%s\n", title)
	}

	for _, item := range items {
		fmt.Fprint(out, wrapped("- ", item))
	}
}

func printNodes(out io.Writer, o api.Overview) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nNODE\tSTATE\tLEADS\tBACKS\tDISK\tFREE\tVERSION")

	for _, n := range o.Nodes {
		if n.Disk.State == "" { // the node did not respond
			fmt.Fprintf(table, "%s\t%s\t%d\t%d\t-\t-\t-\n", n.Name, n.State, n.Leads, n.Backs)
			continue
		}

		version, _, _ := strings.Cut(n.Build, " go1.") // the versions of Go and RocksDB would not fit
		fmt.Fprintf(table, "%s\t%s\t%d\t%d\t%s\t%.1f GiB\t%s\n", n.Name, n.State, n.Leads, n.Backs, n.Disk.State,
			float64(n.Disk.Free)/(1<<30), version)
	}
	_ = table.Flush() // the exit code still reports the health

	for _, zone := range o.Zones {
		fmt.Fprint(out, wrapped("zone "+cmp.Or(zone.Name, "unknown")+": ", strings.Join(zone.Nodes, ", ")))
	}
}

func describeRepairs(nodes []api.NodeOverview) (repairs []string) {
	for _, n := range nodes {
		if n.Repair.Shards == 0 || n.Disk.State == "" { // a node that does not respond is not being repaired
			continue
		}

		text := fmt.Sprintf("%s: %.0f %%, %s to go", n.Name, 100*n.Repair.Done, shard.Quantity(n.Repair.ToGo, "write"))
		if n.Late != nil { // it is never readmitted meanwhile, so a percentage would mean nothing
			text = fmt.Sprintf("%s: kept out while it is late, %s behind", n.Name, shard.Quantity(n.Repair.ToGo, "write"))
		}
		if n.Repair.Snapshots > 0 {
			text += fmt.Sprintf(", %d of %s by snapshot", n.Repair.Snapshots, shard.Quantity(n.Repair.Shards, "shard"))
		}
		repairs = append(repairs, text)
	}

	return repairs
}

func printAggregators(out io.Writer, aggregators []api.AggregatorOverview) {
	if len(aggregators) == 0 {
		return
	}

	rows, states := [][]string{{"AGGREGATOR", "ADDRESS", "PARTITION", ""}}, []string{"STATE"}
	for _, a := range aggregators {
		state := a.State
		if state == api.AggregatorUp {
			state = "live"
		}
		if a.Stale {
			state += ", but stale"
		}
		if a.Reason != "" {
			state += ": " + a.Reason
		}
		rows, states = append(rows, []string{a.Name, a.Address, a.Partition, ""}), append(states, state)
	}

	fmt.Fprintln(out)
	labels := strings.Split(alignRows(rows, columnWidths(nil, rows)), "\n")
	for i, state := range states {
		fmt.Fprint(out, wrapped(labels[i], state))
	}
}

func printChanges(out io.Writer, o api.Overview) {
	if len(o.Changes) > 0 {
		fmt.Fprint(out, "\nVIEW CHANGES\n")
	}

	for _, c := range o.Changes[:min(len(o.Changes), maxChangesShown)] {
		shards := shard.Quantity(len(c.Shards), "shard")
		format, known := changeFormats[c.Reason]
		if !known { // a reason from another release
			format = "%[1]s leads %[2]s with %[3]s"
		}
		fmt.Fprint(out, wrapped(c.At.Format(time.DateTime)+"  ", fmt.Sprintf(format, c.Leader, shards, c.Backup)))
	}
}

// timeOutOfSync reports for how long any shard has had a backup replica that was out of sync.
func timeOutOfSync(o *api.OneReplicaOverview) string {
	if o == nil {
		return "not reported: the nodes are unreachable"
	}

	percent := 0.0
	if o.ObservedSeconds > 0 {
		percent = 100 * o.Seconds / o.ObservedSeconds
	}

	return fmt.Sprintf("%.1f s, %.2f %% of the time since %s (counted by %s)", o.Seconds, percent,
		o.Since.Local().Format(time.DateTime), o.Node)
}

// usersSummary reports the number of users, as a lower bound if some shards are not served or did not report.
func usersSummary(shards []api.ShardOverview) string {
	users, uncounted := uint64(0), 0
	for _, s := range shards {
		if s.UsersUnknown || !s.Served {
			uncounted++
		} else {
			users += s.Users
		}
	}

	text := shard.Quantity(users, "user") + " in " + shard.Quantity(len(shards), "shard")
	if uncounted > 0 {
		return fmt.Sprintf("at least %s (%d not counted)", text, uncounted)
	}

	return text
}

// scrubSummary reports how many shards had their replicas compared, and when.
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

	text := fmt.Sprintf("replicas equal in %s, different in %d, not compared yet in %d", shard.Quantity(equal, "shard"),
		differ, len(shards)-equal-differ)
	if equal > 0 {
		text += "; oldest comparison " + oldest.Local().Format(time.DateTime)
	}

	return text
}

// replicasSummary counts the shards by where their writes are stored. It mentions witnesses only if a shard has one.
func replicasSummary(shards []api.ShardOverview) string {
	var inSync, witnessed, single, unserved int
	for _, s := range shards {
		switch {
		case !s.Served:
			unserved++
		case s.InSync:
			inSync++
		case s.Witness != "":
			witnessed++
		default:
			single++
		}
	}

	text := fmt.Sprintf("%d with two replicas, ", inSync)
	if witnessed > 0 {
		text += fmt.Sprintf("%d with one replica and a witness, ", witnessed)
	}

	return text + fmt.Sprintf("%d with one replica, %d not served", single, unserved)
}

// describeOutOfSync lists the shards whose backup is out of sync. Shards with the same nodes and state share a row,
// which shows when the first of them went out of sync.
func describeOutOfSync(shards []api.ShardOverview) (texts []string) {
	type row struct {
		leader, backup, state, shards string
		since                         time.Time
	}

	var rows []row
	for _, s := range shards {
		if s.InSync {
			continue
		}

		next := row{s.Leader, s.Backup, replicationState(s), strconv.Itoa(s.Shard), s.Since}
		i := slices.IndexFunc(rows, func(r row) bool {
			return r.leader == next.leader && r.backup == next.backup && r.state == next.state
		})
		if i < 0 {
			rows = append(rows, next)
			continue
		}

		rows[i].shards += " " + next.shards
		if next.since.Before(rows[i].since) {
			rows[i].since = next.since
		}
	}

	for _, r := range rows {
		text := fmt.Sprintf("shards %s (leader %s, backup %s)", r.shards, r.leader, r.backup)
		if !r.since.IsZero() {
			text += " since " + r.since.Local().Format(time.DateTime)
		}
		texts = append(texts, text+": "+r.state)
	}

	return texts
}

// replicationState describes a shard whose backup is out of sync.
func replicationState(s api.ShardOverview) string {
	switch {
	case s.Witness != "":
		return "witnessed by " + s.Witness
	case s.Replication == shard.ReplicationAlone:
		return "alone: " + cmp.Or(s.WhyAlone, "its leader reports no reason")
	}

	return "not reported"
}
