package rest

import (
	"fmt"
	"net/http"
	"strconv"

	"github.com/google/uuid"

	"tandem/internal/host"
	"tandem/router"
	"tandem/shard"
	"tandem/wire/api"
)

const erasuresPerPage = 1000

// eraseUser handles PUT /admin/erasures/{id}. It tries the erasure first, so that a cluster that cannot record one
// deletes nobody.
func eraseUser(service *Service, c *call) response {
	w := userWrite{kind: deleteKind}
	if rejection := parseUser(c, nil, &w); rejection != nil {
		return *rejection
	}
	router.AwaitStart(service.Router)
	userShard, _ := shard.ShardOf(service.Router.Layout, w.user.ID)

	for _, step := range []shard.Op{shard.EraseUser, shard.Delete, shard.EraseUser} {
		began := host.Clock()
		c.wave = router.NextWave(c.wave, 1)
		limitWave(c.wave, c, began+int64(service.Config.Deadline))
		op := &c.wave.Operations[0]
		setOperation(op, &w, userShard, c.requestID)
		op.Message.Op = step
		router.Do(service.Router, c.wave, began)

		if op.Outcome.Err != nil {
			return failureResponse(op)
		}
		if op.Outcome.Message.Result == shard.Created {
			return response{status: http.StatusNoContent}
		}
	}

	return problem(api.CodeExists, "user "+w.user.ID+" was deleted, but created again before it could be erased")
}

// serveErasures handles GET /admin/erasures.
func serveErasures(service *Service, c *call) response {
	set := router.AwaitStart(service.Router)

	s, after, faults := parseErasureQuery(c, len(set.Views))
	if faults != nil {
		return *parameterProblem(faults)
	}
	records, err := router.ReadErasures(service.Router, s, after, erasuresPerPage)
	if err != nil {
		return problem(api.CodeUnavailable, err.Error())
	}

	// A node has responded, so the gateway has chosen its cluster by now.
	cluster := uuid.UUID(service.Router.Views.Load().Cluster)
	page := api.ErasurePage{Incarnation: cluster.String(), Shards: len(set.Views), Erasures: []api.Erasure{}}
	for _, r := range records {
		page.Erasures = append(page.Erasures, api.Erasure{Hash: r.Name, Epoch: r.Epoch, LSN: r.LSN})
	}
	if len(records) == erasuresPerPage {
		last := records[len(records)-1]
		page.Next = fmt.Sprintf("%d.%d", last.Epoch, last.LSN)
	}

	return jsonResponse(page)
}

// parseErasureQuery returns the parameters of a list of erasures, in a cluster with that many shards.
func parseErasureQuery(c *call, shards int) (s int, after shard.Position, faults []api.FieldError) {
	if c.query.Has("shard") {
		var err error
		s, err = strconv.Atoi(c.query.Get("shard"))
		if err != nil || s < 0 || s >= shards {
			faults = append(faults, api.FieldError{Field: "shard", Detail: fmt.Sprintf("expected 0 to %d", shards-1)})
		}
	}
	if c.query.Has("after") {
		if _, err := fmt.Sscanf(c.query.Get("after"), "%d.%d\n", &after.Epoch, &after.LSN); err != nil {
			faults = append(faults, api.FieldError{Field: "after", Detail: "expected an epoch and an LSN, such as 1.42"})
		}
	}

	return s, after, faults
}
