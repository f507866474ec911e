package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"tandem/cli/internal/command"
	"tandem/client/httpapi"
	"tandem/internal/proc"
	"tandem/wire/api"
)

// nodesCommands is the grammar of "tandem nodes".
type nodesCommands struct {
	httpapi.Flags
	outputFlags

	List       nodesListFlags  `cmd:"" help:"Show the nodes and the running operation."`
	Add        addFlags        `cmd:"" help:"Add a node, and move its share of the replicas to it."`
	Drain      drainFlags      `cmd:"" help:"Move all replicas off a node, and remove it."`
	Replace    replaceFlags    `cmd:"" help:"Give the replicas of a node, running or dead, to a new node."`
	Rebalance  changeFlags     `cmd:"" help:"Move replicas so that each shard is in two zones."`
	Cancel     changeFlags     `cmd:"" help:"Undo the running operation."`
	SetAddress setAddressFlags `cmd:"" help:"Change the address at which a node is dialled."`
	Forget     forgetFlags     `cmd:"" help:"Declare that the data directory of a removed node is gone, so that purges stop naming it."`
}

// exitCancelled is the exit code of --wait if the operation was undone.
const exitCancelled = 2

// adminTimeout returns the request timeout for a subcommand of "tandem nodes" or "tandem index".
func adminTimeout(parsed *kong.Context) time.Duration {
	if parsed.Selected().Name == "list" {
		return command.RequestTimeout
	}

	return command.ChangeTimeout
}

// Help returns the details that kong prints for the command.
func (nodesCommands) Help() string {
	return "Requires the admin role. A command exits once its operation has begun, unless it has --wait. The cluster " +
		"keeps serving, and the operation continues even after Ctrl-C. Exit code: 0 done, 1 invalid request, 2 the " +
		"awaited operation was cancelled, 3 the gateway or the cluster is unavailable, 5 refused, 6 the token is " +
		"missing or insufficient, 80 invalid flags."
}

// changeFlags are the flags shared by all "tandem nodes" subcommands that change the cluster.
type changeFlags struct {
	DryRun bool `help:"Show the plan, and change nothing." xor:"mode" env:"-"`
	waitFlags
}

// waitFlags say whether a command waits for the work that it has started in the cluster.
type waitFlags struct {
	Wait   *bool `help:"Show progress until the change has finished." xor:"mode" env:"-"`
	NoWait bool  `help:"Exit once the change has begun." xor:"mode" env:"-"`
}

// waits reports whether to wait, given what the command does without either flag.
func (flags waitFlags) waits(byDefault bool) bool {
	if flags.Wait != nil {
		return *flags.Wait
	}

	return byDefault && !flags.NoWait
}

// newNode is an argument of the form NAME=HOST:PORT. The gateway validates its parts.
type newNode struct{ name, address string }

func parseNewNode(text string) (newNode, error) {
	name, address, ok := strings.Cut(text, "=")
	if !ok {
		return newNode{}, fmt.Errorf("expected NAME=HOST:PORT, such as db-3=10.0.0.4:7400, found %q", text)
	}

	return newNode{name, address}, nil
}

// nodesListFlags are the flags of "tandem nodes list".
type nodesListFlags struct {
	Watch   bool `help:"Show progress until the running operation has finished." env:"-"`
	Removed bool `help:"Also say whether the data directories of removed nodes can be deleted." env:"-"`
}

// addFlags are the flags of "tandem nodes add".
type addFlags struct {
	New newNode `arg:"" name:"name=host:port" help:"Name and address of the new node."`
	changeFlags
}

// drainFlags are the flags of "tandem nodes drain".
type drainFlags struct {
	Name string `arg:"" help:"The node to remove."`
	changeFlags
}

// replaceFlags are the flags of "tandem nodes replace".
type replaceFlags struct {
	Old string  `arg:"" help:"The node to remove."`
	New newNode `arg:"" name:"new=host:port" help:"Name and address of the new node. With the old name, only the address changes."`
	changeFlags
}

// setAddressFlags are the flags of "tandem nodes set-address".
type setAddressFlags struct {
	Name    string `arg:"" help:"The node whose address changes."`
	Address string `arg:"" name:"host:port" help:"New address of the node."`
	changeFlags
}

// forgetFlags are the flags of "tandem nodes forget".
type forgetFlags struct {
	Name string `arg:"" help:"The removed node."`
}

// Run runs a subcommand of "tandem nodes". It prints the nodes, or requests a change and prints its plan. It then
// prints the next step, and follows the operation if the flags say so.
func (nodes nodesCommands) Run(std command.Streams, parsed *kong.Context) error {
	change, flags, isChange := requestedChange(nodes, parsed.Selected().Name)
	gateway, err := newClient(nodes.Flags, adminTimeout(parsed))
	if err != nil {
		return err
	}

	out := printer{std, nodes.Output == "json"}
	if parsed.Selected().Name == "forget" {
		if err := httpapi.ForgetNode(gateway, nodes.Forget.Name); err != nil {
			return requestFailure(err)
		}
		return printResult(out, map[string]string{"forgotten": nodes.Forget.Name}, nodes.Forget.Name+" is forgotten.\n", "")
	}

	waits := flags.waits(false)
	var cluster api.ClusterNodes
	if isChange {
		change.DryRun = flags.DryRun
		var result api.NodeChangeResult
		result, err = httpapi.ChangeNodes(gateway, change)
		if err != nil {
			return requestFailure(err)
		}
		cluster = result.After
		err = printResult(out, result, planText(change, result), adviceAfterChange(change, result, waits))
	} else {
		list := httpapi.Nodes
		if nodes.List.Removed {
			list = httpapi.NodesWithRemoved
		}
		cluster, err = list(gateway)
		if err != nil {
			return requestFailure(err)
		}

		advice := adviceWhileRunning(cluster, waits)
		if nodes.List.Removed {
			advice += removedText(cluster.Removed)
		}
		err = printResult(out, cluster, nodesTable(cluster), advice)
	}
	if err != nil || !waits || cluster.Operation == nil {
		return err
	}

	return watchOperation(out, gateway, cluster)
}

