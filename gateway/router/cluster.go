package router

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"tandem/shard"
	"tandem/wire/peer"
)

// majorityTimeout is how long after start-up the gateway waits for a majority of the nodes to report one incarnation.
const majorityTimeout = time.Second

// noCluster is the zero incarnation (cluster UUID). A node has it until it joins a cluster, and a gateway until it
// chooses one.
var noCluster [16]byte

// clusterReport carries the incarnation from a node's handshake to mergeReports.
type clusterReport struct {
	node        int
	incarnation [16]byte
	done        chan<- struct{} // signaled once mergeReports has updated the ViewSet with this report
}

// updateCluster chooses the cluster to serve from the incarnations (cluster UUIDs) that the nodes have reported, and
// publishes the result. late says whether majorityTimeout has passed. If the choice changes, updateCluster makes all
// links ping or dial their nodes immediately.
func updateCluster(router *Router, reported [][16]byte, late bool) {
	old := router.Views.Load()
	set := *old
	set.Reported = formatIncarnations(router, reported)
	set.Late = late
	set.Cluster = shard.ChooseCluster(reported, old.Cluster, late)
	if router.Config.Incarnation != "" {
		set.Cluster = uuid.MustParse(router.Config.Incarnation) // validated at start-up
	}

	switched := set.Cluster != old.Cluster
	if switched { // the old cluster's views say nothing about the new one
		set.Views = initialViews(router.Layout)
		set.History = nil
		set.Heard = false
	}
	publishViews(router, set, switched || set.Reported != old.Reported)

	anyReported := slices.ContainsFunc(reported, func(id [16]byte) bool { return id != noCluster })
	switch {
	case switched && old.Cluster != noCluster:
		router.log.Warn("the nodes now belong to another cluster; switching to it",
			"incarnation", uuid.UUID(set.Cluster), "before", uuid.UUID(old.Cluster), "nodes", set.Reported)
	case switched:
		router.log.Info("serving a cluster", "incarnation", uuid.UUID(set.Cluster), "nodes", set.Reported)
	case late && set.Cluster == noCluster && set.Reported != old.Reported && anyReported:
		router.log.Warn("cannot determine which cluster to serve; choose one with --incarnation", "nodes", set.Reported)
	}

	if switched {
		nudge(slices.Concat(router.Links...))
	}
}

// formatIncarnations lists each node's name and reported incarnation.
func formatIncarnations(router *Router, reported [][16]byte) string {
	var parts []string
	for node, id := range reported {
		text := "none"
		if id != noCluster {
			text = uuid.UUID(id).String()
		}
		parts = append(parts, router.Members[node].Name+" "+text)
	}
	return strings.Join(parts, ", ")
}

// checkCluster returns an error unless a node with the given incarnation belongs to the served cluster.
func checkCluster(set *ViewSet, incarnation [16]byte) error {
	switch {
	case incarnation == noCluster:
		return classified{errors.New("the node has not joined a cluster yet"), []error{errClusterUnknown}}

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
