package rest

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"tandem/gateway/admin"
	"tandem/gateway/api"
	"tandem/gateway/forward"
	"tandem/gateway/router"
	"tandem/shard"
	"tandem/shard/attributes"
	"tandem/wire"
	"tandem/wire/textapi"
)

// includeOf returns what a response may have of each user, given what its request has asked for. Every user that the
// gateway encodes goes through it. Call it after reading the users, because the keys may arrive with them (rule R86).
func includeOf(service *Service, include api.Include) api.Include {
	set := service.Router.Views.Load()
	if !include.Private {
		include.Hidden = set.Private.Keys
	}
	if include.Meta {
		include.TagSuffix = shard.TagSuffix(set.Cluster)
	}

	return include
}

// mayUsePrivate reports whether a request has the permission private. Without tokens, every request has.
func mayUsePrivate(r *http.Request) bool {
	token, found := tokenOf(r)
	return !found || token.Private
}

// needsPrivate ends the detail of the 403 for a request without that permission.
const needsPrivate = " needs a token with the permission private, such as read+private, write+private or admin"

// privateBits returns the bits with which the leader applies rule R88 to a request's writes.
func privateBits(c *call) uint8 {
	switch {
	case !mayUsePrivate(c.req):
		return wire.NoPrivate
	case c.include.Private:
		return wire.ErasesPrivate
	}
	return 0
}

// forbiddenWrite returns the rejection of a write that names a private attribute without the permission, or nil. The
// leader checks that too, but only after a unique value is reserved, which shows whether anyone has it.
func forbiddenWrite(fields uint8, user *wire.Record, private []string) *response {
	if fields&wire.NoPrivate == 0 {
		return nil
	}
	if key := attributes.FirstOf(user.Attributes, private); key != "" {
		return newProblem(api.CodeForbidden, writesPrivate+key+needsPrivate)
	}
	return nil
}

const writesPrivate = "writing the private attribute "

// forbiddenQuery returns the rejection of a query that filters or orders by a private attribute without the permission,
// or nil. Call it both before and after the query runs, for the same reason as includeOf.
func forbiddenQuery(service *Service, c *call, q *api.ListQuery) *response {
	private := service.Router.Views.Load().Private.Keys
	if len(private) == 0 {
		return nil
	}

	for _, key := range api.AttributeKeys(q) {
		if !slices.Contains(private, key) {
			continue
		}

		c.private = true
		if !mayUsePrivate(c.req) {
			return newProblem(api.CodeForbidden, "filtering or ordering by the private attribute "+key+needsPrivate)
		}
	}

	if bad := api.CheckOrder(q, private, api.AddPrivate); bad != nil && !c.include.Private {
		return parameterProblem(bad)
	}
	return nil
}

// admitPrivateFeed reports whether a feed may include private attributes. It tells the audit log now, because the feed
// may never end.
func admitPrivateFeed(service *Service, w http.ResponseWriter, r *http.Request) bool {
	resp := response{status: http.StatusOK}
	if !mayUsePrivate(r) {
		resp = problem(api.CodeForbidden, "")
	}
	if service.Audit != nil {
		auditCall(service.Audit, &call{req: r, private: true}, w.Header().Get("X-Request-Id"), &resp)
	}

	return resp.status == http.StatusOK
}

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
	fencePause   = 20 * time.Millisecond

	// leaseWait outlasts the lease of every gateway, even one with a slow clock.
	leaseWait = shard.PrivateLease * 11 / 10
)

// changePrivate handles PUT and DELETE /admin/private/{key}. It succeeds once no node or aggregator can serve a user
// under the old list (rule R87).
func changePrivate(service *Service, c *call) response {
	if err := shard.CheckPrivate(c.pathID); err != nil {
		return problem(api.CodeInvalidParameter, err.Error())
	}
	command, deadline := "PRIVATE ADD ", time.Now().Add(fenceTimeout)
	if c.req.Method == http.MethodDelete {
		command = "PRIVATE REMOVE "
	}

	survey := admin.SurveyPrivate(clusterOf(service))
	switch {
	case survey.Latest.Keys == nil:
		return problem(api.CodeUnavailable, admin.PrivateSilence(survey))
	case len(survey.Nodes.Reports) == 0:
		return problem(api.CodeChangeRefused, "the nodes' release has no private attributes; upgrade them")
	}

	result := admin.SendIndexChange(survey.Nodes, command+c.pathID)
	if result.Code != "" {
		return changeProblem(textapi.ChangeResult{Code: result.Code, Error: result.Error})
	}

	// That the key was listed is not enough, because the request that added it may have failed to confirm it.
	relisted := c.req.Method == http.MethodPut && !result.Changed && slices.Contains(survey.Latest.Keys, c.pathID)
	fenced := service.fenced.Load()
	if relisted && fenced != nil && *fenced == survey.Latest.Revision {
		service.fenced.Store(&result.Revision)
		return jsonResponse(api.PrivateKeys{Keys: survey.Latest.Keys})
	}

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
			service.fenced.Store(&result.Revision)
			return jsonResponse(api.PrivateKeys{Keys: survey.Latest.Keys})
		case time.Now().After(deadline):
			return problem(api.CodeUncertain, "the change is recorded, but not confirmed by "+strings.Join(waiting, ", ")+
				"; repeat it once they are available and run this release")
		}
	}
}
