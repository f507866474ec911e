package rest

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"tandem/gateway/admin"
	"tandem/gateway/forward"
	"tandem/router"
	"tandem/shard"
	"tandem/wire/api"
	"tandem/wire/textapi"
)

// servePrivate handles GET /admin/private. The list is as recent as the last user that this gateway has read.
func servePrivate(service *Service, _ *call) response {
	set := router.AwaitStart(service.Router)
	if !set.Heard {
		return problem(api.CodeUnavailable, "the gateway has not connected to the cluster yet")
	}

	return jsonResponse(api.PrivateKeys{Keys: append([]string{}, set.Private.Keys...)})
}

const (
	// fenceTimeout is how long after its start a change of the private attributes may wait to take effect everywhere.
	fenceTimeout = 6 * time.Second
	fencePause   = 20 * time.Millisecond // between two surveys during that wait

	// leaseWait outlasts the lease of every gateway, even one with a slow clock.
	leaseWait = shard.PrivateLease * 11 / 10
)

// changePrivate handles PUT and DELETE /admin/private/{key}. It succeeds once no node or aggregator can serve a user
// under the old list (rule R87).
func changePrivate(service *Service, c *call) response {
	if err := shard.CheckPrivate(c.pathID); err != nil {
		return problem(api.CodeInvalidParameter, err.Error())
	}
	deadline := time.Now().Add(fenceTimeout)
	command := "PRIVATE ADD "
	if c.req.Method == http.MethodDelete {
		command = "PRIVATE REMOVE "
	}

	// Record the change in the cluster.
	survey := admin.SurveyPrivate(clusterOf(service))
	if len(survey.Nodes.Reports) == 0 {
		return problem(api.CodeUnavailable, admin.PrivateSilence(survey))
	}

	result := admin.SendIndexChange(survey.Nodes, command+c.pathID)
	if result.Code != "" {
		return changeProblem(textapi.ChangeResult{Code: result.Code, Error: result.Error})
	}

	// Adding a key again needs no wait if this gateway has confirmed the current list. That the key is listed is not
	// enough, because the request that added it may have failed to confirm it.
	relisted := c.req.Method == http.MethodPut && !result.Changed && slices.Contains(survey.Latest.Keys, c.pathID)
	fenced := uint64(service.fenced.Load())
	if relisted && fenced != 0 && fenced == survey.Latest.Revision {
		service.fenced.Store(int64(result.Revision))
		return jsonResponse(api.PrivateKeys{Keys: survey.Latest.Keys})
	}

	// Wait until the aggregators, the shards' leaders and this gateway have the change. Other gateways then either have
	// it too, or lose their leases within leaseWait.
	for ; ; time.Sleep(fencePause) {
		survey = admin.SurveyPrivate(clusterOf(service))
		waiting := forward.Lagging(service.Aggregators, survey.Latest)
		if open := shard.Unfenced(survey.Reports, result.Revision, service.Router.Layout.Shards); open != nil {
			waiting = append(waiting, fmt.Sprint("shards ", open))
		}
		if service.Router.Views.Load().Private.Revision < result.Revision {
			waiting = append(waiting, "this gateway")
		}

		switch {
		case len(waiting) == 0:
			time.Sleep(leaseWait)
			service.fenced.Store(int64(result.Revision))
			return jsonResponse(api.PrivateKeys{Keys: survey.Latest.Keys})
		case time.Now().After(deadline):
			return problem(api.CodeUncertain, "the change is recorded, but not confirmed by "+strings.Join(waiting, ", ")+
				"; repeat it once they are available")
		}
	}
}
