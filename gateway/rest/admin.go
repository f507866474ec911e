package rest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	strictjson "github.com/go-json-experiment/json"

	"tandem/gateway/admin"
	"tandem/gateway/api"
	"tandem/shard"
	"tandem/shard/index"
	"tandem/shard/space"
	"tandem/wire/textapi"
)

const nodesPath = "/admin/nodes"

// nodesParameters are the query parameters of GET /admin/nodes. Each is a boolean.
var nodesParameters = []string{"removed"}

// maxChangeBytes limits the body of POST /admin/nodes and /admin/loss.
const maxChangeBytes = api.SmallBodyBytes

// clusterOf returns what package admin needs to reach the nodes.
func clusterOf(service *Service) admin.Cluster {
	return admin.Cluster{Router: service.Router, Certs: service.Certs}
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

// booleanProblem returns the response for a request in which one of the named query parameters is no boolean, or nil.
func booleanProblem(c *call, names []string) *response {
	for _, name := range names {
		if value := c.query.Get(name); c.query.Has(name) && value != "true" && value != "false" {
			return parameterProblem([]api.FieldError{{Field: name, Detail: "expected true or false"}})
		}
	}

	return nil
}

// changeNodes handles POST /admin/nodes. It always sends the change to the cluster as a dry run first, and checks the
// resulting plan against what the nodes report, such as their free disk space.
func changeNodes(service *Service, c *call) response {
	body, rejected := readBody(bodyLimits{jsonType, maxChangeBytes, service.bodies}, c.req)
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

	if !request.DryRun {
		result = admin.SendChange(survey, request, false)
		if result.Code != "" {
			return changeProblem(result)
		}
	}

	after := admin.DescribeNodes(survey, result.After)

	return jsonResponse(api.NodeChangeResult{Applied: result.Applied, Plan: plan, After: after})
}

// acceptLoss handles POST /admin/loss.
func acceptLoss(service *Service, c *call) response {
	body, rejected := readBody(bodyLimits{jsonType, maxChangeBytes, service.bodies}, c.req)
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
	if list := request.Shards; list != nil && (len(list) == 0 || slices.Min(list) < 0 || slices.Max(list) >= shards) {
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

// jsonResponse returns a 200 response with a value that consists of strings, booleans and finite numbers.
func jsonResponse(value any) response {
	body, _ := json.Marshal(value) // cannot fail for such a value

	return response{status: http.StatusOK, body: append(body, '\n')}
}

const (
	indexesPath = "/admin/indexes"
	indexPath   = indexesPath + "/:id"

	constraintPath = "/admin/unique/:id"
)

// createIndexParameters are the query parameters of PUT /admin/indexes/{name}. Each is a boolean.
var createIndexParameters = []string{"dryRun", "force"}

// serveIndexes handles GET /admin/indexes.
func serveIndexes(service *Service, _ *call) response {
	survey := admin.SurveyIndexes(clusterOf(service), false, "")
	if len(survey.Reports) == 0 {
		return problem(api.CodeUnavailable, admin.IndexSilence(survey))
	}

	return jsonResponse(admin.DescribeIndexes(survey))
}

// changeIndex returns the handler of PUT or DELETE /admin/indexes/{name} or /admin/unique/{field}, given the two words
// of its text command.
func changeIndex(noun, verb string) handler {
	creates, isUnique := verb == "CREATE", noun == "UNIQUE"
	check, suffix := index.CheckName, ""
	if isUnique {
		check, suffix = shard.CheckConstraint, shard.UniqueSuffix
	}

	return func(service *Service, c *call) response {
		if err := check(c.pathID); err != nil {
			return problem(api.CodeInvalidParameter, err.Error())
		}
		if invalid := booleanProblem(c, createIndexParameters); invalid != nil {
			return *invalid
		}

		dryRun := c.query.Get("dryRun") == "true"
		if dryRun {
			c.auditID = "DRYRUN " + c.pathID
		}

		survey := admin.SurveyIndexes(clusterOf(service), creates, c.pathID+suffix)
		if len(survey.Reports) == 0 {
			return problem(api.CodeUnavailable, admin.IndexSilence(survey))
		}

		var projection *api.IndexProjection
		if creates {
			projection = new(admin.ProjectSpace(survey))
		}
		revision, refusal := survey.Reports[0].Revision, admin.IndexRefusal(survey)
		if isUnique {
			survey = admin.KnowingConstraints(survey)
			revision, refusal = survey.Unique.Revision, survey.Unique.Unsupported
		}

		switch {
		case len(survey.Reports) == 0:
			return problem(api.CodeChangeRefused, "the nodes' release has no unique constraints; upgrade them")
		case creates && refusal != "":
			return problem(api.CodeChangeRefused, refusal)
		case dryRun:
			return jsonResponse(api.IndexChange{Revision: revision, Projection: projection})
		case creates && projection.NeedsForce && c.query.Get("force") != "true":
			return problem(api.CodeNeedsForce, fmt.Sprintf("with the index %s, the cluster would take %d MiB, which is "+
				"%.2f times the users' size as JSON; to exceed %d times, pass force=true (--force on the command line)",
				c.pathID, projection.TotalBytes>>20, projection.Ratio, space.MaxRatio))
		}

		command := noun + " " + verb
		hasOptions := func(other textapi.Constraint) bool { return other.Field != shard.FieldOf(other.Field) }
		if isUnique && c.query.Get("force") == "true" && slices.ContainsFunc(survey.Unique.Constraints, hasOptions) {
			command = "UNIQUE FORCE" // which released nodes lack
		}

		result := admin.SendIndexChange(survey, command+" "+c.pathID)
		if result.Code != "" {
			return changeProblem(textapi.ChangeResult{Code: result.Code, Error: result.Error})
		}

		return jsonResponse(api.IndexChange{Applied: true, Changed: result.Changed, Revision: result.Revision,
			Projection: projection})
	}
}

// servePurge handles PUT /purge/{id}. Each node starts a purge when it first sees the id, and responds to later
// requests for that id with its progress. The gateway therefore keeps no state. A node that has restarted begins the
// purge again at the next request.
func servePurge(service *Service, c *call) response {
	if err := space.CheckPurgeID(c.pathID); err != nil {
		return problem(api.CodeInvalidParameter, err.Error())
	}

	return jsonResponse(admin.Purge(clusterOf(service), c.pathID))
}
