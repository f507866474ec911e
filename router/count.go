package router

import (
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"time"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/wire"
)

// ShardCounts is the result of a count.
type ShardCounts struct {
	Total        uint64 // of all shards
	NodesTouched int    // how many nodes have taken part

	filter shard.Filter // selects the users that are counted
	survey survey       // it holds for the rest of the query too
	counts []uint64     // by shard: the number of users
	nodes  []int        // by shard: the node that reported the count

	users map[uint64][]shard.Record // by shard: the matching users, if the node sent them with the count
}

func newShardCounts(shards int, filter shard.Filter) ShardCounts {
	return ShardCounts{
		filter: filter,
		counts: make([]uint64, shards),
		nodes:  make([]int, shards),
		users:  map[uint64][]shard.Record{},
	}
}

// CountAll counts the users that a filter selects by querying a cover: a set of nodes that together can serve every
// shard. Callers vary turn to spread the load over different covers. When a node fails, CountAll records the failure in
// excluded and tries another cover, unless the error IsFinal. Once it is late, it keeps the counts that it has.
func CountAll(router *Router, filter shard.Filter, excluded Exclusions, turn int, deadline int64,
	cancel <-chan struct{}) (ShardCounts, error) {
	result := newShardCounts(router.Layout.Shards, filter)
	var toCount []uint64
	for s := range uint64(router.Layout.Shards) {
		toCount = append(toCount, s)
	}

	cause := ErrNotAttempted
	var backfill error // the latest error from a replica that is still building the index; it gives the progress
	previous := router.Views.Load().Views
	surveysLeft := maxSurveys

	for round := 0; host.Clock() < deadline && !host.IsClosed(cancel); round++ {
		// After a view change, nodes that kept failing may work again. Changed views are always in a new array.
		set := router.Views.Load()
		if haveChanged := &set.Views[0] != &previous[0]; haveChanged {
			previous = set.Views
			clear(excluded.stuck)
			clear(excluded.unreachable)
		}
		views, awaitsTakeover := withTakeovers(set.Views, excluded)

		cover, err := shard.Cover(router.Layout, views, excluded.unresponsive, excluded.rejected, turn)
		if err != nil {
			if round == 0 { // in later rounds, the failure of a node explains more
				cause = err
			}

			// Every replica of some shard has been excluded, so lift some exclusions. Retry the replicas that rejected
			// the count, because a view change may let them serve it. Retry the unresponsive nodes only if some shard
			// has no other replica that may serve it soon, because they can use up the time of a short attempt.
			_, err = shard.Cover(router.Layout, views, excluded.unresponsive, excluded.stuck, turn)
			if needsUnresponsive := err != nil; needsUnresponsive || excluded.isLate {
				clear(excluded.unresponsive)
			}
			clear(excluded.rejected)

			// Give up before the deadline if the long-lasting failures alone leave some shard without a usable replica.
			if _, err = shard.Cover(router.Layout, views, excluded.unreachable, excluded.stuck, turn); err != nil {
				break
			}
			time.Sleep(min(unavailablePause, time.Duration(deadline-host.Clock())))
			continue
		}

		// The backup of a shard that is moving to another node stops serving shortly before the move completes (rule
		// R33), so prefer that shard's leader. Avoid stragglers too. If another node is down, though, such a cover may
		// need more than a majority of the nodes. In that case keep the original cover.
		if avoided := withAvoided(set, excluded, Stragglers(set)); avoided != nil {
			preferred, err := shard.Cover(router.Layout, views, excluded.unresponsive, avoided, turn)
			majority := len(shard.NamesOf(set.Topology.Slots))/2 + 1
			if err == nil && countNodes(preferred) <= max(countNodes(cover), majority) {
				cover = preferred
			}
		}

		// Ask the nodes. An invalid response precedes any frame that has failed, so it counts as the first failure.
		var surveyed uint64
		if surveysLeft > 0 {
			surveyed = shard.SurveyedNodes(maskOf(cover), usableNodes(set, excluded), set.Topology.Slots)
		}
		result.survey = newSurvey(set, cover, surveyed)
		frames := planCount(views, cover, toCount, excluded.split, filter, result.survey.revision)
		frames = append(frames, surveyFrames(result.survey, maskOf(cover))...)
		responses, failed, err := awaitAll(router, sendFrames(router, frames), deadline, cancel)
		if invalid, why := addCounts(set, &result, frames, responses); why != nil {
			failed, err = invalid, why
		}
		if err == nil {
			result.NodesTouched = bits.OnesCount64(result.survey.nodes | maskOf(result.nodes))
			return result, nil
		}
		if IsFinal(err) {
			return ShardCounts{}, err
		}

		// Prepare the next round, which avoids the replica that has failed.
		router.metrics.Retried(string(RetryCover))
		isRefused := frames[failed].isSurvey && !errors.Is(err, errLink)
		if isRefused || errors.Is(err, errOutdated) { // that says nothing about the node's replicas
			surveysLeft--
			cause = err
			host.Await(set.Changed, surveyPause)
			continue
		}
		Exclude(excluded, frames[failed], err)
		if !awaitsTakeover || !errors.Is(cause, errLink) { // the leader's failure explains more than its backup's refusal
			cause = err
		}
		if errors.Is(err, ErrBackfilling) {
			backfill = err
		}
		if excluded.isLate {
			surveysLeft = 0 // only counts that were confirmed can be kept
			if result.survey.revision == 0 {
				toCount = uncounted(frames, failed)
			}
		}
	}

	if backfill != nil && !errors.Is(cause, ErrBackfilling) {
		cause = fmt.Errorf("%w; %w", backfill, cause)
	}
	return ShardCounts{}, FailureError(host.Clock() >= deadline, cause)
}

