package admin

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"tandem/wire/api"
	"tandem/wire/textapi"
)

// changeWindow limits how long SendChange keeps trying further nodes, counted from the start of the survey. It is short
// enough for the last attempt to end before the gateway's timeout for writing its HTTP response.
const changeWindow = 9 * time.Second

// uncertainAdvice ends the error of a change whose outcome is unknown.
const uncertainAdvice = "; the change may still take effect, so list the nodes before repeating it"

// SendChange sends the CHANGE command to one node after another, until one is available to handle it. The result's
// After is set on success, and its Code on failure.
func SendChange(survey NodeSurvey, request Change, dryRun bool) textapi.ChangeResult {
	line := "CHANGE " + request.Arguments
	if dryRun {
		line = "CHANGE DRYRUN " + request.Arguments
	}

	// Only a cluster with zones is known to understand the argument.
	zone := survey.newcomer.status.Zone
	if request.Name != "" && survey.Latest.Zones != nil && namePattern.MatchString(zone) {
		line += " " + zone
	}
	if displacedNode(survey, request) != "" {
		line += " SWAP"
	}

	// A node with an outdated cluster state could reject a valid change, so try the nodes with the most recent state
	// first.
	reports := slices.Clone(survey.reports)
	slices.SortStableFunc(reports, func(a, b memberReport) int { return cmp.Compare(b.nodes.Index, a.nodes.Index) })

	reasons := "no node can make the change now"
	for _, r := range reports {
		if r.nodes.Nodes == nil || time.Since(survey.start) > changeWindow {
			continue
		}

		var result textapi.ChangeResult
		switch _, err := exchange(survey.cluster, r.route, changeTimeout, []string{line}, &result); {
		case errors.Is(err, errNotSent), errors.Is(err, errRejected):
			result.Code, result.Error = textapi.Unavailable, err.Error()
		case err != nil:
			result.Code, result.Error = textapi.Uncertain, fmt.Sprintf("no response from %s: %v", r.route.Name, err)
		case result.Error == "" && result.After == nil:
			result.Code, result.Error = textapi.Uncertain, "empty response from "+r.route.Name
		}

		// Try the next node only if nothing can have changed.
		switch {
		case result.Code == textapi.Unavailable, result.Code == textapi.Uncertain && dryRun:
			reasons += "; " + r.route.Name + ": " + result.Error
		case result.Code == textapi.Uncertain:
			result.Error += uncertainAdvice
			return result
		default:
			return result
		}
	}

	return textapi.ChangeResult{Code: textapi.Unavailable, Error: reasons + "; nothing has changed"}
}

// displacedNode returns the other node that is recorded at the address which a request sets, or "". The named node must
// respond there, so that a typing error cannot take the address of a stopped node.
func displacedNode(survey NodeSurvey, request Change) string {
	if request.Action != api.ActionSetAddress || survey.newcomer.status.Node != request.Node {
		return ""
	}

	for _, n := range survey.Latest.Nodes {
		if n.Address == request.Address && n.Name != request.Node {
			return n.Name
		}
	}

	return ""
}
