package router

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/google/uuid"

	"tandem/shard"
	"tandem/wire/peer"
)

// majorityTimeout is how long after start-up the gateway waits for a majority of the nodes to report the same
// incarnation (cluster UUID).
const majorityTimeout = time.Second

// noCluster is the zero incarnation (cluster UUID). A node has it until it joins a cluster, and a gateway until it
// chooses one.
var noCluster [16]byte

// clusterReport carries the incarnation and the roster (list of nodes) from a node's handshake to mergeReports.
type clusterReport struct {
	node        string       // its name
	incarnation [16]byte     // noCluster if it has not joined one
	roster      shard.Roster // empty until the cluster's nodes have changed
	auth        shard.Auth
	recovered   uint64          // the epoch of the latest recovery that its state comes from, or 0
	done        chan<- struct{} // signaled once mergeReports has updated the ViewSet with this report
}

// chooseCluster decides which cluster to serve. It returns a copy of the current ViewSet with that cluster, and with
// the latest roster that one of the cluster's nodes has sent. reports holds each node's last handshake, by name. late
// says whether majorityTimeout has passed.
func chooseCluster(router *Router, reports map[string]clusterReport, late bool) ViewSet {
	set := *router.Views.Load()

	var votes [][16]byte
	for _, member := range router.Members {
		votes = append(votes, reports[member.Name].incarnation)
	}
	chosen := shard.ChooseCluster(votes, set.Cluster, late)
	if router.Config.Incarnation != "" {
		chosen = uuid.MustParse(router.Config.Incarnation) // validated at start-up
	}

	// Start over with the first choice, and if the known views and nodes predate a recovery (rule R99).
	if chosen != set.Cluster {
		set = unheardSet(router, chosen)
	}
	for _, report := range reports {
		if report.incarnation == chosen && report.recovered > set.recovered {
			private, auth := set.Private, set.Auth
			set = unheardSet(router, chosen)
			set.Private, set.Auth = private, auth
			set.recovered = report.recovered
		}
	}

	// Adopt the latest roster, and the latest word on tokens.
	for _, report := range reports {
		served := report.incarnation == chosen && chosen != noCluster && report.recovered == set.recovered
		if served {
			set.Auth = shard.LaterAuth(set.Auth, report.auth)
		}
		if served && report.roster.Revision > set.Topology.Revision {
			set.Topology.Roster = report.roster
			set.rosterOnly = true
		}
	}

	set.Late = late
	set.Reported = formatIncarnations(set.Topology.Slots, reports)
	return set
}

// unheardSet returns what the settings say about a cluster whose nodes have reported nothing.
func unheardSet(router *Router, cluster [16]byte) ViewSet {
	topology := shard.FoundingTopology(router.Layout, peer.FoundingRoster(router.Members).Slots)
	views := make([]shard.View, router.Layout.Shards)
	for s := range views {
		views[s] = shard.InitialView(router.Layout, s)
	}

	return ViewSet{Cluster: cluster, Views: views, Topology: topology}
}

// isChoiceChanged reports whether the result of chooseCluster differs from the old set.
func isChoiceChanged(old, set *ViewSet) bool {
	startsOver := set.Cluster != old.Cluster || set.recovered != old.recovered

	hasNews := set.Topology.Revision != old.Topology.Revision || set.Auth != old.Auth

	return startsOver || hasNews || set.Reported != old.Reported
}

// announceCluster logs the choice of a cluster, or the lack of one. If the old set had no choice, it makes all links
// ping or dial their nodes immediately.
func announceCluster(router *Router, old *ViewSet, reports map[string]clusterReport) {
	set := router.Views.Load()
	isChosen := set.Cluster != old.Cluster

	anyReported := false
	for _, report := range reports {
		anyReported = anyReported || report.incarnation != noCluster
	}
	cannotChoose := set.Late && set.Cluster == noCluster && anyReported

	switch {
	case isChosen:
		router.log.Info("serving a cluster", "incarnation", uuid.UUID(set.Cluster), "nodes", set.Reported)
	case cannotChoose && set.Reported != old.Reported:
		router.log.Warn("cannot determine which cluster to serve; choose one with --incarnation", "nodes", set.Reported)
	}

	if isChosen {
		for _, node := range set.Nodes {
			nudge(node.Links)
		}
	}
}

// formatIncarnations lists each node's name and reported incarnation.
func formatIncarnations(slots []shard.Slot, reports map[string]clusterReport) string {
	var parts []string
	for _, name := range shard.NamesOf(slots) {
		text := "none"
		if id := reports[name].incarnation; id != noCluster {
			text = uuid.UUID(id).String()
		}
		parts = append(parts, name+" "+text)
	}
	return strings.Join(parts, ", ")
}

// checkCluster returns an error unless a node with the given incarnation belongs to the served cluster.
func checkCluster(set *ViewSet, incarnation [16]byte) error {
	switch {
	case incarnation == noCluster:
		return classified{errors.New(shard.NotJoined), []error{errClusterUnknown}}

	case set.Cluster == noCluster && !set.Late:
		return classified{errors.New("the gateway has not chosen a cluster yet"), []error{errClusterUnknown}}

	case set.Cluster == noCluster:
		text := "cannot determine which cluster to serve; the nodes report: " + set.Reported
		return peer.MisfitError{In: shard.OtherIncarnation, Text: text}

	case set.Cluster != incarnation:
		text := fmt.Sprintf("the node belongs to another cluster of the same name: incarnation %s, expected %s",
			uuid.UUID(incarnation), uuid.UUID(set.Cluster))
		return peer.MisfitError{In: shard.OtherIncarnation, Text: text}
	}
	return nil
}

// ErrTokensRequired means that a gateway takes no tokens, although its cluster requires them (rule R116).
var ErrTokensRequired = errors.New("this gateway takes no tokens, but the cluster requires them, so it serves nobody; " +
	"restart it with --tokens (TANDEM_TOKENS) or --jwt-jwks. To do without tokens, an administrator must then run " +
	"`tandem allow-anonymous`")

// LacksTokens reports whether a router's owner must serve nobody. The router then keeps no connection to a node, so
// that not even a request which has already been admitted can reach one.
func LacksTokens(c *Config, set *ViewSet) bool { return c.Anonymous && set.Auth.Required }
