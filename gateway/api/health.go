package api

import "tandem/shard"

// NodeHealth is a node's health as one gateway sees it.
type NodeHealth struct {
	Up            bool         `json:"up"`
	Reason        string       `json:"reason,omitempty"`
	Mismatch      shard.Misfit `json:"refused,omitempty"` // the setting on which the handshake failed, if any
	FailingChecks string       `json:"lacks,omitempty"`   // the failing health checks that the node reports
}

// CheckResult is the result of one health check. Reason explains a failure.
type CheckResult struct {
	Name   string `json:"name"`
	OK     bool   `json:"ok"`
	Reason string `json:"reason,omitempty"`
}

// Readiness is the response to GET /readyz and /healthz.
type Readiness struct {
	Ready      bool                  `json:"ready"`
	Checks     []CheckResult         `json:"checks,omitempty"`
	Nodes      map[string]NodeHealth `json:"nodes"`
	Leaderless int                   `json:"shards_without_leader"`
}
