package api

import "tandem/shard"

// NodeHealth is how one node looks from here.
type NodeHealth struct {
	Up            bool         `json:"up"`
	Reason        string       `json:"reason,omitempty"`
	Mismatch      shard.Misfit `json:"refused,omitempty"` // in what the two sides do not fit, if that is the reason
	FailingChecks string       `json:"lacks,omitempty"`   // what the node says that it lacks
}

// CheckResult is a check and whether it holds, or else why not.
type CheckResult struct {
	Name   string `json:"name"`
	OK     bool   `json:"ok"`
	Reason string `json:"reason,omitempty"`
}

// Readiness is what the health check answers.
type Readiness struct {
	Ready      bool                  `json:"ready"`
	Checks     []CheckResult         `json:"checks,omitempty"`
	Nodes      map[string]NodeHealth `json:"nodes"`
	Leaderless int                   `json:"shards_without_leader"`
}
