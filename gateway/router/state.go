package router

import (
	"time"

	"tandem/gateway/api"
)

// NodeStates asks the connections to each node how they are: one that is up, else why none is.
func NodeStates(router *Router) []api.NodeHealth {
	nodes := make([]api.NodeHealth, len(router.Members))
	for i, links := range router.Links {
		for _, link := range links {
			reply := make(chan api.NodeHealth, 1)
			state := api.NodeHealth{Reason: "its connection is busy"}
			select {
			case link.State <- reply:
				state = <-reply
			case <-time.After(router.Config.Try):
			}
			if !nodes[i].Up {
				nodes[i] = state
			}
		}
	}
	return nodes
}
