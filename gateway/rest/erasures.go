package rest

import (
	"encoding/json/v2"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/google/uuid"

	"tandem/internal/host"
	"tandem/router"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/api"
)

const erasuresPerWave = 64 // few enough to leave room for other writes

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
		if step == shard.Delete {
			op.Message.Fields = privateBits(c)
		}
		router.Do(service.Router, c.wave, began)

		if op.Outcome.Err != nil {
			return failureResponse(op)
		}
		switch op.Outcome.Message.Result {
		case shard.Created:
			return response{status: http.StatusNoContent}
		case shard.Forbidden:
			return problem(api.CodeForbidden, "erasing a user who has private attributes needs write+private+erase, or admin")
		}
	}

	return problem(api.CodeExists, "user "+w.user.ID+" was deleted, but created again before it could be erased")
}

// inheritErasures handles POST /admin/erasures.
func inheritErasures(service *Service, c *call) response {
	limits := bodyLimits{mediaType: jsonType, maxBytes: api.MaxBodyBytes * 2, large: service.bodies}
	body, rejected := readBody(limits, c.req)
	if rejected != nil {
		return *rejected
	}
	if stale := stampProblem(c); stale != nil {
		return *stale
	}
	var erasures []api.Erasure
	if err := json.Unmarshal(body, &erasures, json.RejectUnknownMembers(true)); err != nil {
		return problem(api.CodeMalformed, "expected a JSON array of objects with hash, cluster, epoch and lsn: "+err.Error())
	}
	if len(erasures) > api.MaxErasures {
		return problem(api.CodeInvalidField, fmt.Sprintf("expected at most %d erasures", api.MaxErasures))
	}

	router.AwaitStart(service.Router)
	messages := make([]wire.Message, len(erasures))
	for i, e := range erasures {
		hash, badHash := uuid.Parse(e.Hash)
		cluster, badCluster := uuid.Parse(e.Cluster)
		if badHash != nil || badCluster != nil {
			return problem(api.CodeInvalidField, fmt.Sprintf("erasure %d: expected UUIDs as its hash and its cluster", i+1))
		}

		at := shard.Position{Epoch: e.Epoch, LSN: e.LSN}
		origin := shard.FormatOrigin(shard.ErasureOrigin{Cluster: cluster, Position: at})
		s, _ := shard.ShardOf(service.Router.Layout, hash.String())
		messages[i] = wire.Message{Kind: wire.Write, Op: shard.EraseUser, Shard: uint64(s), Request: uuid.New(),
			Record: shard.Record{ID: hash.String(), Email: origin}}
	}
	c.auditID = strconv.Itoa(len(erasures))

	for part := range slices.Chunk(messages, erasuresPerWave) {
		began := host.Clock()
		wave := router.NextWave(nil, len(part))
		limitWave(wave, c, began+int64(service.Config.Deadline))
		for i := range part {
			wave.Operations[i].Message = part[i]
		}
		for i := range router.Do(service.Router, wave, began) {
			if op := &wave.Operations[i]; op.Outcome.Err != nil {
				return failureResponse(op)
			}
		}
	}

	return response{status: http.StatusNoContent}
}

// serveErasures handles GET /admin/erasures.
func serveErasures(service *Service, c *call) response {
	set := router.AwaitStart(service.Router)

	s, after, faults := parseErasureQuery(c, len(set.Views))
	if faults != nil {
		return *parameterProblem(faults)
	}
	records, err := router.ReadErasures(service.Router, s, after, api.MaxErasures)
	if err != nil {
		return problem(api.CodeUnavailable, err.Error())
	}

	// A node has responded, so the gateway has chosen its cluster by now.
	cluster := uuid.UUID(service.Router.Views.Load().Cluster)
	page := api.ErasurePage{Incarnation: cluster.String(), Shards: len(set.Views), Erasures: []api.Erasure{}}
	for _, r := range records {
		if origin, isInherited := shard.OriginOf(&r); isInherited {
			page.Inherited = append(page.Inherited,
				api.Erasure{Hash: r.Name, Cluster: origin.Cluster.String(), Epoch: origin.Epoch, LSN: origin.LSN})
		} else {
			page.Erasures = append(page.Erasures, api.Erasure{Hash: r.Name, Epoch: r.Epoch, LSN: r.LSN})
		}
	}
	if len(records) > 0 {
		last := records[len(records)-1]
		page.End = fmt.Sprintf("%d.%d", last.Epoch, last.LSN)
	}
	if len(records) == api.MaxErasures {
		page.Next = page.End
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
