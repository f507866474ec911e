package main

import (
	"io"
	"net/http"
	"os"

	"github.com/alecthomas/kong"

	"tandem/gateway/rest"
	"tandem/wire/proc"
)

// reloadable names the settings that a gateway takes while it runs, by their flags. The list never changes.
var reloadable = []string{"deadline", "try", "slow-request", "slow-kb", "cors-origins", "log-format", "log-level"}

// current returns a handler that gives each request to the one that is in a cell when it comes.
func current(cell chan http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := <-cell
		cell <- h
		h.ServeHTTP(w, r)
	})
}

// reloading is what a loop needs that takes settings while a gateway serves: two cells, of which each request is
// served by what is in them, and the handler that the second one wraps.
type reloading struct {
	service *rest.Service
	output  proc.Output
	told    *kong.Application // the settings that count
	routes  chan http.Handler
	origins chan http.Handler
	inner   http.Handler
}

// runReload is the loop that reads the settings anew at each SIGHUP, from the same flags, environment and file. What is
// wrong is refused, and changes nothing. Requests that are under way keep the settings that they began with.
func runReload(r reloading, asked <-chan os.Signal) {
	for range asked {
		next := config{}
		parser, err := kong.New(&next, flags(io.Discard, io.Discard, func(int) {})...)
		if err == nil {
			_, err = parser.Parse(os.Args[1:])
		}
		if err == nil {
			_, _, err = check(next)
		}
		if err != nil {
			r.service.Log.Error("the settings cannot be used; those before still count", "error", err)
			continue
		}
		taken, waiting := proc.Renew(r.told, parser.Model, reloadable)
		r.told = parser.Model
		proc.SetLog(r.output, next.LogSettings)
		<-r.routes
		r.routes <- rest.Routes(reconfigured(*r.service, next))
		<-r.origins
		r.origins <- rest.AllowOrigins(next.CorsOrigins, r.inner)
		r.service.Log.Info("the settings were read anew", "taken", taken, "after a restart", waiting)
	}
}

// reconfigured returns a copy of a service with other settings. It shares all connections and limits with the original.
func reconfigured(service rest.Service, c config) *rest.Service {
	nodes := *service.Router
	nodes.Config = routerConfigOf(c, service.Traces != nil)

	service.Router = &nodes
	service.Config = restConfigOf(c)

	return &service
}
