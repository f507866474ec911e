package router

import (
	"fmt"
	"time"

	"tandem/internal/host"
	"tandem/wire"
)

// NodeFrame is one node's part of a count, a list, a search or a read of the change feed.
type NodeFrame struct {
	node     int
	message  *wire.Message
	small    bool // the frame belongs to a lookup by email, and its response is small
	isSurvey bool // the frame is a count of no shards

	// roles is the leader and backup that all the frame's shards have in common. It is set only for a node that gets a
	// separate frame for each such pair (see Exclusions.split).
	roles [2]int
}

// exchange is a set of frames whose responses are awaited.
type exchange struct {
	nodes    []Node // by node number, as of when the frames were sent
	frames   []NodeFrame
	replies  chan reply    // to.operation is the index of the frame
	progress chan struct{} // signals a partial response
}

// sendFrames queues each frame at one of its node's links. If it cannot, it replies to the frame with the error.
//
// Counts and pages use the last link, so that they do not delay gets and writes, whose first attempts use the first
// link. A small lookup uses the first link too, so that it does not wait behind pages.
func sendFrames(router *Router, frames []NodeFrame) exchange {
	sent := exchange{
		nodes:    router.Views.Load().Nodes,
		frames:   frames,
		replies:  make(chan reply, len(frames)),
		progress: make(chan struct{}, 1),
	}

	for i, f := range frames {
		node := &sent.nodes[f.node]
		r := request{message: f.message, reply: sent.replies, progress: sent.progress, to: replyTo{operation: i}}
		if node.Links == nil {
			r.reply <- reply{to: r.to, err: notMemberError(node.Name)}
			continue
		}

		link := node.Links[len(node.Links)-1]
		if f.small {
			link = node.Links[0]
		}

		select {
		case link.requests <- r:
		default:
			r.reply <- reply{to: r.to, err: queueFullError(node.Name)}
		}
	}
	return sent
}

// awaitAll returns the responses to all frames in order. On an error, failed is the index of the frame that caused it,
// and responses has those before it.
//
// It gives up if no response or partial response arrives for a third of the time until the deadline, so that the caller
// can try other nodes twice, unless the network is too slow for that.
func awaitAll(router *Router, sent exchange, deadline int64, cancel <-chan struct{}) (
	responses []*wire.Message, failed int, err error) {
	remaining := time.Duration(deadline - host.Clock())
	idleTimeout := max(remaining/3, router.Config.Try)
	for _, f := range sent.frames {
		idleTimeout = max(idleTimeout, transitTo(&sent.nodes[f.node]))
	}

	idle := time.NewTimer(idleTimeout)
	defer idle.Stop()
	expired := time.NewTimer(remaining)
	defer expired.Stop()

	// Wait for each frame in turn, and keep the replies that arrive for later ones meanwhile.
	results := make([]reply, len(sent.frames))
	for i, f := range sent.frames {
		node := sent.nodes[f.node].Name

		got := &results[i]
		for !isReply(*got) {
			select {
			case next := <-sent.replies:
				results[next.to.operation] = next
			case <-sent.progress:
				idle.Reset(idleTimeout)
			case <-idle.C:
				got.err = timeoutError(node)
			case <-expired.C:
				got.err = timeoutError(node)
			case <-cancel:
				got.err = timeoutError(node)
			}
		}
		if got.err != nil {
			return responses, i, got.err
		}

		if got.message.Kind == wire.Error {
			err = fmt.Errorf("%s: %s", node, got.message.Text)
			return responses, i, classified{err, rejectionClasses[got.message.Code]}
		}
		responses = append(responses, got.message)
	}
	return responses, 0, nil
}

// awaitEach returns each frame's response or error. Unlike awaitAll, it keeps waiting for the others when one fails.
// The timeout grows with the slack of the nodes that were asked.
func awaitEach(sent exchange, timeout time.Duration) []reply {
	var slack time.Duration
	for _, f := range sent.frames {
		slack = max(slack, Slack(sent.nodes[f.node:f.node+1]))
	}

	expired := time.NewTimer(timeout + slackFactor*slack)
	defer expired.Stop()

	results := make([]reply, len(sent.frames))
waiting:
	for range results {
		select {
		case got := <-sent.replies:
			results[got.to.operation] = got
		case <-expired.C:
			break waiting
		}
	}

	for i, got := range results {
		name := sent.nodes[sent.frames[i].node].Name
		if !isReply(got) {
			results[i].err = timeoutError(name)
		} else if got.err == nil && got.message.Kind == wire.Error {
			results[i].err = fmt.Errorf("%s: %s", name, got.message.Text)
		}
	}

	return results
}

// shardsOf returns the shards that a frame of a count, a list or a search is for.
func shardsOf(m *wire.Message) []uint64 {
	if m.Set == nil {
		return []uint64{m.Shard}
	}

	return m.Set
}
