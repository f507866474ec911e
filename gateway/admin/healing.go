package admin

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/textapi"
)

// addHealing adds the Raft leader's report on healing to the nodes of an overview. A node that has returned is no
// fault, so it gets a hint.
func addHealing(o *api.Overview, reports []nodeReport) {
	byNode := map[string]textapi.Healing{}
	for i := range reports {
		for _, h := range reports[i].Status.Healing {
			byNode[h.Node] = h
		}
	}

	for i, n := range o.Nodes {
		h, listed := byNode[n.Name]
		returned := h.State == textapi.HealingReturned

		// The report can be a second old. Unless the node is sick, it must be live if and only if it has returned.
		isOutdated := !h.Sick && returned != (n.State == stateLive)
		if !listed || isOutdated {
			continue
		}

		detail := healingDetail(h, n.Late != nil)
		o.Nodes[i].Healing = &api.Healing{State: h.State, Seconds: h.Seconds, Detail: detail}
		if returned {
			o.Hints = append(o.Hints, detail)
		}
	}
}

// healingDetail puts the state of a node's healing into words. A late node catches up, but is not readmitted.
func healingDetail(h textapi.Healing, late bool) string {
	left := time.Duration(h.Seconds) * time.Second

	switch {
	case h.State == textapi.HealingOff:
		return "healing is off (--heal-after never), so the replicas of " + h.Node + " are not rebuilt"
	case h.State == textapi.HealingPending && h.Sick && !late:
		return fmt.Sprintf("%s is not catching up; unless it does, healing begins in %v, and rebuilds its replicas on "+
			"the other nodes", h.Node, left)
	case h.State == textapi.HealingPending:
		return fmt.Sprintf("healing begins within %v, and rebuilds the replicas of %s on the other nodes", left, h.Node)
	case h.State == textapi.HealingWaiting:
		return "healing cannot rebuild the replicas of " + h.Node + " yet, because " + h.Reason
	case h.State == textapi.HealingRunning:
		return "healing is rebuilding the replicas of " + h.Node + " on the other nodes"
	case h.State == textapi.HealingDone && h.Sick:
		return "healing has rebuilt the replicas that " + h.Node + " did not keep in sync; check its disk, network and log"
	case h.State == textapi.HealingDone:
		return "healing has rebuilt the replicas of " + h.Node + " on the other nodes, but its vote is missing"
	case h.Reason != "": // the only state left is textapi.HealingReturned
		return h.Node + " is back, but cannot get its share of the replicas yet, because " + h.Reason
	}

	return fmt.Sprintf("%s is back, and gets its share of the replicas in %v", h.Node, left)
}

// healingActions has the advice for each state of a dead node's healing, as a format for its name.
var healingActions = map[string]string{
	textapi.HealingOff:     "start or replace %s before its witnesses give up",
	textapi.HealingPending: "start %s before then to avoid the rebuild",
	textapi.HealingWaiting: "remove that cause, and healing begins by itself; or start or replace %s",
	textapi.HealingRunning: "keep the other nodes running; %s can be started or replaced at any time",
	textapi.HealingDone:    "keep more than half of all nodes running; once %s is back, it gets its share by itself",
}

// healingFindings says what becomes of a dead node's replicas.
func healingFindings(n api.NodeOverview) []api.Finding {
	if n.Healing == nil || healingActions[n.Healing.State] == "" {
		return nil
	}

	action := healingActions[n.Healing.State]
	switch pending := n.Healing.State == textapi.HealingPending; { // a node that runs cannot be started
	case n.Late != nil:
		action = strings.NewReplacer("start ", "cure ", "started ", "cured ").Replace(action)
	case pending && n.State != stateDead:
		action = "check the disk, network and log of %s before then to avoid the rebuild"
	}

	return []api.Finding{degraded(n.Healing.Detail, fmt.Sprintf(action, n.Name))}
}

// healingOf returns the healing that would end a shard's wait for a second disk, or nil if none can.
func healingOf(nodes []api.NodeOverview, s api.ShardOverview) *api.Healing {
	canFill := s.Witness != "" && !s.UsersUnknown && !strings.HasSuffix(s.Reason, shard.OnlyWitnessKnows)
	if i := slices.IndexFunc(nodes, func(n api.NodeOverview) bool { return n.Name == s.Backup }); i >= 0 && canFill {
		return nodes[i].Healing
	}

	return nil
}

// isHealingAll reports whether healing is ending the outage of all the unserved shards, or is about to.
func isHealingAll(o *api.Overview, unserved []int) bool {
	const soon = 10 // seconds

	for _, s := range o.Shards {
		h := healingOf(o.Nodes, s)
		isDue := h != nil && (h.State == textapi.HealingRunning || (h.State == textapi.HealingPending && h.Seconds <= soon))
		if !isDue && slices.Contains(unserved, s.Shard) {
			return false
		}
	}

	return true
}

// wholeRing returns the names of the nodes in ring order. The gateway's topology lacks the place of a node whose
// replicas were rebuilt elsewhere, so the ring then comes from a node.
func wholeRing(t *shard.Topology, reports []nodeReport) []string {
	ring := ringNames(t)
	placed := len(ring)
	for _, slot := range t.Slots {
		if slot.Status == shard.SlotActive && !slices.Contains(ring, slot.Name) {
			ring = append(ring, slot.Name)
		}
	}
	if len(ring) == placed {
		return ring
	}

	// Take the order from the first node whose ring has the same nodes.
	sorted := slices.Sorted(slices.Values(ring))
	for i := range reports {
		if reported := reports[i].Status.Ring; slices.Equal(slices.Sorted(slices.Values(reported)), sorted) {
			return reported
		}
	}

	return ring
}

// ringNames returns the names of the nodes in ring order.
func ringNames(t *shard.Topology) []string {
	names := []string{}
	for _, node := range t.Ring {
		if slot := shard.SlotAt(t.Slots, node); slot.Status != shard.SlotEmpty {
			names = append(names, slot.Name)
		}
	}

	return names
}
