package router

import (
	"errors"
	"math/bits"
	"time"

	"tandem/internal/capability"
	"tandem/shard"
	"tandem/wire"
)

const (
	// A survey fails while Raft decides a view, which usually takes a few ms. After maxSurveys failures, a count has each
	// shard confirmed instead, which needs no majority but involves all nodes.
	maxSurveys  = 3
	surveyPause = 5 * time.Millisecond
)

// survey is how a query makes sure that its views are current (rule R119).
type survey struct {
	revision uint64 // of those views; 0 if each replica asks its partner instead
	nodes    uint64 // a bit for each node that takes part, in either case
}

// planSurvey returns the survey for a cover, which has a node for each shard. It has no revision if it would involve too
// many nodes, or one of the last release.
func planSurvey(set *ViewSet, cover []int, excluded Exclusions) survey {
	var able, usable uint64
	for i := range set.Topology.Slots {
		if node := &set.Nodes[i]; protocolOf(node) >= capability.Surveys {
			able |= 1 << i
			if isPrompt(conductOf(node)) && !excluded.unresponsive[i] {
				usable |= 1 << i
			}
		}
	}

	nodes := shard.SurveyedNodes(maskOf(cover), usable, set.Topology.Slots)
	if nodes == 0 || nodes&^able != 0 {
		return withoutSurvey(set, cover)
	}

	return survey{revision: shard.RevisionOf(set.Views, &set.Topology), nodes: nodes}
}

// withoutSurvey returns the nodes that take part in a query whose replicas ask their partners.
func withoutSurvey(set *ViewSet, cover []int) survey {
	nodes := maskOf(cover)
	for _, v := range set.Views {
		if v.InSync {
			nodes |= 1<<v.Leader | 1<<v.Backup
		}
	}

	return survey{nodes: nodes}
}

// surveyFrames returns a count of no shards for each node of a survey, except those that are asked anyway.
func surveyFrames(s survey, asked uint64) (frames []NodeFrame) {
	for rest := s.nodes &^ asked; rest != 0 && s.revision != 0; rest &= rest - 1 {
		m := &wire.Message{Kind: wire.Count, Survey: s.revision}
		frames = append(frames, NodeFrame{node: bits.TrailingZeros64(rest), message: m})
	}

	return frames
}

// isSurveyRefused reports whether the failure of a frame says nothing about the node's replicas.
func isSurveyRefused(f NodeFrame, err error) bool {
	isOnlySurvey := f.message.Kind == wire.Count && len(f.message.Set) == 0

	return errors.Is(err, errOutdated) || (isOnlySurvey && !errors.Is(err, errLink))
}

// maskOf returns a bit for each node of a cover.
func maskOf(cover []int) (mask uint64) {
	for _, node := range cover {
		mask |= 1 << node
	}

	return mask
}
