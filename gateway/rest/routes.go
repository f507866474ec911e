package rest

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/julienschmidt/httprouter"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"tandem/gateway/admission"
	"tandem/gateway/api"
	"tandem/gateway/front"
	"tandem/gateway/metrics"
	"tandem/gateway/router"
	"tandem/gateway/tracing"
	"tandem/shard"
	"tandem/wire"
	"tandem/wire/proc"
)

// call is a request on its way through a handler.
type call struct {
	http    *http.Request
	query   url.Values       // of parameters that the resource has, each once, but for a list's
	bad     []api.FieldError // parameters of a list that it does not have, or more than once: it names what else is wrong
	id      string           // of the user, from the path
	about   string           // the id of the user that a body names
	lines   []batchLine      // of a batch, when they are answered
	request wire.RequestID   // of the write
	waited  admission.IntakeWait
	pass    admission.Pass // what admission has decided
	began   int64          // from when on its deadline counts, in ns on the boot-time clock
	shares  []router.Phase // of a count or a list: where its time has gone so far
	*workspace
}

// workspace is the memory that the calls of a connection use one after another.
type workspace struct {
	call call
	wave *router.Wave // of the last one that asked for one user; nil before
	json api.UserDecoder
	body [256]byte        // most users fit in as JSON
	peer *admission.Peer  // nil if the connection has none
	conn *front.ConnState // nil unless the front serves the connection
}

// quickCall is what calls take at most while a gateway keeps up.
const quickCall = 10 * time.Millisecond

// newCall returns the call of a request: in its connection's workspace, if the front serves it.
func newCall(w http.ResponseWriter, r *http.Request, id string, request wire.RequestID) *call {
	var space *workspace
	if client, plain := w.(front.Writer); !plain {
		space = &workspace{peer: admission.PeerOfRequest(r)}
	} else if space, _ = client.State.Workspace.(*workspace); space == nil {
		space = &workspace{peer: admission.PeerOfConn(client.Conn), conn: client.State}
		client.State.Workspace = space
	}

	space.call = call{http: r, id: id, request: request, workspace: space}

	return &space.call
}

// handler answers one kind of call.
type handler func(service *Service, c *call) response

// route is a method of a resource.
type route struct {
	method, path, operation string   // the operation names it in the metrics
	handler                 handler  // nil for an answer that is streamed
	parameters              []string // that it knows
}

// The paths that are more than one resource to the router, or are served otherwise than the rest.
const (
	usersPath   = "/api/user"
	userPath    = "/api/user/:id"
	countPath   = "/api/user/count"
	metricsPath = "/metrics"
	eventsPath  = "/status/events"
)

// served is the table of what is served. A GET may be a HEAD, and a path of users may have a slash at its end. The
// count stands before a user.
var served = [...]route{
	{http.MethodPost, usersPath, "create", createUser, nil},
	{http.MethodPut, usersPath, "update", updateUser, nil},
	{http.MethodGet, usersPath, "list", listOrUsers, []string{"offset", "limit", "after", "id"}},
	{http.MethodPost, "/api/user/batch", "batch", serveBatch, nil},
	{http.MethodGet, countPath, "count", countUsers, nil},
	{http.MethodGet, userPath, "get", getUser, nil},
	{http.MethodPatch, userPath, "update", updateUser, nil},
	{http.MethodDelete, userPath, "delete", deleteUser, nil},
	{http.MethodGet, "/livez", "live", live, nil},
	{http.MethodGet, "/readyz", "health", health, []string{"verbose"}},
	{http.MethodGet, "/healthz", "health", health, []string{"verbose"}},
	{http.MethodGet, metricsPath, "metrics", nil, []string{"name[]"}},
	{http.MethodGet, "/status", "status", showStatus, nil},
	{http.MethodGet, eventsPath, "status", nil, nil},
	{http.MethodPut, purgePath, "purge", servePurge, nil},
	{http.MethodGet, "/", "console", showFile(consoleFiles, "console/index.html"), nil},
	{http.MethodGet, "/console.css", "console", showFile(consoleFiles, "console/console.css"), nil},
	{http.MethodGet, "/console.js", "console", showFile(consoleFiles, "console/console.js"), nil},
	{http.MethodGet, "/icon.svg", "console", showFile(consoleFiles, "console/icon.svg"), nil},
	{http.MethodGet, "/openapi.yaml", "docs", showFile(pageFiles, "page/openapi.yaml"), nil},
	{http.MethodGet, "/openapi.json", "docs", describe, nil},
	{http.MethodGet, "/docs", "docs", showFile(pageFiles, "page/index.html"), nil},
	{http.MethodGet, "/docs/:id", "docs", showAsset, nil},
}

