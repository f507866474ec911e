package rest

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"tandem/gateway/metrics"
	"tandem/router"
	"tandem/shard"
)

// metricsHandler returns the handler of GET /metrics. It refreshes the per-node gauges on each scrape.
func metricsHandler(service *Service) http.HandlerFunc {
	exporter := promhttp.HandlerFor(service.Metrics.Registry, promhttp.HandlerOpts{})

	return func(w http.ResponseWriter, r *http.Request) {
		set := service.Router.Views.Load()
		for i, node := range router.NodeStates(service.Router, set) {
			name := set.Nodes[i].Name
			switch {
			case set.Nodes[i].Links == nil: // not a member
				continue
			case router.IsStandby(set, i): // it is normal for such a node not to be ready
				node.FailingChecks = ""
			default:
				// Export the gauge as 0 even for a joining node that has never connected.
				service.Metrics.LinksUp.WithLabelValues(name)
			}
			metrics.SetNode(service.Metrics, name, node.Up, node.FailingChecks, shard.UnderReplicated(set.Views, i))
		}

		// If a node left during the loop above, the loop may have recreated its metrics. Remove them again.
		current := service.Router.Views.Load().Topology.Slots
		for _, name := range shard.NamesOf(set.Topology.Slots) {
			if shard.SlotOf(current, name) == shard.NoNode {
				metrics.ForgetNode(service.Metrics, name)
			}
		}

		exporter.ServeHTTP(w, r)
	}
}
