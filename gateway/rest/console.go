package rest

import (
	"embed"
	"net/http"

	"github.com/julienschmidt/httprouter"
)

// consoleFiles holds the console's page and all of its assets.
//
//go:embed console
var consoleFiles embed.FS

// consolePolicy forbids loading anything from another origin, and showing the console in a frame.
const consolePolicy = "default-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'"

// isConsolePath reports whether a path is a file of the console, or the status that the console displays.
func isConsolePath(path string) bool {
	for _, r := range routes {
		if r.path == path {
			return r.operation == "console" || r.operation == "status"
		}
	}
	return false
}

// withConsolePolicy adds security headers to a file of the console. It also drops the query instead of rejecting it,
// because links and proxies add parameters to page URLs.
func withConsolePolicy(next httprouter.Handle) httprouter.Handle {
	return func(w http.ResponseWriter, r *http.Request, params httprouter.Params) {
		w.Header().Set("Content-Security-Policy", consolePolicy)
		w.Header().Set("X-Content-Type-Options", "nosniff")

		r = r.Clone(r.Context())
		r.URL.RawQuery = ""
		next(w, r, params)
	}
}
