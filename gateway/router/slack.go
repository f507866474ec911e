package router

import (
	"time"

	"tandem/shard/admit"
	"tandem/wire/host"
)

// SlackFactor is how many times its slack a node gets for an exchange that cannot be retried soon, or before it counts
// as unreachable.
const SlackFactor = 3

// NodeSlack returns how much longer a node's timeouts are, because it or this process has been slow; see admit.Slack.
func NodeSlack(node *Node) (slack time.Duration) {
	for _, link := range node.Links {
		slack = max(slack, slackOf(link))
	}

	return slack
}

func slackOf(link *Link) time.Duration {
	return time.Duration(admit.SlackAt(link.slack.Load(), host.Clock()))
}

// noteDelay records that a link's node or this process was late, but has not failed. Only runLink's goroutine may call
// it.
func noteDelay(link *Link, delay time.Duration) {
	if delay > admit.IdleDelay {
		link.slack.Store(new(admit.AddDelay(link.slack.Load(), int64(delay), host.Clock())))
	}
}
