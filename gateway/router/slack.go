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

func slackOf(link *Link) time.Duration { return *link.slack.Load() }

// noteDelay records how late a link's node or this process was, without having failed, and publishes the link's slack.
func noteDelay(link *Link, delay time.Duration) {
	now := host.Clock()
	link.delays = admit.AddDelay(link.delays, int64(delay), now)

	if slack := time.Duration(admit.SlackAt(link.delays, now)); slack != slackOf(link) {
		link.slack.Store(new(slack))
	}
}
