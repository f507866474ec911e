package admin

import (
	"fmt"
	"slices"
	"time"

	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/peer"
	"tandem/wire/textapi"
)

// CopySurvey is the result of asking all nodes once what they have of each shard.
type CopySurvey struct {
	Latest *textapi.Copies // the response with the most recent cluster state; nil without a majority

	cluster Cluster
	start   time.Time
	source  peer.Route   // to the node that sent Latest
	reports []copyReport // by node number, followed by the nodes that have left
}

// copyReport is a node's response to COPIES, which is empty if the node gave none.
type copyReport struct {
	textapi.Copies
	route   peer.Route
	status  textapi.Status
	foreign bool  // it has another cluster's data
	err     error // why the query failed
}

// SurveyCopies queries all nodes concurrently. It skips those that are dead in seen, which come from an overview that
// has just waited for them.
func SurveyCopies(cluster Cluster, seen []api.NodeOverview) CopySurvey {
	slots := make([]shard.Slot, shard.MaxNodes)
	copy(slots, cluster.Router.Views.Load().Topology.Slots)
	slots = append(slots, knownNodesExcept(cluster, shard.NamesOf(slots))...) // a removed node may still run

	survey := CopySurvey{cluster: cluster, start: time.Now()}
	survey.reports = askEach(slots, func(slot shard.Slot) copyReport { return queryCopies(cluster, slot, seen) })

	for _, r := range survey.reports {
		if r.Current && (survey.Latest == nil || r.Index > survey.Latest.Index) {
			survey.Latest, survey.source = &r.Copies, r.route
		}
	}

	return survey
}

// queryCopies returns the report of one node. The report has neither copies nor an error if the slot is empty, or if
// the node is dead in seen. Another process at its address counts as silence.
func queryCopies(cluster Cluster, slot shard.Slot, seen []api.NodeOverview) copyReport {
	if slot.Status == shard.SlotEmpty {
		return copyReport{}
	}

	r := copyReport{route: peer.RouteTo(cluster.Router.Book, slot)}
	if slices.ContainsFunc(seen, func(n api.NodeOverview) bool { return n.Name == slot.Name && n.State == stateDead }) {
		return r
	}

	// STATUS comes second, so that it lists a copy that has been set aside in between.
	_, err := exchange(cluster, r.route, surveyTimeout, []string{"COPIES", "STATUS"}, &r.Copies, &r.status)
	wrong := shard.WrongOccupant(occupant(r.status), expectedOccupant(cluster, slot.Name))
	if err == nil && wrong != "" {
		err = fmt.Errorf("%w: another process is at its address: %s", errNotSent, wrong)
	}
	if err != nil {
		return copyReport{route: r.route, foreign: wrong == shard.ForeignData, err: err}
	}

	return r
}