// requestedChange returns the change that the named subcommand asks for, and its flags. "list" asks for none.
func requestedChange(nodes nodesCommands, name string) (_ api.NodeChange, _ changeFlags, isChange bool) {
	switch name {
	case "add":
		c := nodes.Add
		return api.NodeChange{Action: api.ActionAdd, Name: c.New.name, Address: c.New.address}, c.changeFlags, true
	case "drain":
		return api.NodeChange{Action: api.ActionDrain, Node: nodes.Drain.Name}, nodes.Drain.changeFlags, true
	case "replace":
		c := nodes.Replace
		return api.NodeChange{Action: api.ActionReplace, Node: c.Old, Name: c.New.name, Address: c.New.address},
			c.changeFlags, true
	case "rebalance":
		return api.NodeChange{Action: api.ActionRebalance}, nodes.Rebalance, true
	case "cancel":
		return api.NodeChange{Action: api.ActionCancel}, nodes.Cancel, true
	case "set-address":
		c := nodes.SetAddress
		return api.NodeChange{Action: api.ActionSetAddress, Node: c.Name, Address: c.Address}, c.changeFlags, true
	}

	return api.NodeChange{}, changeFlags{waitFlags: waitFlags{Wait: &nodes.List.Watch}}, false
}

const (
	watchPollInterval = 500 * time.Millisecond
	maxUnavailable    = 5 * time.Minute // how long the gateway or the cluster may be unavailable
	settlePolls       = 8               // for how many polls a reason to keep a directory must last before it is reported

	stoppedWatching = "stopped watching, but the operation continues"
)

// watchOperation prints the progress of a cluster's operation until it has ended. It only appends lines, so the output
// suits a pipe or a log as well as a terminal.
func watchOperation(out printer, gateway httpapi.Client, cluster api.ClusterNodes) error {
	next := fmt.Sprintf(`"%s nodes list --watch" follows it, and "%[1]s nodes cancel" undoes it`, proc.Program())
	defer command.NoteOnSignal(out.Log, stoppedWatching+"; "+next)()

	watched := cluster.Operation
	first, last := cluster, cluster
	shown := ""
	var shownAt, failingSince time.Time

	for {
		time.Sleep(watchPollInterval)
		latest, err := httpapi.Nodes(gateway)

		switch {
		case err == nil:
			failingSince = time.Time{}
		case httpapi.IsDenied(err):
			return command.Exit(exitDenied, fmt.Errorf("%s: %w", stoppedWatching, err))
		case !failingSince.IsZero() && time.Since(failingSince) > maxUnavailable:
			return command.Exit(ExitUnreachable, fmt.Errorf("%s: %w", stoppedWatching, err))
		case failingSince.IsZero():
			failingSince = time.Now()
			fmt.Fprintf(out.Log, "cannot read the progress; retrying for up to %s: %q\n", maxUnavailable, err)
		}
		// A lower revision means that only nodes with an outdated cluster state responded to the gateway.
		if err != nil || latest.Revision < cluster.Revision {
			continue
		}
		cluster = latest

		o := cluster.Operation
		if o == nil || !continues(o, watched) {
			cancelled := wasCancelled(first, last, cluster)
			cluster.Removed = awaitDeletable(gateway, absent(nodeNames(first), cluster))
			if err := printResult(out, cluster, "", outcomeText(first, cluster, cancelled)); err != nil {
				return err
			}
			if cancelled {
				return command.Exit(exitCancelled, errors.New("the operation was cancelled"))
			}
			return nil
		}
		if o.Kind != api.ActionRebalance || watched.Kind == api.ActionRebalance { // and not one that merely follows
			last = cluster
		}

		line := progressLine(o)
		if line != shown && time.Since(shownAt) >= command.ProgressInterval {
			shown = line
			shownAt = time.Now()
			if err := printResult(out, cluster, line, ""); err != nil {
				return err
			}
		}
	}
}

// awaitDeletable asks whether the directories of the named nodes, which have just left, can be deleted. It asks again
// for a while if not, because a shard is briefly unserved in a handover. The result omits a node without an answer.
func awaitDeletable(gateway httpapi.Client, names []string) (removed []api.RemovedNode) {
	isOther := func(n api.RemovedNode) bool { return !slices.Contains(names, n.Name) }
	isKept := func(n api.RemovedNode) bool { return !n.Deletable }

	unsettled := len(names) > 0
	for poll := 0; unsettled && poll < settlePolls; poll++ {
		time.Sleep(watchPollInterval) // at first too, because a node may still be setting its last copy aside
		cluster, err := httpapi.NodesWithRemoved(gateway)
		if err != nil {
			break
		}
		removed = slices.DeleteFunc(cluster.Removed, isOther)
		unsettled = slices.ContainsFunc(removed, isKept)
	}

	return removed
}

// continues reports whether o is the watched operation, which may have been extended or cancelled since. Either way
// its nodes are still joining or leaving. A rebalancing counts as the last part of the operation that it follows.
func continues(o, watched *api.NodeOperation) bool {
	changing := append(joiners(o), leavers(o)...)
	isDone := func(name string) bool { return !slices.Contains(changing, name) }

	return o.Kind == api.ActionRebalance || !slices.ContainsFunc(append(joiners(watched), leavers(watched)...), isDone)
}
