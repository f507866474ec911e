package router

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"tandem/shard"
	"tandem/wire"
	"tandem/wire/proc"
)

// NodeFrame is a frame for a node.
type NodeFrame struct {
	node    int
	message *wire.Message
	kin     [2]int // of a count that a node has refused as a whole: the leader and the backup of the shards in it
}

// askAll sends reads to their nodes at once and waits for all answers, no longer than within when nothing comes, and no
// longer than most in all. failed is the frame whose answer is missing, with err; -1 if none is.
func askAll(router *Router, frames []NodeFrame, within, most time.Duration) (
	answers []*wire.Message, failed int, err error) {
	requests, progress := make([]request, len(frames)), make(chan struct{}, 1)
	for i, f := range frames {
		requests[i] = request{message: f.message, reply: make(chan reply, 1), progress: progress}
		links := router.Links[f.node]
		select {
		case links[len(links)-1].In <- requests[i]:
		default:
			requests[i].reply <- reply{err: queueFull(router.Members[f.node].Name)}
		}
	}
	late, over := time.NewTimer(within), time.NewTimer(most)
	defer func() { late.Stop(); over.Stop() }()
	for i, f := range frames {
		got := reply{}
		for open := true; open; {
			open = false
			select {
			case got = <-requests[i].reply:
			case <-progress: // a part of an answer
				open = true
				late.Reset(within)
			case <-late.C:
				got.err = isSilent(router.Members[f.node].Name)
			case <-over.C:
				got.err = isSilent(router.Members[f.node].Name)
			}
		}
		if got.err == nil && got.message.Kind == wire.Error {
			got.err = fmt.Errorf("%s: %s", router.Members[f.node].Name, got.message.Text)
			if got.message.Code == wire.Stuck {
				got.err = classified{got.err, []error{errPersistent}}
			}
		}
		if got.err != nil {
			return nil, i, got.err
		}
		answers = append(answers, got.message)
	}
	return answers, -1, nil
}

// readTimeout is how long a round of reads waits: a third of what is left, so that a node that stalls leaves time to
// ask others twice.
func readTimeout(try time.Duration, left int64) time.Duration {
	return min(time.Duration(left), max(time.Duration(left/3), try))
}

// ShardCounts is the number of users of each shard, and the node that was asked for it.
type ShardCounts struct {
	counts       []uint64
	nodes        []int
	NodesTouched int
	Total        uint64
}

// Exclusions has what is left out of a count or a list: the nodes that said nothing, unreachable those of them for which
// waiting is of no use; and {node, shard} that were refused, stuck those of them for which waiting is of no use. A node
// in split has refused several shards at once, so that it is asked for those with the same roles only.
type Exclusions struct {
	silent, unreachable, split []bool
	refused, stuck             map[[2]int]bool
}

// NewExclusions leaves nothing out.
func NewExclusions(l shard.Layout) Exclusions {
	return Exclusions{make([]bool, l.Nodes), make([]bool, l.Nodes), make([]bool, l.Nodes), map[[2]int]bool{},
		map[[2]int]bool{}}
}

// Exclude leaves out what a frame has failed for: the node, if it said nothing; or else the shards that it was asked
// for, but first it is asked for fewer at once. It may well answer for those that it leads and not for those that it
// backs, or those that it shares with one neighbour and not with the other.
func Exclude(without Exclusions, f NodeFrame, err error) {
	persistent, asked := errors.Is(err, errPersistent), f.message.Set
	if f.message.Kind == wire.List {
		asked = []uint64{f.message.Shard}
	}
	switch {
	case errors.Is(err, errLink):
		without.silent[f.node], without.unreachable[f.node] = true, persistent
	case len(asked) > 1 && !without.split[f.node]:
		without.split[f.node] = true
	default:
		for _, s := range asked {
			without.refused[[2]int{f.node, int(s)}], without.stuck[[2]int{f.node, int(s)}] = true, persistent
		}
	}
}

// planCount makes the frames that ask the nodes of a cover for the counts of their shards, and tells how many nodes
// those are.
func planCount(l shard.Layout, views []shard.View, cover []int, split []bool) (frames []NodeFrame, touched int) {
	asked := make([]bool, l.Nodes)
	for s, node := range cover {
		kin := [2]int{}
		if split[node] {
			kin = [2]int{views[s].Leader, views[s].Backup}
		}
		at := slices.IndexFunc(frames, func(f NodeFrame) bool { return f.node == node && f.kin == kin })
		if at < 0 {
			at, frames = len(frames), append(frames, NodeFrame{node, &wire.Message{Kind: wire.Count}, kin})
		}
		frames[at].message.Set = append(frames[at].message.Set, uint64(s))
		if !asked[node] {
			asked[node] = true
			touched++
		}
	}
	return frames, touched
}

// CountAll asks a cover of nodes for the counts of all shards. without has what failed before, and grows. When that
// leaves a shard without a replica, those that refused are asked again after a pause, for views may have changed, and
// the silent nodes too when that does not help.
func CountAll(router *Router, without Exclusions, turn int, until int64) (ShardCounts, error) {
	reason, known := ErrNotAttempted, CurrentViews(router.Views).Views
	for try := 0; proc.Clock() < until; try++ {
		views := CurrentViews(router.Views).Views
		if &views[0] != &known[0] { // what could not succeed may succeed now
			known = views
			clear(without.stuck)
			clear(without.unreachable)
		}
		cover, err := shard.Cover(router.Layout, views, without.silent, without.refused, turn)
		if err != nil {
			if try == 0 {
				reason = err
			}
			if len(without.refused) == 0 {
				clear(without.silent)
			}
			clear(without.refused)
			if _, err = shard.Cover(router.Layout, views, without.unreachable, without.stuck, turn); err != nil {
				break
			}
			time.Sleep(min(unavailablePause, time.Duration(until-proc.Clock())))
			continue
		}
		frames, touched := planCount(router.Layout, views, cover, without.split)
		left := until - proc.Clock()
		answers, failed, err := askAll(router, frames, readTimeout(router.Config.Try, left), time.Duration(left))
		c := ShardCounts{make([]uint64, router.Layout.Shards), cover, touched, 0}
		if err == nil {
			c, failed, err = addCounts(router, frames, answers, c)
		}
		if err == nil {
			return c, nil
		}
		router.metrics.Retries.WithLabelValues(string(RetryCover)).Inc()
		Exclude(without, frames[failed], err)
		reason = err
	}
	return ShardCounts{}, FailureError(proc.Clock() >= until, reason)
}

// addCounts adds the answers to frames. failed is one that was not answered for each shard exactly once, with err.
func addCounts(router *Router, frames []NodeFrame, answers []*wire.Message, c ShardCounts) (
	filled ShardCounts, failed int, err error) {
	open := make([]bool, len(c.counts)) // the shards of a frame that are not answered yet
	for i, a := range answers {
		asked := frames[i].message.Set
		for _, s := range asked {
			open[s] = true
		}
		good := a.Kind == wire.Counts && len(a.Counts) == len(asked)
		for _, n := range a.Counts {
			if good = good && n.Shard < uint64(len(open)) && open[n.Shard]; !good {
				break
			}
			open[n.Shard], c.counts[n.Shard] = false, n.Users
			c.Total += n.Users
		}
		if !good {
			name := router.Members[frames[i].node].Name
			return c, i, fmt.Errorf("%s has not answered for each shard once", name)
		}
	}
	return c, -1, nil
}