// Routes makes the gateway's handler of the table.
func Routes(service *Service) http.Handler {
	mux := httprouter.New()
	mux.RedirectTrailingSlash, mux.RedirectFixedPath = false, false
	unrouted := func(operation string, h handler) http.Handler {
		handle := wrap(service, operation, h)
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handle(w, r, nil) })
	}
	mux.NotFound = unrouted("none", notFound)
	mux.MethodNotAllowed = unrouted("none", notAllowed)
	mux.GlobalOPTIONS = unrouted("options", options)
	mux.PanicHandler = func(w http.ResponseWriter, r *http.Request, cause any) {
		if cause == http.ErrAbortHandler { // the server's own way to break a connection off
			panic(cause)
		}
		service.Metrics.Panics.Inc()
		a, id := problem(http.StatusInternalServerError, "the gateway has a bug; its log says more", nil),
			requestID(r, uuid.New())
		service.Log.Error("a handler panicked", "path", r.URL.Path, "request", id, "trace", traceID(r.Header), "cause", cause,
			"stack", string(debug.Stack()))
		write(w, id, &a)
	}
	counted, uncounted := httprouter.Handle(nil), wrap(service, "count", refuseCountWrite)
	streams := map[string]http.Handler{metricsPath: showMetrics(service), eventsPath: showEvents(service)}
	for _, r := range served {
		if r.handler == nil {
			mux.GET(r.path, wrapStream(streams[r.path], r.parameters))
			mux.HEAD(r.path, wrapStream(streams[r.path], r.parameters))
			continue
		}
		h := r.handler
		if strings.HasPrefix(r.path, usersPath) {
			h = admitted(h)
		}
		handle := wrap(service, r.operation, h, r.parameters...)
		switch {
		case r.path == countPath:
			counted = handle
			continue
		case r.path == userPath && r.method == http.MethodGet:
			handle = countOrUser(counted, handle)
		case r.operation == "console":
			handle = withConsolePolicy(handle)
		case r.path == userPath:
			handle = countOrUser(uncounted, handle)
		}
		paths, methods := []string{r.path}, []string{r.method}
		if strings.HasPrefix(r.path, usersPath) {
			paths = append(paths, r.path+"/")
		}
		if r.method == http.MethodGet {
			methods = append(methods, http.MethodHead)
		}
		for i := range len(paths) * len(methods) {
			mux.Handle(methods[i%len(methods)], paths[i/len(methods)], handle)
		}
	}
	return unlessMisread(mux, unrouted("none", notFound))
}

// unlessMisread gives other the requests whose path the router would misread. An encoded slash is data, and no
// delimiter (RFC 3986, section 2.2), but the router sees it decoded. An empty segment it would take for an id.
func unlessMisread(mux, other http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(strings.ToLower(r.URL.RawPath), "%2f") || strings.HasSuffix(r.URL.Path, "//") {
			other.ServeHTTP(w, r)
			return
		}
		mux.ServeHTTP(w, r)
	})
}

// statuses are those that handlers answer with; their counters are made once.
var statuses = [...]int{200, 201, 204, 304, 400, 404, 405, 408, 409, 412, 413, 415, 422, 500, 503}

// wrap makes a route of a handler: it gives the call its deadline, its ids and its parameters, of which these are
// known, weighs the preconditions of reads, writes the answer and counts it. Who handles no resource is not asked about
// parameters.
func wrap(service *Service, operation string, h handler, parameters ...string) httprouter.Handle {
	readsBody := operation == "create" || operation == "update" || operation == "batch"
	anything, asksAll := operation == "none" || operation == "options", operation == "list" || operation == "count"
	durations := service.Metrics.Durations.WithLabelValues(operation)
	touched, counters := service.Metrics.NodesTouched.WithLabelValues(operation), map[int]prometheus.Counter{}
	for _, status := range statuses {
		counters[status] = service.Metrics.Requests.WithLabelValues(operation, strconv.Itoa(status))
	}
	return func(w http.ResponseWriter, r *http.Request, params httprouter.Params) {
		came, request := time.Now(), uuid.New()
		c := newCall(w, r, params.ByName("id"), request)
		entered := proc.Clock()
		if !readsBody {
			c.began = entered
		}
		p, refused := api.Preconditions{}, (*response)(nil)
		reads := (r.Method == http.MethodGet || r.Method == http.MethodHead) && !anything
		if r.URL.RawQuery != "" && !anything {
			c.query, c.bad, refused = checkQuery(r.URL.RawQuery, parameters)
		}
		if operation != "list" && refused == nil {
			refused = refuseParameters(c.bad)
		}
		if reads && refused == nil && len(r.Header["If-Match"])+len(r.Header["If-None-Match"]) > 0 {
			p, refused = readConditions(r.Header, http.DefaultMaxHeaderBytes)
		}
		a := response{}
		if refused != nil {
			a = *refused
		} else {
			a = h(service, c)
		}
		if len(a.body) > leastGzip && a.vary == "" {
			a = compress(r, a)
		}
		if reads {
			a = conditional(p, a)
		}
		a.hangUp = a.hangUp || r.ContentLength != 0 && (!readsBody || refused != nil)
		if asksAll && a.account == nil { // of one user's it is there, if it was slow
			a.account = accountOfAll(service, c)
		}
		write(w, requestID(r, request), &a)
		if a.account != nil || a.status >= http.StatusInternalServerError {
			logRequest(service, r, requestID(r, request), &a)
		}
		auditWrite(service.Audit, c, a.status)
		if service.Traces != nil {
			tracing.Record(service.Traces, r, tracing.Request{Operation: operation, ID: requestID(r, request), Start: came,
				Status: a.status, NodesTouched: a.touched, Detail: a.detail, Timing: a.account})
		}
		if a.unread != nil {
			defer func() { service.reservations <- *a.unread }()
			if whole := writeBody(w, a.body, service.Config.SlowKB); !whole {
				service.Metrics.SlowClients.Inc()
			}
		}
		took := time.Since(came)
		if c.peer != nil {
			c.peer.RespondedAt = entered + int64(took)
		}
		if c.conn != nil {
			c.conn.Quick = a.touched > 0 && took < quickCall
		}
		c.lines = nil // an idle connection keeps no lines
		durations.Observe(took.Seconds())
		touched.Observe(float64(a.touched))
		counters[a.status].Inc()
	}
}

