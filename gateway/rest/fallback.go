package rest

import (
	"fmt"
	"net/http"
	"runtime/debug"
	"strings"

	"github.com/google/uuid"

	"tandem/wire/api"
)

// This file responds to the requests that no route serves.

// countMethods is the Allow header of countPath. httprouter would report the methods of userPath instead.
const countMethods = "GET, HEAD, OPTIONS"

// panicHandler returns the function that logs a handler's panic and responds 500.
func panicHandler(service *Service) func(http.ResponseWriter, *http.Request, any) {
	return func(w http.ResponseWriter, r *http.Request, cause any) {
		if cause == http.ErrAbortHandler { // net/http's way to abort a connection, not a bug
			panic(cause)
		}

		id := publicRequestID(r, uuid.New())
		service.Metrics.Panics.Inc()
		service.Log.Error("handler panicked", "path", r.URL.Path, "request", id, "trace", traceID(r.Header),
			"cause", cause, "stack", string(debug.Stack()))

		writeResponse(w, r, id, newProblem(api.CodeInternal, "internal error; see the gateway's log"))
	}
}

// notFound responds 404 to an unknown path.
func notFound(_ *Service, c *call) response {
	return problem(api.CodePathNotFound, fmt.Sprintf("no resource at %s; users are at /api/user/", c.req.URL.Path))
}

// methodNotAllowed responds 405. httprouter has already set the Allow header.
func methodNotAllowed(_ *Service, c *call) response {
	detail := fmt.Sprintf("method %s not allowed for %s; see the Allow header", c.req.Method, c.req.URL.Path)
	resp := problem(api.CodeMethodNotAllowed, detail)
	if strings.TrimSuffix(c.req.URL.Path, "/") == countPath {
		resp.allow = countMethods
	}
	return resp
}

// rejectCountWrite handles PUT, PATCH and DELETE of countPath.
func rejectCountWrite(*Service, *call) response {
	resp := problem(api.CodeMethodNotAllowed, "the count is read-only; see the Allow header")
	resp.allow = countMethods
	return resp
}

// serveOptions handles OPTIONS for every path. httprouter has already set the Allow header.
func serveOptions(_ *Service, c *call) response {
	resp := response{status: http.StatusNoContent}

	path := strings.TrimSuffix(c.req.URL.Path, "/")
	if path == countPath {
		resp.allow = countMethods
	} else if strings.HasPrefix(path, usersPath+"/") {
		resp.acceptPatch = patchTypes
	}

	return resp
}
