package rest

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/google/uuid"
	"github.com/julienschmidt/httprouter"
	"github.com/prometheus/client_golang/prometheus"

	"tandem/internal/host"
	"tandem/wire/api"
)

// quickRequest is the duration below which a request counts as quick, a sign that the gateway is not overloaded.
const quickRequest = 10 * time.Millisecond

// handlerStatuses must list every status that a handler can return, because newEndpoint creates the request counters
// for these statuses in advance.
var handlerStatuses = [...]int{
	200, 201, 204, 304, 400, 403, 404, 405, 408, 409, 412, 413, 415, 422, 428, statusAbandoned, 500, 503,
}

// endpoint holds what the steps around a handler need to know about its route.
type endpoint struct {
	readsBody    bool // the handler reads the body, and only then starts the deadline and checks the stamp
	hasResource  bool // false for OPTIONS, and for unknown paths and methods
	spansShards  bool // a list or a count, whose handler reports invalid parameters together with invalid values
	takesInclude bool // the route has the query parameter include

	durations, nodesTouched prometheus.Observer        // histograms of the finished requests
	requests                map[int]prometheus.Counter // by status
}

// bodyOperations are the operations whose requests have a body.
var bodyOperations = []string{"create", "update", "batch", "change_nodes", "accept_loss", "inherit_erasures"}

// describeEndpoint returns the endpoint of an operation, and creates its metrics.
func describeEndpoint(service *Service, operation string, parameters []string) *endpoint {
	e := &endpoint{
		readsBody:    slices.Contains(bodyOperations, operation),
		hasResource:  operation != "none" && operation != "options",
		spansShards:  operation == "list" || operation == "count",
		takesInclude: slices.Contains(parameters, "include"),
		durations:    service.Metrics.Durations.WithLabelValues(operation),
		nodesTouched: service.Metrics.NodesTouched.WithLabelValues(operation),
		requests:     map[int]prometheus.Counter{},
	}
	for _, status := range handlerStatuses {
		e.requests[status] = service.Metrics.Requests.WithLabelValues(operation, strconv.Itoa(status))
	}

	return e
}

// newEndpoint wraps a handler in the steps that all routes share: it validates the query, evaluates the preconditions
// of reads, writes the response, and records the request in logs, traces and metrics.
func newEndpoint(service *Service, operation string, h handler, parameters []string) httprouter.Handle {
	e := describeEndpoint(service, operation, parameters)

	return func(w http.ResponseWriter, r *http.Request, params httprouter.Params) {
		start := time.Now()
		c := newCall(w, r, params.ByName("id"), uuid.New())
		startClock := host.Clock()
		if !e.readsBody {
			c.start = startClock
		}

		// Check the request. The first problem is the response.
		stamp, invalid := readStamp(service, c, r.Header[api.StampHeader], startClock)
		if invalid == nil && e.hasResource && !e.readsBody {
			invalid = stampProblem(c)
		}
		if invalid == nil && e.hasResource && r.URL.RawQuery != "" {
			c.query, c.badParams, invalid = parseQuery(r.URL.RawQuery, parameters)
		}
		if e.takesInclude && c.query != nil {
			include, bad := api.ParseInclude(c.query)
			c.include = include
			c.private = include.Private
			c.badParams = append(c.badParams, bad...)
		}
		if invalid == nil {
			invalid = checkParameters(e, c)
		}
		var conditions api.Preconditions
		readsResource := e.hasResource && isRead(r.Method)
		if invalid == nil && readsResource && hasPreconditions(r.Header) {
			conditions, invalid = parsePreconditions(r.Header, maxReadTags)
		}

		// Handle it.
		var resp response
		if invalid != nil {
			resp = *invalid
		} else {
			resp = h(service, c)
		}

		// Complete the response, and write it.
		encodeBody(r, &resp)
		if readsResource {
			applyPreconditions(&conditions, &resp)
		}
		handlerGotBody := e.readsBody && invalid == nil
		if r.ContentLength != 0 && !handlerGotBody {
			resp.unreadBody = true
		}
		if e.spansShards && resp.timing == nil { // for single users, the router provides the timing
			resp.timing = timingIfSlow(service, c)
		}
		if resp.code == api.CodeStaleStamp && stamp == "" { // the write needs a stamp that it has not asked for
			stamp, _ = readStamp(service, c, []string{api.NoStamp}, host.Clock())
		}
		resp.stamp = stamp
		resp.private = c.private
		id := publicRequestID(r, c.requestID)
		writeResponse(w, r, id, &resp)

		// Log the request now, because a slow client can delay the rest for long.
		if resp.timing != nil || resp.status >= http.StatusInternalServerError {
			logRequest(service, r, id, &resp)
		}
		if service.Audit != nil {
			auditCall(service.Audit, c, id, &resp)
		}
		if service.Traces != nil {
			recordTrace(service.Traces, r, tracedRequest{Operation: operation, ID: id, Start: start,
				Status: recordedStatus(&resp), NodesTouched: resp.nodesTouched, Detail: resp.detail, Timing: resp.timing})
		}

		// If the body has a reservation, writeResponse has sent only the head.
		if resp.reservation != nil {
			defer release(resp.reservation)
			if err := writePaced(w, resp.body, service.Config.SlowKB); err != nil {
				service.Metrics.SlowClients.Inc()
			}
		}

		elapsed := time.Since(start)
		updateConnection(c, &resp, startClock, elapsed)
		countRequest(service, e, c, &resp, elapsed)
	}
}

