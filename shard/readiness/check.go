package readiness

import "slices"

// Check is one readiness check of a process. Reason says why it fails, and is "" if it passes.
type Check struct {
	Name   string `json:"name"`
	Reason string `json:"reason,omitempty"`
}

// Ready reports whether all required checks pass. The checks "peers", "copies" and "nodes" are only warnings: a
// rejected peer, an unrepairable replica or another node's failing check does not stop this process from serving other
// shards.
func Ready(checks []Check) bool {
	for _, c := range checks {
		warning := c.Name == "peers" || c.Name == "copies" || c.Name == "nodes"
		if c.Reason != "" && !warning {
			return false
		}
	}

	return true
}

// AwaitsOperator reports whether a node needs an operator's decision, because it has corrupt replicas that cannot be
// rebuilt or backups that cannot take over.
func AwaitsOperator(checks []Check) bool {
	return slices.ContainsFunc(checks, func(c Check) bool { return c.Name == "copies" && c.Reason != "" })
}
