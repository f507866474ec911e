package admin

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"tandem/gateway/api"
	"tandem/gateway/router"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/wire/peer"
	"tandem/wire/textapi"
)

const (
	indexTimeout = 2 * time.Second

	// indexWindow limits how long SendIndexChange keeps trying further nodes, counted from the start of the survey. It
	// is short enough for the last attempt to end before the gateway's timeout for writing its HTTP response.
	indexWindow = 8 * time.Second
)

// IndexSurvey is the result of querying all nodes once about their indexes and unique constraints.
type IndexSurvey struct {
	Reports []IndexReport // one for each node that responded, those with the latest revision first
	Silent  []api.NodeFailure
	Shards  int
	Unique  textapi.UniqueList // the most recent of lists

	lists   []textapi.UniqueList
	adding  string
	cluster Cluster
	start   time.Time
}

// IndexReport holds a node's responses.
type IndexReport struct {
	textapi.IndexList
	Unique textapi.UniqueList // empty if the node's release has no constraints
	Sample textapi.IndexSample

	status textapi.Status
	slot   shard.Slot
	err    error

	predatesIndex bool // its release cannot have the index that the survey is to add
}

// SurveyIndexes queries all nodes concurrently. With sample, each node also measures the size of some of its users, for
// ProjectSpace. That also counts adding: the name of a new index or constraint as in --indexes, or "".
func SurveyIndexes(cluster Cluster, sample bool, adding string) IndexSurvey {
	survey := IndexSurvey{Silent: []api.NodeFailure{}, Shards: cluster.Router.Layout.Shards, cluster: cluster,
		adding: adding, start: time.Now()}

	slots := usedSlots(router.CurrentViews(cluster.Router.Views).Topology.Slots)
	query := func(slot shard.Slot) IndexReport { return queryIndexes(cluster, slot, sample, adding) }
	for _, r := range askEach(slots, query) {
		if r.err == nil {
			survey.Reports, survey.lists = append(survey.Reports, r), append(survey.lists, r.Unique)
		} else {
			survey.Silent = append(survey.Silent, api.NodeFailure{Node: r.slot.Name, Reason: r.err.Error()})
		}
	}
	slices.SortStableFunc(survey.Reports, func(a, b IndexReport) int { return cmp.Compare(b.Revision, a.Revision) })
	survey.Unique = latestList(survey.lists)

	return survey
}

// queryIndexes returns the report of one node. It has an error if a different node responds at that address.
func queryIndexes(cluster Cluster, slot shard.Slot, sample bool, adding string) IndexReport {
	commands := []string{"STATUS", "INDEX LIST", listConstraints}
	field, isUnique := strings.CutSuffix(adding, shard.UniqueSuffix)
	switch {
	case !sample:
	case isUnique: // an earlier release rejects the second, which leaves its first sample in place
		commands = append(commands, "INDEX SAMPLE", "UNIQUE SAMPLE "+field)
	case adding != "" && index.IsField(adding):
		commands = append(commands, "INDEX ESTIMATE "+adding)
	default:
		commands = append(commands, "INDEX SAMPLE")
	}

	r := IndexReport{slot: slot}
	done, err := exchange(cluster, peer.RouteTo(cluster.Router.Book, slot), indexTimeout, commands, &r.status,
		&r.IndexList, &r.Unique, &r.Sample, &r.Sample)
	if isUnique && done > slices.Index(commands, listConstraints) {
		err = nil // at most a sample has failed, and a constraint needs that only for a warning
	}
	if errors.Is(err, errRejected) && lacksIndexKind(err.Error()) {
		r.predatesIndex, err = true, nil
	}

	switch reason := shard.WrongOccupant(occupant(r.status), expectedOccupant(cluster, slot.Name)); {
	case errors.Is(err, errUnknownCommand):
		r.err = errors.New("its release has no indexes; upgrade it")
	case err != nil:
		r.err = err
	case reason != "":
		r.err = errors.New("another process is at the node's address: " + reason)
	}

	return r
}

// IndexRefusal returns why the cluster cannot have the index that a survey is to add, or "". The nodes check this too,
// but are not asked in a dry run. The survey must have at least one report.
func IndexRefusal(survey IndexSurvey) string {
	latest := survey.Reports[0]
	if !index.IsField(survey.adding) {
		return latest.Unsupported
	}

	others := 0
	for _, other := range latest.Indexes {
		if other.Enabled && index.IsField(other.Name) && other.Name != survey.adding {
			others++
		}
	}
	if others >= index.MaxFields {
		return index.ErrTooManyFields.Error() + "; drop one first"
	}

	for _, r := range survey.Reports {
		if r.predatesIndex {
			return releaseTooOld(r.slot.Name, survey.adding)
		}
	}
	if index.IsNested(survey.adding) {
		return latest.NestedUnsupported
	}

	return latest.FieldsUnsupported
}

// releaseTooOld returns the refusal for a node that rejects an index whose name is valid in this release.
func releaseTooOld(node, name string) string {
	if index.IsNested(name) {
		return node + " runs a release that has no indexes on nested attributes; upgrade all nodes"
	}

	return node + " runs a release that has indexes only on email and group; upgrade all nodes"
}

// IndexSilence returns the error message for a survey without reports, with each node's reason.
func IndexSilence(survey IndexSurvey) string {
	return withFailures("no node reports the cluster's indexes", survey.Silent)
}

func withFailures(text string, silent []api.NodeFailure) string {
	for _, failure := range silent {
		text += "; " + failure.Node + ": " + failure.Reason
	}

	return text
}

// SendIndexChange sends a CREATE or DROP of an index or a constraint to one node after another, until a node makes the
// change or rejects it for good. Trying the next node after an unknown outcome is safe, because they are idempotent.
func SendIndexChange(survey IndexSurvey, command string) textapi.IndexResult {
	reasons := "no node can make the change now"
	code, outcome := textapi.Unavailable, "; nothing has changed"

	for _, r := range survey.Reports {
		if time.Since(survey.start) > indexWindow {
			break
		}

		var result textapi.IndexResult
		route := peer.RouteTo(survey.cluster.Router.Book, r.slot)
		_, err := exchange(survey.cluster, route, changeTimeout, []string{command}, &result)
		switch {
		case errors.Is(err, errNotSent):
			result.Error = err.Error()
		case err != nil, result.Code == textapi.Uncertain:
			result.Error = cmp.Or(result.Error, fmt.Sprint(err))
			code, outcome = textapi.Uncertain, "; the change may still take effect, and is safe to repeat"
		case result.Code == textapi.Invalid && strings.HasPrefix(command, "INDEX "): // the name is valid in this release
			return textapi.IndexResult{Code: textapi.Refused, Error: releaseTooOld(r.slot.Name, survey.adding)}
		case result.Code != textapi.Unavailable:
			return result
		}
		reasons += "; " + r.slot.Name + ": " + result.Error
	}

	return textapi.IndexResult{Code: code, Error: reasons + outcome}
}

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
			case ready[r.Shard] < 2: // count at most two: while a replica moves, three nodes may report the shard
				ready[r.Shard]++
				status.ReadyReplicas++
			}
		}
	}

	replicas := 2 * survey.Shards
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
