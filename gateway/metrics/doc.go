// Package metrics defines the Prometheus metrics that the packages of the gateway share, and their registry.
package metrics
