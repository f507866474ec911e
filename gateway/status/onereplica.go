package status

import "tandem/gateway/api"

// clusterOneReplica returns the count of the node that has observed the cluster the longest, or nil if no node reports
// one. All nodes count the same time, so a sum would count it several times.
func clusterOneReplica(nodes []api.NodeOverview) *api.OneReplicaOverview {
	var longest *api.OneReplicaOverview
	for _, n := range nodes {
		c := n.OneReplica
		if c != nil && (longest == nil || c.ObservedSeconds > longest.ObservedSeconds) {
			longest = &api.OneReplicaOverview{Node: n.Name, Since: c.Since, ObservedSeconds: c.ObservedSeconds, Seconds: c.Seconds}
		}
	}

	return longest
}
