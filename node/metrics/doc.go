// Package metrics serves a node's Prometheus metrics. The loops only keep counts, and are queried on each scrape.
package metrics
