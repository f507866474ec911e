package rest

import (
	"net/http"
	"slices"

	"tandem/shard"
	"tandem/shard/edit"
	"tandem/wire/api"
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
const needsPrivate = " needs a token with the permission private, such as write+private, admin, or read+private to read"

// privateBits returns the bits with which the leader applies rule R88 to a request's writes.
func privateBits(c *call) uint8 {
	switch {
	case !mayUsePrivate(c.req):
		return shard.NoPrivate
	case c.include.Private:
		return shard.ErasesPrivate
	}
	return 0
}

// forbiddenWrite returns the rejection of a write that names a private attribute without the permission, or nil. The
// leader checks that too, but only after a unique value is reserved, which shows whether anyone has it.
func forbiddenWrite(c *call, w *userWrite, private []string) *response {
	if edit.FirstNamed(&shard.Change{If: w.filter}, private) != "" {
		c.private = true // the outcome says something about the value
	}
	if w.permission&shard.NoPrivate == 0 {
		return nil
	}

	named := shard.Change{Attributes: w.user.Attributes, If: w.filter, Edits: w.edits}
	if key := edit.FirstNamed(&named, private); key != "" {
		return newProblem(api.CodeForbidden, writesPrivate+key+needsPrivate)
	}
	return nil
}

const writesPrivate = "writing or testing the private attribute "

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
