package router

import (
	"time"

	"tandem/shard/admit"
	"tandem/wire/host"
)

// slackFactor is how many times its slack a node gets for a read of a feed, or before it counts as unreachable.
const slackFactor = 3

// Slack returns how much to lengthen timeouts, because some of the nodes or this process are slow; see admit.Slack.
func Slack(nodes []Node) (slack time.Duration) {
	for _, node := range nodes {
		for _, link := range node.Links {
			slack = max(slack, slackOf(link))
		}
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
