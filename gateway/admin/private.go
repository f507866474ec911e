package admin

import (
	"errors"
	"time"

	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/peer"
	"tandem/wire/textapi"
)

// PrivateSurvey is the result of asking all nodes once about the private attributes.
type PrivateSurvey struct {
	Latest  shard.Private         // the most recent list; valid only if Nodes has a report
	Reports []shard.PrivateReport // by node number
	Nodes   IndexSurvey           // names only the nodes that can take a change, and the silent ones
}

// privateReply holds a node's responses.
type privateReply struct {
	status textapi.Status
	list   textapi.PrivateList
	err    error
}

// SurveyPrivate queries all nodes concurrently.
func SurveyPrivate(cluster Cluster) PrivateSurvey {
	slots := cluster.Router.Views.Load().Topology.Slots
	survey := PrivateSurvey{Reports: make([]shard.PrivateReport, len(slots)),
		Nodes: IndexSurvey{cluster: cluster, start: time.Now()}}

	for node, r := range askEach(slots, func(slot shard.Slot) privateReply { return queryPrivate(cluster, slot) }) {
		slot := slots[node]
		if slot.Status == shard.SlotEmpty {
			continue
		}
		if r.err != nil {
			survey.Nodes.Silent = append(survey.Nodes.Silent, api.NodeFailure{Node: slot.Name, Reason: r.err.Error()})
			continue
		}
		survey.Nodes.Reports = append(survey.Nodes.Reports, IndexReport{slot: slot})

		if r.list.Revision >= survey.Latest.Revision {
			survey.Latest = shard.Private{Revision: r.list.Revision, Keys: r.list.Keys}
		}
		survey.Reports[node] = shard.PrivateReport{Revision: r.list.Revision, Serves: map[int]shard.View{}}
		for _, s := range r.list.Serves {
			survey.Reports[node].Serves[s.Shard] = shard.View{Leader: node, Backup: s.Backup, InSync: s.InSync}
		}
	}

	return survey
}

// queryPrivate returns the responses of one node. It has an error if a different node responds at that address.
func queryPrivate(cluster Cluster, slot shard.Slot) (r privateReply) {
	if slot.Status == shard.SlotEmpty {
		return r
	}

	_, r.err = exchange(cluster, peer.RouteTo(cluster.Router.Book, slot), surveyTimeout,
		[]string{"STATUS", "PRIVATE LIST"}, &r.status, &r.list)
	reason := shard.WrongOccupant(occupant(r.status), expectedOccupant(cluster, slot.Name))
	if r.err == nil && reason != "" {
		r.err = errors.New("another process is at the node's address: " + reason)
	}

	return r
}

// PrivateSilence returns the error message for a survey to which no node has responded.
func PrivateSilence(survey PrivateSurvey) string {
	return withFailures("no node reports the private attributes", survey.Nodes.Silent)
}
