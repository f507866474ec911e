package cli

import (
	"fmt"
	"slices"

	"tandem/internal/proc"
	"tandem/wire/api"
)

// A cluster does not remember how an operation ended, so a watcher infers it from three states: the first and the last
// in which the operation ran, and the end.

// wasCancelled reports whether an operation was undone. Missing its goal is not enough, because a later command can
// change that, as by replacing the joining node.
func wasCancelled(first, last, end api.ClusterNodes) bool {
	switch {
	case first.Operation.Cancelled, reachedGoal(first, end):
		return false
	case last.Operation.Cancelled:
		return true
	}

	return isAsBefore(first, end) && !reachedGoal(last, end) // it was undone between two polls
}

// reachedGoal reports whether the cluster has ended as the operation in during was to leave it.
func reachedGoal(during, end api.ClusterNodes) bool {
	o := during.Operation
	if o.Kind == api.ActionRebalance { // only one that reorders the ring for its zones can be cancelled
		reorders := !o.Healing && end.Nodes[0].Zone != "" && len(during.Ring) == len(end.Ring)
		return !reorders || slices.Equal(during.Ring, end.Ring)
	}

	return len(absent(joiners(o), end)) == 0 && slices.Equal(absent(leavers(o), end), leavers(o))
}

// isAsBefore reports whether the cluster has ended with the nodes that it had before the operation in during.
func isAsBefore(during, end api.ClusterNodes) bool {
	gone, joining := absent(nodeNames(during), end), joiners(during.Operation)

	return slices.Equal(gone, joining) && len(absent(nodeNames(end), during)) == 0
}

// outcomeText describes the end of an operation, and the operator's next steps.
func outcomeText(first, end api.ClusterNodes, cancelled bool) string {
	text := "Finished: " + operationTitle(first.Operation)
	if cancelled {
		text = "Cancelled: " + operationTitle(first.Operation)
	} else if !reachedGoal(first, end) {
		text += ", as changed by a later command"
	}
	text += ". Ring: " + ringText(end) + "\n"

	for _, name := range absent(nodeNames(first), end) {
		text += directoryAdvice(name, end.Removed)
	}
	for _, n := range end.Nodes {
		_, known := findNode(first, n.Name)
		joined := slices.Contains(joiners(first.Operation), n.Name) && !first.Operation.Cancelled
		if n.Status == "active" && (joined || !known) {
			text += n.Name + " is in service. Nothing needs a restart; add it to your monitoring.\n"
		}
	}

	return text
}

// deletionCondition says when to delete the directory of a node about which the gateway says nothing.
const deletionCondition = "until \"%s status\" shows a healthy cluster and no user is missing.\n"

// directoryAdvice says what to do with the data directory of a node that has left. Nothing else permits deleting one.
func directoryAdvice(name string, removed []api.RemovedNode) string {
	at := slices.IndexFunc(removed, func(n api.RemovedNode) bool { return n.Name == name })
	switch {
	case at < 0:
		return fmt.Sprintf("The gateway cannot say whether the data directory of %s is still needed. Keep it "+
			deletionCondition, name, proc.Program())
	case removed[at].Deletable:
		return fmt.Sprintf("%s can be stopped and its data directory deleted. Then run \"%s nodes forget %[1]s\".\n",
			name, proc.Program())
	}

	text := name + " has left the cluster, but keep its data directory:\n"
	for _, reason := range removed[at].Reasons {
		text += "- " + reason.What + "\n  to do: " + reason.Action + "\n"
	}

	return text + fmt.Sprintf("Check again with \"%s nodes list --removed\".\n", proc.Program())
}

// removedText returns what "nodes list --removed" adds to the list.
func removedText(removed []api.RemovedNode) (text string) {
	for _, n := range removed {
		text += directoryAdvice(n.Name, removed)
	}

	return text + fmt.Sprintf("Keep the data directory of any removed node that is not listed "+deletionCondition,
		proc.Program())
}

func nodeNames(cluster api.ClusterNodes) (names []string) {
	for _, n := range cluster.Nodes {
		names = append(names, n.Name)
	}

	return names
}

// absent returns those of the names that are not nodes of the cluster.
func absent(names []string, cluster api.ClusterNodes) (missing []string) {
	for _, name := range names {
		if !slices.ContainsFunc(cluster.Nodes, func(n api.ClusterNode) bool { return n.Name == name }) {
			missing = append(missing, name)
		}
	}

	return missing
}