// showMetrics makes the handler of the metrics, which the library writes.
func showMetrics(service *Service) http.HandlerFunc {
	library := promhttp.HandlerFor(service.Metrics.Registry, promhttp.HandlerOpts{})
	return func(w http.ResponseWriter, r *http.Request) {
		views := router.CurrentViews(service.Router.Views).Views
		for i, n := range router.NodeStates(service.Router) {
			under := shard.UnderReplicated(views, i)
			metrics.SetNode(service.Metrics, service.Router.Members[i].Name, n.Up, n.FailingChecks, under)
		}
		library.ServeHTTP(w, r)
	}
}

// wrapStream is wrap for a handler that writes its answer itself: it is asked unless the request is refused.
func wrapStream(stream http.Handler, parameters []string) httprouter.Handle {
	return func(w http.ResponseWriter, r *http.Request, _ httprouter.Params) {
		_, bad, refused := checkQuery(r.URL.RawQuery, parameters)
		p, malformed := readConditions(r.Header, http.DefaultMaxHeaderBytes)
		a, id := conditional(p, response{status: http.StatusOK}), requestID(r, uuid.New())
		if refused = cmp.Or(refused, refuseParameters(bad), malformed); refused != nil {
			a = *refused
		}
		if a.hangUp = r.ContentLength != 0; a.status != http.StatusOK {
			write(w, id, &a)
			return
		}
		w.Header().Set("X-Request-Id", id)
		w.Header().Set("Tandem-Nodes-Touched", "0")
		if a.hangUp {
			w.Header().Set("Connection", "close")
		}
		stream.ServeHTTP(w, r)
	}
}

// countOrUser tells the count from a user: the router cannot route /api/user/count beside /api/user/:id.
func countOrUser(count, user httprouter.Handle) httprouter.Handle {
	return func(w http.ResponseWriter, r *http.Request, params httprouter.Params) {
		if params.ByName("id") == "count" {
			count(w, r, params)
			return
		}
		user(w, r, params)
	}
}

// requestID is the client's own id of the request, if it has 1 to 128 visible ASCII characters, else the one made here.
func requestID(r *http.Request, made uuid.UUID) string {
	own := ""
	if lines := r.Header["X-Request-Id"]; lines != nil {
		own = lines[0]
	}
	for i := range len(own) {
		if own[i] <= ' ' || own[i] > '~' || len(own) > 128 {
			own = ""
			break
		}
	}
	if own != "" {
		return own
	}
	return made.String()
}

func notFound(_ *Service, c *call) response {
	return problem(http.StatusNotFound, fmt.Sprintf("nothing is served at %s; users are at /api/user/",
		c.http.URL.Path), nil)
}

// notAllowed answers a method that the resource does not have; the router has set Allow, but for the count takes it for
// a user.
func notAllowed(_ *Service, c *call) response {
	a := problem(http.StatusMethodNotAllowed, fmt.Sprintf("%s is not allowed at %s; the Allow header names what is",
		c.http.Method, c.http.URL.Path), nil)
	if strings.TrimSuffix(c.http.URL.Path, "/") == countPath {
		a.allow = countMethods
	}
	return a
}

// options answers OPTIONS; Allow is set as it is for notAllowed.
func options(_ *Service, c *call) response {
	a := response{status: http.StatusNoContent}
	path := strings.TrimSuffix(c.http.URL.Path, "/")
	if path == countPath {
		a.allow = countMethods
	} else if strings.HasPrefix(path, "/api/user/") {
		a.acceptPatch = mergePatch
	}
	return a
}
