package rest

import (
	"bytes"
	"encoding/json"
	"net/http"

	"tandem/internal/host"
	"tandem/router"
	"tandem/shard"
	"tandem/shard/readiness"
	"tandem/wire/api"
)

// isHealthPath reports whether a path is a health check. Those need no token and are not rate-limited.
func isHealthPath(path string) bool {
	return path == "/livez" || path == "/readyz" || path == "/healthz"
}

// serveLiveness handles GET /livez, which succeeds as long as the process runs.
func serveLiveness(*Service, *call) response {
	return response{status: http.StatusOK, body: []byte("{\"live\":true}\n")}
}

// serveHealth handles GET /readyz and /healthz. /readyz is for load balancers: it succeeds while the gateway can serve
// any users. /healthz also requires the leader of every shard to be reachable. Both list all nodes and the failing
// checks, or all checks with ?verbose.
func serveHealth(service *Service, c *call) response {
	views := service.Router.Views.Load()
	nodes := router.NodeStates(service.Router, views)

	// Describe the nodes.
	report := api.Readiness{Nodes: map[string]api.NodeHealth{}}
	var all readiness.GatewayStatus // the state of every node, indexed by node number
	for i, node := range nodes {
		all.Up = append(all.Up, node.Up)
		all.Lacks = append(all.Lacks, node.FailingChecks)
		if isMember := views.Nodes[i].Links != nil; isMember {
			report.Nodes[views.Nodes[i].Name] = node
		}
	}
	report.Leaderless = shard.Leaderless(views.Views, readiness.Serving(all))

	// Run the checks. That of the shards depends only on whether their leaders are reachable. It ignores the failing
	// checks that nodes report about themselves, because those reports can be half a second old.
	state, names := checkedState(views, nodes)
	unreachable := shard.Leaderless(views.Views, all.Up)
	checks := append(readiness.GatewayChecks(state, names, unreachable), processChecks(service)...)
	for _, check := range checks {
		if c.query.Has("verbose") || check.Reason != "" {
			result := api.CheckResult{Name: check.Name, OK: check.Reason == "", Reason: check.Reason}
			report.Checks = append(report.Checks, result)
		}
	}

	if c.req.URL.Path == "/healthz" {
		report.Ready = readiness.Ready(checks)
	} else {
		report.Ready = readiness.GatewayUseful(state, checks)
	}

	var body bytes.Buffer
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false) // keep the reasons readable
	if err := encoder.Encode(report); err != nil {
		return problem(api.CodeInternal, err.Error())
	}

	if !report.Ready {
		return response{status: http.StatusServiceUnavailable, body: body.Bytes()}
	}
	return response{status: http.StatusOK, body: body.Bytes()}
}

// checkedState returns what the checks judge, and the names of the nodes in it, in the same order.
func checkedState(views *router.ViewSet, nodes []api.NodeHealth) (state readiness.GatewayStatus, names []string) {
	if views.Cluster == [16]byte{} {
		state.Unknown = "no node has reported its cluster yet"
		if views.Late && views.Reported != "" {
			state.Unknown = "cannot determine which cluster to serve; the nodes report: " + views.Reported
		}
	}

	for i, node := range nodes {
		// A joining or leaving node without replicas is left out of the checks, whether it is up or down. The exception
		// is a node whose handshake was rejected, because an operator must fix that.
		isMember := views.Nodes[i].Links != nil
		isRefused := node.Mismatch != ""
		if !isMember || (router.IsStandby(views, i) && !isRefused) {
			continue
		}

		var refusal string
		if isRefused {
			refusal = node.Reason
		}
		names = append(names, views.Nodes[i].Name)
		state.Up = append(state.Up, node.Up)
		state.Lacks = append(state.Lacks, node.FailingChecks)
		state.Refused = append(state.Refused, refusal)
	}

	return state, names
}

// processChecks returns the checks that concern this process rather than the cluster.
func processChecks(service *Service) (checks []readiness.Check) {
	if service.HasKeys != nil {
		keys := readiness.Check{Name: "keys"}
		if !host.IsClosed(service.HasKeys) { // the reason omits the URL, because anyone may read this response
			keys.Reason = "JWT keys not loaded from --jwt-jwks yet; see the gateway's log"
		}
		checks = append(checks, keys)
	}

	if router.LacksTokens(&service.Router.Config, service.Router.Views.Load()) {
		checks = append(checks, readiness.Check{Name: readiness.TokensCheck, Reason: router.ErrTokensRequired.Error()})
	}

	if host.IsClosed(service.Draining) {
		checks = append(checks, readiness.Check{Name: "running", Reason: "this gateway is stopping"})
	}

	return checks
}
