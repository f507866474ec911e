package rest

import (
	"bytes"
	"encoding/json"
	"net/http"

	"tandem/gateway/api"
	"tandem/gateway/router"
	"tandem/shard"
)

// live answers GET /livez: the process runs.
func live(_ *Service, _ *call) response {
	return response{status: http.StatusOK, body: []byte("{\"live\":true}\n")}
}

// health answers GET /readyz and /healthz. /readyz is for load balancers: 200 while the gateway can serve any users.
// /healthz also needs the leader of every shard to be reachable, as far as the views are known here. With verbose each
// check is listed, else those that fail. A node that is refused, or that lacks something, is always named.
func health(service *Service, c *call) response {
	known, names := shard.GatewayStatus{}, []string{}
	r := api.Readiness{Nodes: map[string]api.NodeHealth{}}
	set := router.CurrentViews(service.Router.Views)
	if set.Cluster == [16]byte{} {
		known.Unknown = "no node has told yet of which cluster it is"
		if set.Late && set.Reported != "" {
			known.Unknown = "it is not known which cluster to serve; the nodes name as theirs: " + set.Reported
		}
	}
	for i, n := range router.NodeStates(service.Router) {
		name := service.Router.Members[i].Name
		r.Nodes[name], names = n, append(names, name)
		known.Up, known.Lacks, known.Refused = append(known.Up, n.Up), append(known.Lacks, n.FailingChecks), append(known.Refused, "")
		if n.Mismatch != "" {
			known.Refused[i] = n.Reason
		}
	}
	r.Leaderless = shard.Leaderless(set.Views, known.Up)
	checks := append(shard.GatewayChecks(known, names, r.Leaderless), ownChecks(service)...)
	r.Ready = shard.GatewayUseful(known, checks)
	if c.http.URL.Path == "/healthz" {
		r.Ready = shard.Ready(checks)
	}
	for _, check := range checks {
		if _, verbose := c.query["verbose"]; verbose || check.Reason != "" {
			r.Checks = append(r.Checks, api.CheckResult{Name: check.Name, OK: check.Reason == "", Reason: check.Reason})
		}
	}
	status := http.StatusOK
	if !r.Ready {
		status = http.StatusServiceUnavailable
	}
	body := bytes.Buffer{}
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false) // people read it
	if err := encoder.Encode(r); err != nil {
		return problem(http.StatusInternalServerError, err.Error(), nil)
	}
	return response{status: status, body: body.Bytes()}
}

// ownChecks returns the checks that concern this process rather than the cluster.
func ownChecks(service *Service) (checks []shard.Check) {
	if service.HasKeys != nil {
		keys := shard.Check{Name: "keys"}
		if !signaled(service.HasKeys) { // the URL is left out: anyone may read this response
			keys.Reason = "no keys for JWTs could be read from --jwt-jwks yet; the log has the error"
		}
		checks = append(checks, keys)
	}

	if signaled(service.Draining) {
		checks = append(checks, shard.Check{Name: "running", Reason: "this gateway is stopping"})
	}

	return checks
}

// signaled reports whether a channel that is only ever closed has been.
func signaled(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}