// checkParameters returns the response to forbidden or invalid query parameters, or nil.
func checkParameters(e *endpoint, c *call) *response {
	switch {
	case c.private && !mayUsePrivate(c.req):
		return newProblem(api.CodeForbidden, "include=private"+needsPrivate)
	case e.spansShards:
		return nil
	}
	return parameterProblem(c.badParams)
}

// encodeBody gives a problem its body, and compresses any body that is worth it.
func encodeBody(r *http.Request, resp *response) {
	if isUnencodedProblem(resp) {
		resp.body = api.EncodeProblem(resp.code, resp.detail, resp.fields)
	}
	if isWorthCompressing(r, resp) {
		compress(r, resp)
	}
}

// updateConnection updates the state that a connection keeps for its next request.
func updateConnection(c *call, resp *response, startClock int64, elapsed time.Duration) {
	if c.peer != nil {
		c.peer.RespondedAt = startClock + int64(elapsed)
	}
	if c.conn != nil {
		c.conn.Quick = resp.nodesTouched > 0 && elapsed < quickRequest
	}
	c.lines = nil // an idle connection must not keep a batch's lines in memory
}

// countRequest records a finished request in the metrics.
func countRequest(service *Service, e *endpoint, c *call, resp *response, elapsed time.Duration) {
	seconds := (elapsed - c.yielded).Seconds()
	e.durations.Observe(seconds)
	if c.isScan {
		service.Metrics.Scans.Observe(seconds)
	}
	e.nodesTouched.Observe(float64(resp.nodesTouched))
	e.requests[recordedStatus(resp)].Inc()
}

// newStreamEndpoint validates a request's query and preconditions, then calls a handler that writes its own response.
func newStreamEndpoint(stream http.Handler, parameters []string) httprouter.Handle {
	return func(w http.ResponseWriter, r *http.Request, _ httprouter.Params) {
		_, badParams, badQuery := parseQuery(r.URL.RawQuery, parameters)
		conditions, badHeader := parsePreconditions(r.Header, maxReadTags)

		resp := cmp.Or(badQuery, parameterProblem(badParams), badHeader)
		if resp == nil {
			resp = &response{status: http.StatusOK}
			applyPreconditions(&conditions, resp)
		}
		resp.unreadBody = r.ContentLength != 0

		id := publicRequestID(r, uuid.New())
		if resp.status != http.StatusOK {
			writeResponse(w, r, id, resp)
			return
		}

		w.Header().Set("X-Request-Id", id)
		w.Header().Set("Tandem-Nodes-Touched", "0")
		if resp.unreadBody {
			skipBody(w, r)
		}
		stream.ServeHTTP(w, r)
	}
}
