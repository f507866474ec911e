package rest

import (
	strictjson "encoding/json/v2"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"tandem/gateway/admin"
	"tandem/wire/api"
	"tandem/wire/textapi"
)

const nodesPath = "/admin/nodes"

// nodesParameters are the query parameters of GET /admin/nodes. Each is a boolean.
var nodesParameters = []string{"removed"}

// changeLimits returns the limits on the body of POST /admin/nodes and /admin/loss.
func changeLimits(service *Service) bodyLimits {
	return bodyLimits{mediaType: jsonType, maxBytes: api.SmallBodyBytes, large: service.bodies}
}

// serveNodes handles GET /admin/nodes.
func serveNodes(service *Service, c *call) response {
	if invalid := booleanProblem(c, nodesParameters); invalid != nil {
		return *invalid
	}

	survey := admin.SurveyNodes(clusterOf(service), admin.Change{})
	if survey.Latest == nil {
		return problem(api.CodeUnavailable, admin.NodeSilence(survey))
	}

	nodes := admin.DescribeNodes(survey, survey.Latest)
	admin.MarkIdle(nodes.Operation, service.Monitor.NodeOperation.Load())
	if c.query.Get("removed") == "true" { // only on request, because a machine that is gone costs a timeout
		nodes.Removed = admin.JudgeRemoved(survey, nodes)
	}

	return jsonResponse(nodes)
}

// forgetNode handles DELETE /admin/nodes/{name}.
func forgetNode(service *Service, c *call) response {
	survey := admin.SurveyNodes(clusterOf(service), admin.Change{})
	if survey.Latest == nil {
		return problem(api.CodeUnavailable, admin.NodeSilence(survey))
	}

	resp := problem(api.CodeChangeRefused, fmt.Sprintf("the cluster remembers no removed node named %.80q", c.pathID))
	for _, store := range survey.Latest.Removed {
		if store.Name != c.pathID {
			continue
		}
		reachable := admin.SurveyIndexes(clusterOf(service), false, "")
		resp = changeResponse(admin.SendIndexChange(reachable, forgetCommand(store)))
		if resp.status != http.StatusNoContent {
			break
		}
	}

	return resp
}

func forgetCommand(store textapi.RemovedStore) string { return fmt.Sprint("FORGET ", store.Store) }

// changeNodes handles POST /admin/nodes. It always sends the change to the cluster as a dry run first, and checks the
// resulting plan against what the nodes report, such as their free disk space.
func changeNodes(service *Service, c *call) response {
	body, rejected := readBody(changeLimits(service), c.req)
	if rejected != nil {
		return *rejected
	}
	if stale := stampProblem(c); stale != nil {
		return *stale
	}

	// Unknown JSON fields are rejected, so that a misspelt "dryRun" does not start an operation.
	var change api.NodeChange
	if err := strictjson.Unmarshal(body, &change, strictjson.RejectUnknownMembers(true)); err != nil {
		return problem(api.CodeMalformed, "expected a JSON object with the strings action, node, name and address, "+
			"and the boolean dryRun: "+err.Error()+quotingAdvice(body))
	}
	request, invalid := admin.ValidateChange(change)
	if invalid != nil {
		return problem(api.CodeInvalidParameter, "invalid change of nodes", invalid...)
	}

	c.auditID = request.Arguments
	if request.DryRun {
		c.auditID = "DRYRUN " + request.Arguments
	}

	// Try the change as a dry run, and review its plan.
	survey := admin.SurveyNodes(clusterOf(service), request)
	if survey.Latest == nil {
		return problem(api.CodeUnavailable, admin.NodeSilence(survey))
	}
	result := admin.SendChange(survey, request, true)
	if result.Code != "" {
		return changeProblem(result)
	}
	if refusal := admin.CheckAddress(survey, request); refusal != "" {
		return problem(api.CodeChangeRefused, refusal)
	}
	plan, refusal := admin.ReviewChange(survey, request, result)
	if refusal != "" {
		return problem(api.CodeChangeRefused, refusal)
	}

	// Make it.
	if !request.DryRun {
		result = admin.SendChange(survey, request, false)
		if result.Code != "" {
			return changeProblem(result)
		}
	}

	after := admin.DescribeNodes(survey, result.After)

	return jsonResponse(api.NodeChangeResult{Applied: result.Applied, Plan: plan, After: after})
}

// acceptLoss handles POST /admin/loss. The audit log gets the request, and each shard whose loss was accepted.
func acceptLoss(service *Service, c *call) response {
	body, rejected := readBody(changeLimits(service), c.req)
	if rejected != nil {
		return *rejected
	}

	const expected = "expected a JSON object with the numbers shards, and the booleans dryRun and force"
	var request *api.LossRequest
	switch err := strictjson.Unmarshal(body, &request, strictjson.RejectUnknownMembers(true)); {
	case err != nil:
		return problem(api.CodeMalformed, expected+": "+err.Error()+quotingAdvice(body))
	case request == nil:
		return problem(api.CodeMalformed, expected)
	}

	shards := service.Router.Layout.Shards
	if list := request.Shards; list != nil && !areShards(list, shards) {
		return problem(api.CodeInvalidParameter, fmt.Sprintf("expected shards from 0 to %d, found %v", shards-1, list))
	}
	c.auditID = fmt.Sprintf("dryRun=%t force=%t shards=%v", request.DryRun, request.Force, request.Shards)

	survey := admin.SurveyCopies(clusterOf(service), nil)
	if survey.Latest == nil {
		return problem(api.CodeUnavailable, admin.CopySilence(survey))
	}

	result := admin.AcceptLoss(survey, admin.JudgeCopies(survey), *request)
	if len(result.Shards) > 0 {
		result.Notes = append(result.Notes, admin.RemovedNodeHints(survey, true)...)
	}
	for _, s := range result.Shards {
		if s.Accepted {
			c.auditID += fmt.Sprintf(" accepted=%d", s.Shard)
		}
	}

	return jsonResponse(result)
}

// initCluster handles POST /admin/init. The audit log gets the outcome.
func initCluster(service *Service, c *call) response {
	result, err := admin.Init(clusterOf(service))
	switch {
	case errors.Is(err, admin.ErrNotNew):
		return problem(api.CodeChangeRefused, err.Error())
	case err != nil:
		return problem(api.CodeUnavailable, err.Error())
	}
	c.auditID = fmt.Sprintf("founded=%t", result.Founded)

	return jsonResponse(result)
}

// allowOneDisk handles POST /admin/one-disk. The audit log gets the shards.
func allowOneDisk(service *Service, c *call) response {
	result, err := admin.AllowOneDisk(clusterOf(service))
	if err != nil {
		return problem(api.CodeUnavailable, err.Error())
	}
	c.auditID = fmt.Sprintf("shards=%v", result.Shards)

	return jsonResponse(result)
}

// areShards reports whether a list is not empty, and has only the numbers of a cluster's shards.
func areShards(list []int, shards int) bool {
	return len(list) > 0 && slices.Min(list) >= 0 && slices.Max(list) < shards
}
