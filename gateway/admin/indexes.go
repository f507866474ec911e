package admin

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"tandem/gateway/api"
	"tandem/gateway/router"
	"tandem/shard"
	"tandem/wire/peer"
	"tandem/wire/textapi"
)

const (
	indexDialTimeout = time.Second
	indexTimeout     = 2 * time.Second

	// indexWindow limits how long SendIndexChange keeps trying further nodes, counted from the start of the survey. It
	// is short enough for the last attempt to end before the gateway's timeout for writing its HTTP response.
	indexWindow = 8 * time.Second
)

// errNotSent means that a node has certainly not received a command.
var errNotSent = errors.New("cannot connect")

// IndexSurvey is the result of querying all nodes once about their indexes and unique constraints.
type IndexSurvey struct {
	Reports []IndexReport // one for each node that responded, those with the latest revision first
	Silent  []api.NodeFailure
	Shards  int

	cluster Cluster
	start   time.Time
}

// IndexReport holds a node's responses.
type IndexReport struct {
	textapi.IndexList
	Unique textapi.UniqueList // empty if the node's release has no constraints
	Sample textapi.IndexSample

	slot shard.Slot
	err  error
}

// SurveyIndexes queries all nodes concurrently. With sample, each node also measures the size of some of its users, for
// ProjectIndex.
func SurveyIndexes(cluster Cluster, sample bool) IndexSurvey {
	survey := IndexSurvey{Silent: []api.NodeFailure{}, Shards: cluster.Router.Layout.Shards, cluster: cluster,
		start: time.Now()}

	slots := usedSlots(router.CurrentViews(cluster.Router.Views).Topology.Slots)
	for _, r := range askEach(slots, func(slot shard.Slot) IndexReport { return queryIndexes(cluster, slot, sample) }) {
		if r.err == nil {
			survey.Reports = append(survey.Reports, r)
		} else {
			survey.Silent = append(survey.Silent, api.NodeFailure{Node: r.slot.Name, Reason: r.err.Error()})
		}
	}
	slices.SortStableFunc(survey.Reports, func(a, b IndexReport) int { return cmp.Compare(b.Revision, a.Revision) })

	return survey
}

// queryIndexes returns the report of one node. If a different node responds at that address, the report has an
// error.
func queryIndexes(cluster Cluster, slot shard.Slot, sample bool) IndexReport {
	r := IndexReport{slot: slot}
	var status struct {
		shard.Occupant
		Node string
	}

	commands := []string{"STATUS", "INDEX LIST", listConstraints}
	if sample {
		commands = append(commands, "INDEX SAMPLE")
	}
	r.err = exchangeIndexes(cluster, slot, indexTimeout, commands, &status, &r.IndexList, &r.Unique, &r.Sample)

	status.Name = status.Node
	expected := expectedOccupant(cluster, slot.Name)
	if reason := shard.WrongOccupant(status.Occupant, expected); r.err == nil && reason != "" {
		r.err = errors.New("another process is at the node's address: " + reason)
	}

	return r
}

// exchangeIndexes sends commands to a node, and decodes the response to each into responses. If the node rejects a
// command without giving an textapi.IndexResult.Code, it returns the rejection as an error. A rejection with a Code
// stays in the response, for the caller to handle.
func exchangeIndexes(cluster Cluster, slot shard.Slot, timeout time.Duration, commands []string,
	responses ...any) error {
	conn := peer.Reach(peer.RouteTo(cluster.Router.Book, slot).Names, indexDialTimeout, slot.Name, cluster.Certs)
	if conn.Err != nil {
		return fmt.Errorf("%w: %w", errNotSent, conn.Err)
	}
	defer conn.Raw.Close()

	_ = conn.Raw.SetDeadline(time.Now().Add(timeout))
	_, _ = io.WriteString(conn.Raw, strings.Join(commands, "\n")+"\n") // if this fails, so does the read
	lines := json.NewDecoder(conn.In)

	for i := range commands {
		var line json.RawMessage
		if err := lines.Decode(&line); err != nil {
			return fmt.Errorf("read the node's response: %w", err)
		}

		var rejection textapi.IndexResult
		err := cmp.Or(json.Unmarshal(line, &rejection), json.Unmarshal(line, responses[i]))
		switch {
		case err != nil:
			return fmt.Errorf("decode the node's response: %w", err)
		case strings.HasPrefix(rejection.Error, "unknown command") && commands[i] == listConstraints:
			continue
		case strings.HasPrefix(rejection.Error, "unknown command"):
			return errors.New("its release has no indexes; upgrade it")
		case rejection.Error != "" && rejection.Code == "":
			return errors.New(rejection.Error)
		}
	}

	return nil
}

