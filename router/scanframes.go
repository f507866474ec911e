package router

import (
	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
)

const (
	framesPerNode      = 2   // how many frames a node gets at once in a scan
	indexFramesPerNode = 6   // the same in a search by indexes, whose frames take less time
	minFrameUsers      = 256 // the least limit of a frame whose users may not all reach the page

	// maxFrameShards bounds the disk reads before a node can respond: an order needs one in each shard.
	maxFrameShards = 16
)

// planScan returns the next frames of a search, or none if it is complete. nodes has the node for each shard. Unless
// parallel is set, there is at most one frame.
//
// A frame by indexes has as many of a node's shards as it can, because each has little work. A scan keeps a frame busy
// with one shard.
func planScan(j *Job, set *ViewSet, nodes []int, parallel bool, survey uint64) (frames []NodeFrame) {
	progress := &j.scan

	// Once an ordered search has more matches than the page holds, only users before the last of them matter.
	selection := j.plan.rest
	if page := int(j.query.Limit); selection.Order != "" && len(progress.best) > page {
		selection.Below = progress.best[page].rank
		finishShardsPast(progress, string(selection.Below))
	}

	perNode := framesPerNode
	if selection.Index != "" {
		perNode = indexFramesPerNode
	}

	// The users without a value to order by come last, and cost much more to find. So they wait for all others.
	rankedRemain := hasRankedUsersLeft(progress)

	var sent [shard.MaxNodes]int           // how many frames each node has
	var open [shard.MaxNodes]*wire.Message // a node's latest frame, if that can take further shards
	for s, node := range nodes {
		rest := &progress.shards[s]
		if waits := rankedRemain && rest.above >= search.FirstUnranked; rest.done || waits {
			continue
		}
		room := roomFor(j, s)
		if room <= 0 { // earlier matches already fill the page
			break
		}

		// Add the shard to a frame of its node, or else give it a new one if the node may have another.
		if m := open[node]; m != nil && canJoin(m, rest) {
			m.Set = append(m.Set, uint64(s))
			continue
		}
		if sent[node] == perNode || (len(frames) > 0 && !parallel) {
			continue
		}

		own := selection
		own.Above = []byte(rest.above)
		m := &wire.Message{Kind: wire.Search, Shard: uint64(s), After: []byte(rest.after), Selection: &own}
		m.Limit = uint64(room)
		m.Survey = survey
		if own.Index != "" {
			pageBegins, _ := firstUnfinished(progress) // s, or an earlier shard
			m.Set = []uint64{uint64(s)}
			m.Shard = uint64(pageBegins)
			m.Wasted = progress.wasted
		} else if own.Order != "" || own.Count {
			// Users are stored in hash order, so each frame about halves those within the bound.
			m.Limit = max(j.query.Limit, minFrameUsers)
		}

		// After a rejection, a frame for each shard shows which of them the node cannot serve.
		open[node] = nil
		if m.Set != nil && j.excluded.split[node] == unsplit {
			open[node] = m
		}
		sent[node]++
		frames = append(frames, NodeFrame{node: node, message: m})
	}

	return frames
}

// roomFor returns how many further matches of shard s a job's page can use.
func roomFor(j *Job, s int) int {
	switch q := &j.plan.rest; {
	case q.Count:
		return 1
	case q.Order == "":
		return int(j.query.Limit) - matchesThrough(j.scan.best, s)
	}

	// With an order, only the matches that precede the shard's remainder are certain, and scan.best holds one more.
	return int(j.query.Limit) + 1 - matchesUpTo(j.scan.best, j.scan.shards[s].above)
}

// canJoin reports whether a frame can search the rest of a further shard. Its After applies only to its first.
func canJoin(m *wire.Message, rest *remainder) bool {
	return len(m.Set) < maxFrameShards && rest.after == "" && rest.above == string(m.Selection.Above)
}
