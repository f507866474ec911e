package textapi

import (
	"fmt"

	"tandem/internal/shell"
)

// AsideCopy is a copy of a shard that a node has set aside instead of deleting it.
type AsideCopy struct {
	Path        string `json:"path"`
	Shard       int    `json:"shard"`
	Bytes       int64  `json:"bytes"`
	SecondsLeft int64  `json:"secondsLeft"`          // 0 with LostWrites, because such a copy never expires
	Leftover    bool   `json:"leftover,omitempty"`   // nothing suggests that it has a write that the cluster lacks
	LostWrites  bool   `json:"lostWrites,omitempty"` // it has some

	// Needed means that it would outlast SecondsLeft: it has lost writes, or no current answer shows that its shard is
	// served from two replicas in sync.
	Needed bool `json:"needed,omitempty"`
}

// WhyKept says why a node does not erase its dropped copy of shard s, and how an operator does.
func WhyKept(path string, s int, lostWrites bool) string {
	reason := fmt.Sprintf("stays until shard %d is known to be served from two replicas in sync", s)
	if lostWrites {
		reason = fmt.Sprintf("has writes that shard %d has lost", s)
	}

	return fmt.Sprintf("a dropped copy %s: `tandem-node export %s FILE` saves its users for an import, and "+
		"`tandem-node forget %[2]s` deletes it", reason, shell.Quote(path))
}
