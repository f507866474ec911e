package forward

import (
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"time"

	"tandem/shard/space"
	"tandem/wire/api"
)

// purgeTimeout is how long an aggregator may take to respond. It pauses while it copies its users for a snapshot.
const purgeTimeout = 3 * time.Second

// Purge begins or continues a purge on all aggregators, and returns the progress that each reports.
func Purge(pool Pool, id string) []api.NodePurge {
	reports := make([]api.NodePurge, len(pool))

	var asking sync.WaitGroup
	for i := range pool {
		asking.Go(func() {
			reply, err := send(&pool[i], http.MethodPut, "/purge/"+id, purgeTimeout)
			reports[i] = purgeReport(reply, err)
			reports[i].Name = pool[i].name
		})
	}
	asking.Wait()

	return reports
}

func purgeReport(reply Reply, err error) (report api.NodePurge) {
	_, isMismatched := errors.AsType[mismatchError](err)

	switch {
	case isMismatched, errors.Is(err, errStarting), errors.Is(err, errReadOnly):
		return api.NodePurge{State: space.PurgeFailed, Detail: err.Error()}
	case err != nil:
		return api.NodePurge{State: api.AggregatorUnreachable, Detail: err.Error()}
	case json.Unmarshal(reply.Body, &report) != nil || report.State == "":
		return api.NodePurge{State: space.PurgeFailed, Detail: "unexpected response: " + http.StatusText(reply.Status)}
	}

	return report
}
