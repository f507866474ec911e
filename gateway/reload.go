package main

import (
	"io"
	"net/http"
	"os"
	"sync/atomic"

	"github.com/alecthomas/kong"

	"tandem/gateway/admission"
	"tandem/gateway/auth"
	"tandem/gateway/rest"
	"tandem/internal/proc"
	"tandem/wire/api"
)

// reloadable lists the flags that take effect on SIGHUP. All others need a restart.
var reloadable = []string{"deadline", "attempt-timeout", "slow-request", "slow-kb", "cors-origins", "allowed-hosts",
	"log-format", "log-level"}

// handlers is the chain of HTTP handlers withCORS → api → routes. A reload replaces withCORS and routes, but keeps api,
// which has the state of the rate limits and tokens. The fast path (package front) calls api directly. It needs no
// CORS, because it hands every request with an Origin header to net/http.
type handlers struct {
	withCORS *atomic.Pointer[http.Handler]
	api      http.Handler
	routes   *atomic.Pointer[http.Handler]

	isOpen bool // the gateway takes no tokens
}

// newHandlers builds the chain from its end. lookup is nil if the gateway takes no tokens.
func newHandlers(c config, service *rest.Service, lookup auth.Lookup) handlers {
	h := handlers{withCORS: new(atomic.Pointer[http.Handler]), routes: new(atomic.Pointer[http.Handler])}
	h.isOpen = lookup == nil
	storeRoutes(h, c, service, rest.Routes(service))
	limited := rest.LimitRequests(service, rest.Authorize(service, lookup, delegate(h.routes)))
	h.api = rest.TrustProxies(service.Config.TrustedProxies, limited)
	h.withCORS.Store(new(rest.AllowOrigins(c.CorsOrigins, h.api)))

	return h
}

// storeRoutes makes routes the end of the chain. Both the fast path and net/http pass through it.
func storeRoutes(h handlers, c config, service *rest.Service, routes http.Handler) {
	if h.isOpen {
		hosts, _ := api.AllowedHosts(c.AllowedHosts, ownHosts(c)...) // check has already validated them
		routes = rest.RefuseWebPages(service, hosts, c.CorsOrigins, routes)
	}
	h.routes.Store(&routes)
}

// delegate passes each request to the handler that is current when it arrives.
func delegate(current *atomic.Pointer[http.Handler]) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		(*current.Load()).ServeHTTP(w, r)
	})
}

// runReload reloads the settings on each SIGHUP, from the same flags, environment and file. Invalid settings change
// nothing. Requests in flight keep the settings that they started with.
func runReload(service *rest.Service, h handlers, current *kong.Application, output proc.Output,
	reloads <-chan os.Signal) {
	for range reloads {
		var next config
		parser, err := kong.New(&next, parserOptions(io.Discard, io.Discard, func(int) {})...)
		if err == nil {
			_, err = parser.Parse(os.Args[1:])
		}
		if err == nil {
			_, _, err = check(next)
		}
		if err != nil {
			service.Log.Error("reload failed; keeping the current settings", "error", err)
			continue
		}

		applied, needRestart := proc.Renew(current, parser.Model, reloadable)
		current = parser.Model

		proc.SetLog(output, next.LogSettings)
		admission.SetDeadline(service.Gate, budgetOf(next))
		renewed := reconfigured(*service, next)
		storeRoutes(h, next, renewed, rest.Routes(renewed))
		h.withCORS.Store(new(rest.AllowOrigins(next.CorsOrigins, h.api)))
		service.Log.Info("settings reloaded", "taken", applied, "after a restart", needRestart)
	}
}

// reconfigured returns a copy of a service with new settings. It shares the original's connections and limits.
func reconfigured(service rest.Service, c config) *rest.Service {
	nodes := *service.Router
	nodes.Config = routerConfigOf(c, service.Traces != nil)

	service.Router = &nodes
	service.Config = restConfigOf(c)

	return &service
}
