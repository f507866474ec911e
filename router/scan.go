package router

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
)

// fullScanExchangeTimeout is how long each exchange may take in a scan that may examine all users. Such a scan has
// a long deadline of its own, so it need not hurry away from a slow node.
const fullScanExchangeTimeout = 3 * time.Second

var errScanUnfinished = errors.New("the scan did not reach the last user in time")

// endedExchange is the frames that a node gets at once, and the results of awaitAll for them.
type endedExchange struct {
	exchange
	responses []*wire.Message
	failed    int
	err       error
}

// runningExchanges tracks the exchanges of a search whose responses are still to be taken. A node has at most one.
type runningExchanges struct {
	nodes   uint64             // a bit for each node that has one
	timeout int64              // of each exchange
	ended   chan endedExchange // has room for all nodes, so that no goroutine is left blocked when the search ends
}

// readScan serves a search: the nodes examine all users, or those that their indexes propose. Nodes work only on the
// frame at hand, so a search ends when its frames stop.
func readScan(router *Router, j *Job) error {
	rest := j.plan.rest
	usesIndexes := rest.Index != ""
	isFullScan := j.plan.costs == CostScan
	exchangeTimeout := max(int64(j.caller.Round), j.attemptEnd-host.Clock())
	if isFullScan {
		exchangeTimeout = int64(fullScanExchangeTimeout)
	}

	// Choose a node for each shard. A count finds the nodes that work. A cheap search by indexes is as quick to show a
	// failure, so it counts only after one, or to avoid a straggler. Otherwise its first frames take the survey along.
	set := router.Views.Load()
	nodes, err := shard.Cover(router.Layout, set.Views, j.excluded.unresponsive, j.excluded.rejected, j.turn)
	isQuick := usesIndexes && !isFullScan
	hasFailed := j.failure != nil || err != nil
	var surveyed survey
	awaitsSurvey := false
	if isQuick && !hasFailed && Stragglers(set) == 0 {
		enough := shard.SurveyedNodes(maskOf(nodes), usableNodes(set, j.excluded), set.Topology.Slots)
		surveyed = newSurvey(set, nodes, enough)
		awaitsSurvey = surveyed.revision != 0
	} else {
		counts, err := CountAll(router, shard.Filter{}, j.excluded, j.turn, exchangeEnd(j, exchangeTimeout), j.Cancel)
		endQueryPhase(j, PhaseCounts)
		if err != nil {
			return err
		}
		set = router.Views.Load()
		nodes, surveyed = counts.nodes, counts.survey
	}
	defer endQueryPhase(j, PhasePages)

	j.Result.touched |= surveyed.nodes
	touch(&j.Result, nodes...)
	if isFullScan {
		nodes = shard.Spread(nodes, set.Views, j.excluded.rejected)
	}
	startScan(router.Layout, j)

	matcher := search.NewMatcher(&rest)
	running := runningExchanges{timeout: exchangeTimeout, ended: make(chan endedExchange, len(set.Nodes))}
	shortPageAt := j.caller.Began + int64(j.caller.Round/3)   // early enough to keep the deadline of an ordinary list
	parallel := usesIndexes || rest.Count || rest.Order != "" // otherwise the first frame alone may fill the page

	for {
		// Stop if nothing is left to ask. A page that need not be full may end sooner, once its cursor has advanced.
		frames := planScan(j, set, nodes, parallel, surveyed.revision)
		mayEndEarly := !j.plan.fullPages && frontier(&j.scan) != j.query.After
		if len(frames) == 0 || (mayEndEarly && host.Clock() >= shortPageAt) {
			break
		}
		if host.Clock() >= j.Deadline || host.IsClosed(j.Cancel) {
			return fmt.Errorf("%w: %w", ErrDeadline, errScanUnfinished)
		}

		switch {
		case usesIndexes && running.nodes != 0:
			// Send nothing, because the responses that are on their way will usually complete the page.
		case j.plan.mayWaste > 0 && j.scan.wasted > j.plan.mayWaste:
			return errReplan // the search must be admitted again
		default:
			startExchanges(router, j, &running, frames)
		}
		parallel = j.plan.fullPages

		// Take the responses of the next node that finishes. Even after an error, some of them count.
		var got endedExchange
		if awaitsSurvey {
			awaitsSurvey = false
			got = awaitSurvey(router, j, surveyed, &running)
		}
		if got.err == nil {
			got = <-running.ended
		}
		running.nodes &^= 1 << got.frames[0].node
		users, failed, err := advanceScan(&j.scan, got)
		for i := range users {
			user := &users[i]
			if !search.Matches(matcher, user) {
				continue
			}
			if rest.Order == "" {
				addMatch(&j.scan, *user, storedRank(router.Layout, user.ID))
			} else {
				addMatch(&j.scan, *user, bytes.Clone(matcher.Rank))
			}
		}
		j.scan.best = firstRanked(j.scan.best, int(j.query.Limit)+1)
		if err == nil {
			continue
		}

		// After an error, turn to a scan, end the page here, or try other replicas.
		if usesIndexes && (IsFinal(err) || errors.Is(err, ErrBackfilling)) {
			j.indexFailure = indexFailure(&j.scan, err)
			return errUnsuitable // a scan gives the same result, whatever the other replica has
		}
		if mayEndEarly && !IsFinal(err) {
			break // the next page continues at another node
		}
		return retryWithout(router, j, got.frames[failed], err)
	}

	page, err := finishScan(j)
	setPage(j, page)

	return err
}

// exchangeEnd returns when an exchange of a search that begins now times out.
func exchangeEnd(j *Job, timeout int64) int64 { return min(j.Deadline, host.Clock()+timeout) }

// startExchanges sends the frames of the nodes that have no exchange running, and drops the others. So no node waits
// for another. But a node's own frames start together, or it would work on one during the pause after the other.
func startExchanges(router *Router, j *Job, running *runningExchanges, frames []NodeFrame) {
	for _, f := range frames {
		bit := uint64(1) << f.node
		if running.nodes&bit != 0 {
			continue
		}
		running.nodes |= bit

		own := slices.DeleteFunc(slices.Clone(frames), func(g NodeFrame) bool { return g.node != f.node })
		go awaitExchange(router, sendFrames(router, own), exchangeEnd(j, running.timeout), j.Cancel, running.ended)
	}
}

// awaitExchange is the goroutine that waits for the responses of one node.
func awaitExchange(router *Router, sent exchange, deadline int64, cancel <-chan struct{}, ended chan<- endedExchange) {
	responses, failed, err := awaitAll(router, sent, deadline, cancel)
	ended <- endedExchange{exchange: sent, responses: responses, failed: failed, err: err}
}

// indexFailure returns the Job.indexFailure of a search whose indexes have failed with err.
func indexFailure(progress *scan, err error) error {
	if errors.Is(err, ErrTooMany) && !hasRankedUsersLeft(progress) {
		return errUnranked
	}

	return err
}
