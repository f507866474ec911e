package router

import (
	"slices"
	"time"

	"tandem/internal/host"
	"tandem/shard/admit"
)

// slackFactor is how many times the slack is added to a wait of a second or more: for a read of a feed, for a silent
// node to respond, or for a node with a failed disk to be replaced. Shorter timeouts get the slack once.
const slackFactor = 3

const (
	keptRoundTrips = 8 // how many of a link's latest round trips determine its transit time

	// A write takes a round trip to the leader, and one from there to the backup. The rest allows for their variation.
	transitRoundTrips = 4

	maxTransit = time.Second // limits how long after its client has left a write may still start at a node
)

// transitTime returns how long a request may spend in the network, given a link's latest round trips. No attempt or
// ping times out sooner. Only the shortest counts: a pause or a queue at the node delays the others, and there short
// attempts are wanted, to fail over or to set a pace.
func transitTime(roundTrips []time.Duration) time.Duration {
	return min(transitRoundTrips*slices.Min(roundTrips), maxTransit)
}

// transitTo returns the longest transit time of a node's links.
func transitTo(node *Node) (transit time.Duration) {
	for _, link := range node.Links {
		transit = max(transit, time.Duration(link.transit.Load()))
	}

	return transit
}

// Slack returns how much to lengthen timeouts, because some of the nodes or this process are slow; see admit.Slack.
func Slack(nodes []Node) (slack time.Duration) {
	for _, node := range nodes {
		for _, link := range node.Links {
			slack = max(slack, slackOf(link))
		}
	}

	return slack
}

func slackOf(link *Link) time.Duration { return time.Duration(link.slack.Load()) }

// noteDelay records how late a link's node or this process was, without having failed, and publishes the link's slack.
func noteDelay(link *Link, delay time.Duration) {
	now := host.Clock()
	link.delays = admit.AddDelay(link.delays, int64(delay), now)

	if slack := time.Duration(admit.SlackAt(link.delays, now)); slack != slackOf(link) {
		link.slack.Store(int64(slack))
	}
}
