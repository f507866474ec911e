package admin

import (
	"fmt"
	"sync"

	"tandem/node/bus"
	"tandem/node/status"
	"tandem/shard"
	"tandem/shard/healing"
	"tandem/wire/textapi"
)

// healingSurvey is what the nodes that respond have reported.
type healingSurvey struct {
	healing.Survey
	pressed  []int                 // see bus.Reports.Pressed
	progress []healing.Progress    // by shard
	errs     [shard.MaxNodes]error // by node: why its report, with the sizes of its shards, is missing
}

// nodeReport has a node's responses to STATUS and SHARDS, or the reason why there are none.
type nodeReport struct {
	status   textapi.Status
	replicas []status.Replica
	err      error
}

// surveyNodes queries the nodes that respond, concurrently.
func surveyNodes(wiring *bus.Wiring, slots []shard.Slot, responding []bool) healingSurvey {
	reports := make([]nodeReport, len(responding))
	var queries sync.WaitGroup
	for node, responds := range responding {
		if responds {
			queries.Add(1)
			go queryNode(wiring, slots[node], &reports[node], queries.Done)
		}
	}
	queries.Wait()

	var survey healingSurvey
	survey.Shards = make([]shard.Transfer, wiring.Layout.Shards)
	survey.progress = make([]healing.Progress, wiring.Layout.Shards)
	survey.Room = map[int]int64{}
	for node, report := range reports {
		if report.err != nil {
			survey.errs[node] = fmt.Errorf("cannot query %s: %w", slots[node].Name, report.err)
			continue
		}
		if report.status.Room != nil {
			survey.Room[node] = *report.status.Room
		}
		survey.pressed = append(survey.pressed, report.status.Witness.Pressed...)

		for _, r := range report.replicas {
			if r.Role == bus.RoleLeader {
				survey.Shards[r.Shard] = shard.Transfer{Sized: true, Bytes: r.Bytes, Raw: r.RawBytes}
				survey.progress[r.Shard] = r.Progress
			}
		}
	}

	return survey
}

// queryNode fills in a node's report. This node does not dial itself, because its address may work only for others. It
// fills in just the parts of its own status that healing needs.
func queryNode(wiring *bus.Wiring, slot shard.Slot, report *nodeReport, done func()) {
	defer done()

	if slot.Name != wiring.Config.Name {
		report.status, report.err = bus.QueryPeer(wiring, slot, bus.PeerQuery{Command: "SHARDS", Response: &report.replicas})
		return
	}

	report.status.Room = new(bus.Room(wiring.DB, wiring.Reclaimable))
	report.status.Witness.Pressed = *wiring.Pressed.Load()
	report.replicas = withSizes(wiring.DB, status.Replicas(&wiring.Node, &wiring.Replicas))
}
