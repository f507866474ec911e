package main

import (
	"fmt"
	"time"
)

// oneReplicaStatus is a node's count of the time on one replica; see shard.OneReplica.
type oneReplicaStatus struct {
	Since           time.Time `json:"since"`
	ObservedSeconds float64   `json:"observedSeconds"`
	Seconds         float64   `json:"seconds"`
	LedShardSeconds float64   `json:"ledShardSeconds"`
}

// oneReplicaOverview is the time during which some shard of the cluster had no backup in sync.
type oneReplicaOverview struct {
	Node            string    `json:"node"` // that counted it
	Since           time.Time `json:"since"`
	ObservedSeconds float64   `json:"observedSeconds"`
	Seconds         float64   `json:"seconds"`
}

// clusterOneReplica returns the count of the node that has observed the cluster the longest, or nil if no node reports
// one. All nodes count the same time, so a sum would count it several times.
func clusterOneReplica(nodes []nodeOverview) *oneReplicaOverview {
	var longest *oneReplicaOverview
	for _, n := range nodes {
		c := n.OneReplica
		if c != nil && (longest == nil || c.ObservedSeconds > longest.ObservedSeconds) {
			longest = &oneReplicaOverview{n.Name, c.Since, c.ObservedSeconds, c.Seconds}
		}
	}

	return longest
}

// oneReplicaSummary is the line of "gateway status" about it.
func oneReplicaSummary(o *oneReplicaOverview) string {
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
