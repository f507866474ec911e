package router

import (
	"tandem/internal/host"
	"tandem/shard/lag"
)

// conduct is what a link knows about how promptly its node responds.
type conduct struct {
	lapses lag.Record
}

// Stragglers returns a bit for each node whose path from this gateway alone keeps being late (rule R112).
func Stragglers(set *ViewSet) (mask uint64) {
	now := host.Clock()
	for i := range set.Nodes {
		if straggles(&set.Nodes[i], now) {
			mask |= 1 << i
		}
	}

	return mask
}

// straggles reports whether all links to a node are on probation. A queue of requests delays only some of them.
func straggles(node *Node, now int64) bool {
	for _, link := range node.Links {
		if !lag.OnProbation(link.conduct.Load().lapses, now) {
			return false
		}
	}

	return node.Links != nil
}