// uncounted returns the shards whose responses awaitAll has ignored, and then those of the frame that has failed. In
// that order, a shard that keeps failing holds up no other.
func uncounted(frames []NodeFrame, failed int) (shards []uint64) {
	for _, f := range slices.Concat(frames[failed+1:], frames[failed:failed+1]) {
		shards = append(shards, f.message.Set...)
	}
	return shards
}

// countNodes returns the number of distinct nodes in cover, which has a node for each shard.
func countNodes(cover []int) int { return bits.OnesCount64(maskOf(cover)) }

// planCount returns the frames that count some shards. cover[s] is the node that is to count shard s.
func planCount(views []shard.View, cover []int, shards []uint64, split []splitting, filter shard.Filter,
	revision uint64) (frames []NodeFrame) {
	for _, s := range shards {
		// The shard joins a frame for its node, unless the node's rejections have led to smaller frames.
		node := cover[s]
		var roles [2]int
		if split[node] == byRoles {
			roles = [2]int{views[s].Leader, views[s].Backup}
		}

		i := slices.IndexFunc(frames, func(f NodeFrame) bool { return f.node == node && f.roles == roles })
		if i < 0 || split[node] == byShard {
			i = len(frames)
			m := newQuery(wire.Count, wire.CountBy, filter)
			m.Survey = revision
			frames = append(frames, NodeFrame{node: node, message: m, roles: roles, small: IsLookup(filter)})
		}
		frames[i].message.Set = append(frames[i].message.Set, s)
	}
	return frames
}

// addCounts adds the responses to result. Each response must count every shard of its frame exactly once. On an error,
// failed is the index of the first response that does not.
func addCounts(set *ViewSet, result *ShardCounts, frames []NodeFrame, responses []*wire.Message) (
	failed int, err error) {
	kind := wire.Counts
	if result.filter.Fields != 0 {
		kind = wire.Matches
	}

	expected := make([]bool, len(result.counts)) // by shard: the current response has yet to count it
	for i, response := range responses {
		node := frames[i].node
		shards := frames[i].message.Set
		if frames[i].isSurvey {
			continue
		}
		if response.Kind != kind || len(response.Counts) != len(shards) {
			return i, miscountError(set.Nodes[node].Name)
		}
		for _, s := range shards {
			expected[s] = true
		}

		// A response has either no users, or all that it has counted, in the order of its counts.
		hasUsers := len(response.Records) > 0
		users := response.Records
		for _, c := range response.Counts {
			if c.Shard >= uint64(len(expected)) || !expected[c.Shard] {
				return i, miscountError(set.Nodes[node].Name)
			}
			expected[c.Shard] = false

			// Replace whatever an earlier round has recorded for the shard.
			result.Total += c.Users - result.counts[c.Shard]
			result.counts[c.Shard] = c.Users
			result.nodes[c.Shard] = node
			delete(result.users, c.Shard)

			if hasUsers && c.Users > 0 {
				if c.Users > uint64(len(users)) {
					return i, miscountError(set.Nodes[node].Name)
				}
				result.users[c.Shard], users = users[:c.Users], users[c.Users:]
			}
		}
		if len(users) > 0 {
			return i, miscountError(set.Nodes[node].Name)
		}
	}
	return 0, nil
}

func miscountError(node string) error {
	return errors.New(node + " sent an invalid response: it did not count each requested shard exactly once")
}