// IndexSilence returns the error message for a survey without reports, with each node's reason.
func IndexSilence(survey IndexSurvey) string {
	text := "no node reports the cluster's indexes"
	for _, failure := range survey.Silent {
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
		err := exchangeIndexes(survey.cluster, r.slot, textapi.ChangeTimeout+time.Second, []string{command}, &result)
		switch {
		case errors.Is(err, errNotSent):
			result.Error = err.Error()
		case err != nil, result.Code == textapi.Uncertain:
			result.Error = cmp.Or(result.Error, fmt.Sprint(err))
			code, outcome = textapi.Uncertain, "; the change may still take effect, and is safe to repeat"
		case result.Code != textapi.Unavailable:
			return result
		}
		reasons += "; " + r.slot.Name + ": " + result.Error
	}

	return textapi.IndexResult{Code: code, Error: reasons + outcome}
}

// smallCluster is the projected size of a cluster, in bytes, up to which creating an index never needs --force. With so
// little data, the ratio of stored size to JSON size is unreliable, and the space does not matter.
const smallCluster = 64 << 20

// DescribeIndexes combines the nodes' reports into the state of the cluster's indexes. The survey must have at least
// one report.
func DescribeIndexes(survey IndexSurvey) api.ClusterIndexes {
	latest := survey.Reports[0]
	all := api.ClusterIndexes{Revision: latest.Revision, Shards: survey.Shards, Users: countUsers(survey),
		Indexes: []api.IndexStatus{}, Unreachable: survey.Silent}

	for _, index := range latest.Indexes {
		all.Indexes = append(all.Indexes, describeIndex(survey, index))
	}

	var lists []textapi.UniqueList
	for _, r := range survey.Reports {
		lists = append(lists, r.Unique)
	}
	unique := latestList(lists)
	all.Unique, all.UniqueRevision = []api.ConstraintStatus{}, unique.Revision
	for _, c := range unique.Constraints {
		all.Unique = append(all.Unique, describeConstraint(mergeWalks(c, lists), all.Shards, all.Users))
	}

	return all
}

// describeIndex sums up the progress of an index on all replicas. latest is the index as reported by the node with the
// most recent cluster state.
func describeIndex(survey IndexSurvey, latest textapi.Index) api.IndexStatus {
	status := api.IndexStatus{Name: latest.Name}
	ready := map[int]int{} // number of ready replicas, by shard
	var progress float64
	var reported, pending int

	for _, report := range survey.Reports {
		i := slices.IndexFunc(report.Indexes, func(other textapi.Index) bool { return other.Name == latest.Name })
		if i < 0 {
			continue
		}

		for _, r := range report.Indexes[i].Replicas {
			reported++
			progress += r.Progress
			status.Bytes += r.Bytes

			switch {
			case !r.Ready || !report.Indexes[i].Enabled || !latest.Enabled:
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

	switch {
	case !latest.Enabled && progress > 0:
		status.State = api.IndexDropping
	case !latest.Enabled:
		status.State = api.IndexOff
	case pending > 0:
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
		for _, index := range report.Indexes {
			for _, r := range index.Replicas {
				users[r.Shard] = max(users[r.Shard], r.Users)
			}
		}
	}

	for _, n := range users {
		total += n
	}

	return total * uint64(survey.Shards) / uint64(max(1, len(users)))
}

// ProjectIndex estimates the cluster's size with the named index enabled. It extrapolates from the users that the nodes
// sampled for the survey.
func ProjectIndex(survey IndexSurvey, name string) api.IndexProjection {
	var sampled, asJSON, own, total uint64
	exists := false

	for _, report := range survey.Reports {
		sample := report.Sample
		sampled += sample.Users
		asJSON += sample.JSON
		own += sample.Indexes[name]
		total += sample.Stored + sample.Indexes[name]

		for _, index := range survey.Reports[0].Indexes {
			exists = exists || index.Enabled && index.Name == name
			if index.Enabled && index.Name != name {
				total += sample.Indexes[index.Name]
			}
		}
	}

	p := api.IndexProjection{Users: countUsers(survey)}
	if sampled == 0 || asJSON == 0 {
		return p
	}

	const replicas = 2
	scale := float64(p.Users) / float64(sampled)
	p.JSONBytes = uint64(scale * float64(asJSON))
	p.IndexBytes = uint64(scale * replicas * float64(own))
	p.TotalBytes = uint64(scale * replicas * float64(total))
	p.Ratio = replicas * float64(total) / float64(asJSON)
	p.NeedsForce = !exists && p.Ratio > api.MaxIndexRatio && p.TotalBytes > smallCluster

	return p
}
