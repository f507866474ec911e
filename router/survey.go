package router

import (
	"math/bits"
	"time"

	"tandem/shard"
	"tandem/wire"
)

const (
	// A survey fails while Raft decides a view, which usually takes a few ms. After maxSurveys failures, a count has
	// each shard confirmed instead, which needs no majority but involves all nodes.
	maxSurveys  = 3
	surveyPause = 5 * time.Millisecond
)

// survey is how a query makes sure that its views are current (rule R119).
type survey struct {
	revision uint64 // of those views; 0 if each replica asks its partner instead
	nodes    uint64 // a bit for each node that takes part, in either case
}

// usableNodes returns a bit for each node that a survey may ask besides those of its cover.
func usableNodes(set *ViewSet, excluded Exclusions) (mask uint64) {
	for i := range set.Topology.Slots {
		if isPrompt(conductOf(&set.Nodes[i])) && !excluded.unresponsive[i] {
			mask |= 1 << i
		}
	}

	return mask
}

// newSurvey returns the survey of some nodes, as shard.SurveyedNodes returns them. cover has a node for each shard. If
// there are none, or one was never connected, the replicas must ask their partners instead.
func newSurvey(set *ViewSet, cover []int, nodes uint64) survey {
	isPossible := nodes != 0
	for rest := nodes; rest != 0; rest &= rest - 1 {
		isPossible = isPossible && wasConnected(&set.Nodes[bits.TrailingZeros64(rest)])
	}
	if isPossible {
		return survey{revision: shard.RevisionOf(set.Views, &set.Topology), nodes: nodes}
	}

	involved := maskOf(cover)
	for _, v := range set.Views {
		if v.InSync {
			involved |= 1<<v.Leader | 1<<v.Backup
		}
	}

	return survey{nodes: involved}
}

// surveyFrames returns a count of no shards for each node of a survey, except those that are asked anyway.
func surveyFrames(s survey, asked uint64) (frames []NodeFrame) {
	for rest := s.nodes &^ asked; rest != 0 && s.revision != 0; rest &= rest - 1 {
		m := &wire.Message{Kind: wire.Count, Survey: s.revision}
		frames = append(frames, NodeFrame{node: bits.TrailingZeros64(rest), message: m, isSurvey: true})
	}

	return frames
}

// awaitSurvey waits for the first exchanges of a search, whose responses tell their nodes' revisions, and surveys the
// nodes that have none. If all vouch, it leaves the exchanges to be taken. Otherwise no response may be used, and it
// returns an exchange with the error.
func awaitSurvey(router *Router, j *Job, s survey, running *runningExchanges) (failed endedExchange) {
	if frames := surveyFrames(s, running.nodes); frames != nil {
		others := endedExchange{exchange: sendFrames(router, frames)}
		_, others.failed, others.err = awaitAll(router, others.exchange, exchangeEnd(j, running.timeout), j.Cancel)
		if others.err != nil {
			return others
		}
	}

	ended := make([]endedExchange, bits.OnesCount64(running.nodes))
	for i := range ended {
		got := <-running.ended
		switch {
		case len(got.responses) == 0:
			return got
		case !shard.Vouches(got.responses[0].Survey, s.revision):
			return endedExchange{exchange: got.exchange, err: errOutdated}
		}
		ended[i] = got
	}
	for _, got := range ended {
		running.ended <- got
	}

	return endedExchange{}
}

// maskOf returns a bit for each node of a cover.
func maskOf(cover []int) (mask uint64) {
	for _, node := range cover {
		mask |= 1 << node
	}

	return mask
}
