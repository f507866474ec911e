package admin

import (
	"slices"

	"tandem/shard/index"
	"tandem/wire/api"
	"tandem/wire/textapi"
)

// DescribeIndexes combines the nodes' reports into the state of the cluster's indexes. The survey must have at least
// one report.
func DescribeIndexes(survey IndexSurvey) api.ClusterIndexes {
	latest := survey.Reports[0]
	all := api.ClusterIndexes{Revision: latest.Revision, Shards: survey.Shards, Users: countUsers(survey),
		Indexes: []api.IndexStatus{}, Unreachable: survey.Silent,
		Unique: []api.ConstraintStatus{}, UniqueRevision: survey.Unique.Revision}

	// A node lists a dropped field index only until it has deleted the records, so the nodes' lists differ.
	for _, report := range survey.Reports {
		for _, listed := range report.Indexes {
			if !slices.ContainsFunc(all.Indexes, func(s api.IndexStatus) bool { return s.Name == listed.Name }) {
				all.Indexes = append(all.Indexes, describeIndex(survey, indexIn(latest, listed.Name)))
			}
		}
	}
	for _, c := range survey.Unique.Constraints {
		all.Unique = append(all.Unique, describeConstraint(mergeWalks(c, survey.lists), all.Shards, all.Users))
	}

	return all
}

// indexIn returns an index as a node reports it. One that the node does not list is disabled and empty on its replicas.
func indexIn(report IndexReport, name string) textapi.Index {
	empty := textapi.Index{Name: name}
	for _, listed := range report.Indexes {
		if listed.Name == name {
			return listed
		}
		empty.Replicas = make([]textapi.IndexReplica, len(listed.Replicas))
	}

	return empty
}

// describeIndex sums up the progress of an index on all replicas. latest is the index as reported by the node with the
// most recent cluster state.
func describeIndex(survey IndexSurvey, latest textapi.Index) api.IndexStatus {
	status := api.IndexStatus{Name: latest.Name}
	ready := map[int]int{} // number of ready replicas, by shard
	var progress float64
	var reported, pending int

	for _, report := range survey.Reports {
		local := indexIn(report, latest.Name)
		for _, r := range local.Replicas {
			reported++
			progress += r.Progress
			status.Bytes += r.Bytes

			switch {
			case !r.Ready || !local.Enabled || !latest.Enabled:
				pending++
			case ready[r.Shard] < replicasPerShard: // while a replica moves, three nodes may report the shard
				ready[r.Shard]++
				status.ReadyReplicas++
			}
		}
	}

	replicas := replicasPerShard * survey.Shards
	status.ReadyShards = len(ready)
	status.Done = progress / float64(max(replicas, reported))

	// Queries use a field index only once the router has heard of it.
	isField := index.IsField(latest.Name)
	isUnheard := isField && !slices.Contains(survey.cluster.Router.Views.Load().Indexed.Names, latest.Name)

	switch {
	case !latest.Enabled && (progress > 0 || isField):
		status.State = api.IndexDropping
	case !latest.Enabled:
		status.State = api.IndexOff
	case pending > 0, isUnheard:
		status.State = api.IndexBuilding
	case status.ReadyReplicas < replicas:
		status.State = api.IndexPartial
	default:
		status.State = api.IndexReady
	}

	return status
}

// countUsers returns the number of users in the cluster. A shard that no node reports counts as having the average of
// the other shards.
func countUsers(survey IndexSurvey) (total uint64) {
	users := map[int]uint64{} // number of users, by shard
	for _, report := range survey.Reports {
		for _, listed := range report.Indexes {
			for _, r := range listed.Replicas {
				users[r.Shard] = max(users[r.Shard], r.Users)
			}
		}
	}

	for _, n := range users {
		total += n
	}

	return total * uint64(survey.Shards) / uint64(max(1, len(users)))
}
