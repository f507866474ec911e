package rest

import (
	"tandem/gateway/admin"
	"tandem/gateway/forward"
	"tandem/shard/space"
	"tandem/wire/api"
	"tandem/wire/textapi"
)

// This file has what the administrative routes share, and the smallest of them.

// clusterOf returns what package admin needs to reach the nodes.
func clusterOf(service *Service) admin.Cluster {
	return admin.Cluster{Router: service.Router, Certs: service.Certs}
}

// booleanProblem returns the response for a request in which one of the named query parameters is no boolean, or nil.
func booleanProblem(c *call, names []string) *response {
	for _, name := range names {
		value := c.query.Get(name)
		isBoolean := value == "true" || value == "false"
		if c.query.Has(name) && !isBoolean {
			return parameterProblem([]api.FieldError{{Field: name, Detail: "expected true or false"}})
		}
	}

	return nil
}

// changeProblem returns the response for a change of nodes or indexes that failed.
func changeProblem(result textapi.ChangeResult) response {
	code := api.CodeUnavailable
	switch result.Code {
	case textapi.Invalid:
		code = api.CodeInvalidParameter
	case textapi.Refused:
		code = api.CodeChangeRefused
	case textapi.Uncertain:
		code = api.CodeUncertain
	}

	return problem(code, result.Error)
}

// servePurge handles PUT /purge/{id}. Each node starts a purge when it first sees the id, and responds to later
// requests for that id with its progress. The gateway therefore keeps no state. A node that has restarted begins the
// purge again at the next request.
func servePurge(service *Service, c *call) response {
	if err := space.CheckPurgeID(c.pathID); err != nil {
		return problem(api.CodeInvalidParameter, err.Error())
	}

	progress, emptied := admin.Purge(clusterOf(service), c.pathID)
	for _, store := range emptied {
		survey := admin.SurveyIndexes(clusterOf(service), false, "")
		admin.SendIndexChange(survey, forgetCommand(store)) // after a failure, the next purge names the node again
	}
	progress.Aggregators = forward.Purge(service.Aggregators, c.pathID)

	return jsonResponse(progress)
}
