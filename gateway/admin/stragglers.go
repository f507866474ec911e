package admin

import (
	"fmt"
	"slices"
	"strings"

	"tandem/router"
	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/textapi"
)

// This file describes a node by what its peers report, because a sick node's own report may not arrive.

// symptom has the words for what is late, and for what to check.
type symptom struct{ name, text, check string }

// Where peers disagree, the first of the symptoms counts: pauses also delay syncs and messages, and a peer blames the
// disk whenever it sees no other cause.
var symptoms = []symptom{
	{api.LatePauses, "its process pauses", "its CPU quota, swapping, and other work on its machine or hypervisor"},
	{api.LateNetwork, "its network is slow or loses packets", "its network interface, cable and switch port"},
	{api.LateDisk, "its disk is slow", "its disk, and what else uses it"},
}

// peerReports has what each node says about its peers, by the name of the node that says it.
type peerReports map[string][]textapi.Peer

func peersIn(reports []nodeReport) peerReports {
	all := peerReports{}
	for i := range reports {
		all[reports[i].Status.Node] = reports[i].Status.Peers
	}

	return all
}

// whoSays returns the sorted names of the nodes whose report on a peer satisfies a condition.
func whoSays(all peerReports, peer string, holds func(textapi.Peer) bool) (names []string) {
	for name, peers := range all {
		for _, p := range peers {
			if p.Node == peer && holds(p) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)

	return names
}

// latenessOf returns how a node keeps being late, or nil if it does not (rule R112).
func latenessOf(all peerReports, node string) *api.Lateness {
	accusers := map[string][]string{} // by the accused
	seen := map[string]bool{}         // the symptoms of the node
	for name, peers := range all {
		for _, p := range peers {
			if p.Late != "" {
				accusers[p.Node] = append(accusers[p.Node], name)
				seen[p.Late] = seen[p.Late] || p.Node == node
			}
		}
	}

	to := accusers[node]
	if len(to) == 1 && slices.Equal(accusers[to[0]], []string{node}) {
		return &api.Lateness{Symptom: api.LateLink, To: to}
	}

	isSicker := func(accuser string) bool { return len(accusers[accuser]) > len(accusers[node]) }
	to = slices.DeleteFunc(slices.Sorted(slices.Values(to)), isSicker)
	for _, s := range symptoms {
		if len(to) > 0 && seen[s.name] {
			return &api.Lateness{Symptom: s.name, To: to}
		}
	}

	return nil
}

// isStraggler reports whether a node itself keeps being late, and not just one of its links.
func isStraggler(n api.NodeOverview) bool { return n.Late != nil && n.Late.Symptom != api.LateLink }

// addPeerReports corrects the states of the nodes, which so far go by what this gateway sees. slowPaths is the result
// of router.Stragglers.
func addPeerReports(o *api.Overview, set *router.ViewSet, links []api.NodeHealth, all peerReports, slowPaths uint64) {
	for i := range o.Nodes {
		n := &o.Nodes[i]
		node := shard.SlotOf(set.Topology.Slots, n.Name)
		reachedBy := whoSays(all, n.Name, func(p textapi.Peer) bool { return p.Responds })
		n.Late = latenessOf(all, n.Name)

		isMisconfigured := links[node].Mismatch != "" || n.BadCertificate || n.NoAddress // these have their own advice
		switch {
		case isStraggler(*n):
			n.State = stateSuspect
			n.Reason = "it keeps being late for " + strings.Join(n.Late.To, ", ") + ", because " + symptomOf(n.Late).text
		case reachedBy == nil || isMisconfigured:
		case !links[node].Up:
			n.State = stateSuspect
			n.BadPath = fmt.Sprintf("this gateway cannot reach %s, although %s can: %s", n.Name,
				strings.Join(reachedBy, ", "), withoutAdvice(links[node].Reason))
		case slowPaths>>node&1 == 1:
			n.BadPath = "the path between this gateway and " + n.Name + " is slow or loses packets"
		}

		if reachedBy != nil && n.Build == "" { // its own report is missing
			for _, v := range set.Views {
				switch node {
				case v.Leader:
					n.Leads++
				case v.Backup:
					n.Backs++
				}
			}
		}

		n.LosesLarge = whoSays(all, n.Name, func(p textapi.Peer) bool { return p.DropsLargePackets })
		if router.DropsLargePackets(&set.Nodes[node]) {
			n.LosesLarge = append(n.LosesLarge, "this gateway")
		}
	}
}

func symptomOf(late *api.Lateness) symptom {
	return symptoms[slices.IndexFunc(symptoms, func(s symptom) bool { return s.name == late.Symptom })]
}

// stragglerAction returns the advice for a straggler. down says whether any shard is unserved.
func stragglerAction(n api.NodeOverview, ring []string, down bool) string {
	action := "check " + symptomOf(n.Late).check + ". " + n.Name + " is used only where it is needed. Once cured, it " +
		"returns by itself within 3 to 24 s; a restart skips that wait"

	switch {
	case down: // it may have the only copy of a shard, so do not suggest removing it
		return action
	case n.Membership == shard.SlotStatusNames[shard.SlotLeaving]:
		return action + ". It is being drained, so keep it running until that has finished"
	}

	return action + removalAction(". Until then, adding or draining another node waits. If you cannot cure %s, ",
		n.Name, ring)
}

// linkFindings reports the links between two processes that are late or drop large packets, each once.
func linkFindings(nodes []api.NodeOverview) (findings []api.Finding) {
	var holes []string
	for _, n := range nodes {
		if n.Late != nil && !isStraggler(n) && n.Name < n.Late.To[0] {
			what := fmt.Sprintf("the link between %s and %s is slow or loses packets: each is late only for the other",
				n.Name, n.Late.To[0])
			findings = append(findings, degraded(what, "check the network between the two. Their shards are back in "+
				"sync 3 to 24 s after it is prompt again. Until then, adding or draining another node waits"))
		}

		for _, other := range n.LosesLarge {
			holes = append(holes, "between "+min(n.Name, other)+" and "+max(n.Name, other))
		}
	}

	if holes != nil {
		slices.Sort(holes)
		findings = append(findings, degraded("large packets vanish "+strings.Join(slices.Compact(holes), ", "),
			"check the MTU at both ends and on the path, and let ICMP pass. Meanwhile, small packets carry all requests"))
	}

	return findings
}
