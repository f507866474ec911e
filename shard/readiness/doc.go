// Package readiness decides whether a node or a gateway is ready to serve, and words the reason if it is not. The
// caller gathers the facts in a NodeStatus or a GatewayStatus. Like package shard, it is pure.
package readiness
