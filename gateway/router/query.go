package router

import (
	"errors"
	"fmt"
	"time"

	"tandem/shard"
	"tandem/wire"
)

// NodeFrame is one node's part of a count or a list.
type NodeFrame struct {
	node    int
	message *wire.Message
	// roles is the leader and backup that all the frame's shards have in common. It is set only for a node that gets a
	// separate frame for each such pair (see Exclusions.split).
	roles [2]int
	small bool // the frame belongs to a lookup by email, and its response is small
}

// queryNodes sends all frames concurrently and returns their responses in order. On an error, failed is the index of
// the frame that caused it; otherwise it is -1.
//
// remaining is the time until the deadline. queryNodes gives up if no response or partial response arrives for a third
// of that time, so that the caller can try other nodes twice.
func queryNodes(router *Router, frames []NodeFrame, remaining time.Duration) (
	responses []*wire.Message, failed int, err error) {
	nodes := router.Views.Load().Nodes
	replies := make([]chan reply, len(frames))
	progress := make(chan struct{}, 1)
	for i, f := range frames {
		replies[i] = make(chan reply, 1)
		links := nodes[f.node].Links
		if links == nil {
			replies[i] <- reply{err: notMemberError(nodes[f.node].Name)}
			continue
		}

		// Counts and pages use the last link, so that they do not delay gets and writes, whose first attempts use the
		// first link. A small lookup uses the first link too, so that it does not wait behind pages.
		link := links[len(links)-1]
		if f.small {
			link = links[0]
		}

		select {
		case link.requests <- request{message: f.message, reply: replies[i], progress: progress}:
		default:
			replies[i] <- reply{err: queueFullError(nodes[f.node].Name)}
		}
	}

	idleTimeout := min(remaining, max(remaining/3, router.Config.Try))
	idle := time.NewTimer(idleTimeout)
	defer idle.Stop()
	deadline := time.NewTimer(remaining)
	defer deadline.Stop()

	for i, f := range frames {
		node := nodes[f.node].Name

		var got reply
		for !isReply(got) {
			select {
			case got = <-replies[i]:
			case <-progress:
				idle.Reset(idleTimeout)
			case <-idle.C:
				got.err = timeoutError(node)
			case <-deadline.C:
				got.err = timeoutError(node)
			}
		}
		if got.err != nil {
			return nil, i, got.err
		}

		if got.message.Kind == wire.Error {
			err = fmt.Errorf("%s: %s", node, got.message.Text)
			return nil, i, classified{err, rejectionClasses[got.message.Code]}
		}
		responses = append(responses, got.message)
	}
	return responses, -1, nil
}

// Exclusions records the failures of one count or list, so that its next attempt avoids them. Copies share their state.
type Exclusions struct {
	// The slices are indexed by node.
	unresponsive []bool
	unreachable  []bool // the node has been disconnected for so long that waiting for it is pointless
	split        []bool // the node rejected a count of several shards, so now gets one frame per (leader, backup) pair

	// The maps are keyed by {node, shard}.
	rejected map[[2]int]bool
	stuck    map[[2]int]bool // the node has been rejecting the shard for so long that waiting for it is pointless
}

// NewExclusions returns an empty set of exclusions.
func NewExclusions() Exclusions {
	return Exclusions{
		unresponsive: make([]bool, shard.MaxNodes),
		unreachable:  make([]bool, shard.MaxNodes),
		split:        make([]bool, shard.MaxNodes),
		rejected:     map[[2]int]bool{},
		stuck:        map[[2]int]bool{},
	}
}

// Exclude records that a frame failed with err. A node that did not respond is excluded for all shards. A node that
// rejected the frame is excluded only for the frame's shards.
//
// The first time that a node rejects a frame of several shards, the node is not excluded. Instead, later counts query
// it for smaller groups of shards, some of which it may still serve: for example, the shards that it leads but not
// those that it backs up.
func Exclude(excluded Exclusions, f NodeFrame, err error) {
	persistent := errors.Is(err, errPersistent)
	shards := f.message.Set
	if f.message.Kind == wire.List || f.message.Kind == wire.ListBy {
		shards = []uint64{f.message.Shard}
	}

	switch {
	case errors.Is(err, errLink):
		excluded.unresponsive[f.node] = true
		excluded.unreachable[f.node] = persistent
	case len(shards) > 1 && !excluded.split[f.node]:
		excluded.split[f.node] = true
	default:
		for _, s := range shards {
			replica := [2]int{f.node, int(s)}
			excluded.rejected[replica] = true
			excluded.stuck[replica] = persistent
		}
	}
}
