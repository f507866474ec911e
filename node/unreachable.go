package main

import (
	"strconv"

	"tandem/shard"
)

// setConnected records whether the data connection of a link is up.
func setConnected(link *linkHandle, up bool) {
	if up {
		select {
		case link.Connected <- struct{}{}:
		default:
		}
		return
	}

	select {
	case <-link.Connected:
	default:
	}
}

// withUnreachableShards adds a 0 to a metric for each shard whose two nodes are both unreachable from here. Nodes that
// are down export nothing, and an alert that compares with 0 does not match an absent series.
func withUnreachableShards(read func(s *scrape) []sample) func(s *scrape) []sample {
	return func(s *scrape) []sample {
		all := read(s)
		if !s.wiring.Started {
			return all
		}

		unreachable := func(node int) bool {
			return node != s.wiring.Self && len(s.wiring.Links[node].Connected) == 0
		}
		for number := range s.wiring.Layout.Shards {
			if first, second := shard.Pair(s.wiring.Layout, number); unreachable(first) && unreachable(second) {
				all = append(all, sample{0, []string{strconv.Itoa(number)}})
			}
		}

		return all
	}
}
