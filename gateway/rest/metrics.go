package rest

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"tandem/gateway/metrics"
	"tandem/gateway/router"
	"tandem/shard"
)

// metricsHandler returns the handler of GET /metrics. It refreshes the per-node gauges on each scrape.
func metricsHandler(service *Service) http.HandlerFunc {
	exporter := promhttp.HandlerFor(service.Metrics.Registry, promhttp.HandlerOpts{})

	return func(w http.ResponseWriter, r *http.Request) {
		views := router.CurrentViews(service.Router.Views).Views
		for i, node := range router.NodeStates(service.Router) {
			name := service.Router.Members[i].Name
			metrics.SetNode(service.Metrics, name, node.Up, node.FailingChecks, shard.UnderReplicated(views, i))
		}

		exporter.ServeHTTP(w, r)
	}
}
