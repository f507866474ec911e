package router

import (
	"errors"
	"fmt"
	"math/bits"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/shard/search"
)

// Step is what the caller of Advance does next.
type Step uint8

// The steps. For the unexported ones, the caller only calls Job.Read.
const (
	noStep     Step = iota // the job has not begun, or has nothing to read
	StepAdmit              // wait until work of Job.Cost may begin
	StepLookup             // pass LookupWave to Do, and then call Job.Read
	stepList               // count the users of each shard, and read the page
	stepScan               // search the users, by indexes or by a scan
)

// readers has the Job.Read of each step.
var readers = [...]func(*Router, *Job) error{StepLookup: finishLookup, stepList: readList, stepScan: readScan}

// Cost is a kind of work that the caller may want to limit, or a set of such kinds.
type Cost uint8

// The costs, in the order in which they are admitted.
const (
	CostRead   Cost = 1 << iota // two reads by id for each of Job.Lookups
	CostLookup                  // a request to all shards, for few users
	CostList                    // any other request to all shards
	CostPage                    // memory for a page, in addition to CostLookup or CostList
	CostNarrow                  // a search by indexes for a count or a small page, instead of the others
	CostHeavy                   // a search by indexes that has proved dearer than a list, instead of the others
	CostScan                    // a scan that may examine all users, instead of the others
)

// slotCosts are the costs of which a job holds only one at a time.
const slotCosts = CostPage | CostNarrow | CostHeavy | CostScan

// usualConstraints is how many unique fields Advance can hold without an allocation.
const usualConstraints = 8

// Advance chooses a job's next step. If a replica or a source has failed, the job continues without it. Once Advance
// reports false, Result and Err are final.
func Advance(router *Router, j *Job) bool {
	if j.Step == StepAdmit && j.Cost != CostRead {
		endQueryPhase(j, PhaseGateway)
	}

	// Depending on how the last step has ended, the job continues with its plan, needs a new one, or is over.
	needsPlan := false
	switch {
	case j.Step == StepAdmit && j.Err == nil:
		if j.Cost&slotCosts != 0 {
			j.admitted &^= slotCosts
		}
		j.admitted |= j.Cost
	case j.Err == nil && j.rechecks != nil:
		startRechecks(j)
	case j.Err == errLargePage:
		j.plan.costs |= CostPage
	case j.Step == noStep, j.Err != nil && prepareRetry(router, j):
		needsPlan = true
	default:
		j.Err = finalError(j)
		return false
	}

	if needsPlan {
		// First plan by the values that all selected users must have. That gives one lookup, a list, or else a scan.
		now := host.Clock()
		j.attemptEnd = attemptEnd(j, now)
		uniques := make([]search.UniqueField, 0, usualConstraints)
		uniques = search.AppendUniqueFields(uniques, currentConstraints(router, j, now))
		need := findRequirements(j, uniques)
		j.plan = planQuery(j, &need)

		var indexed []string
		if j.plan.step == stepScan {
			indexed = indexedFields(router.Views.Load().Indexed)
		}

		// A filter may have alternatives that lookups can serve. They are of no use if the others still need a scan.
		if j.query.IsGeneral && j.plan.source != FromUnique && j.lookedUp == nil {
			p := planLookups(j, uniques, router.Views.Load().Views)
			j.others = p.others
			if p.others == nil || (!j.triedIndexes && search.IndexesFor(&search.Query{Terms: p.others}, indexed) != nil) {
				j.plan = p
			}
		}

		// A scan is the last resort. It may be impossible, indexes may replace it, or the query may forbid it.
		if j.plan.source == FromScan && !fitsInFrame(&j.plan.rest) {
			j.plan = plan{source: FromScan, refusal: ErrLargeFilter}
		}
		if wouldScan(&j.plan) && !j.triedIndexes {
			j.plan = withIndexes(j, search.IndexesFor(&j.plan.rest, indexed), router.Layout.Shards)
		}
		if wouldScan(&j.plan) && j.query.ForbidsScan && !prefersScan(j) {
			j.plan = plan{source: FromScan, refusal: ErrScanRefused, rest: j.plan.rest} // ExplainScan reads rest
		}

		startAttempt(router.Layout, j)
		j.excluded.isLate = isLate(j, host.Clock())
	}

	// Take the plan's step, once all its costs have been admitted. They are admitted one by one, the lowest bit first.
	j.Step = j.plan.step
	j.Err = j.plan.refusal
	j.Read = readers[j.plan.step]
	if j.plan.rechecks != nil {
		j.Read = finishRechecks
	}
	if missing := j.plan.costs &^ j.admitted; missing != 0 {
		j.Step = StepAdmit
		j.Cost = 1 << bits.TrailingZeros8(uint8(missing))
	}

	return j.Step != noStep
}

// wouldScan reports whether a plan is to scan the users. One that refuses to scan has the same source, but no step.
func wouldScan(p *plan) bool { return p.source == FromScan && p.step == stepScan }

// prefersScan reports whether a job has the indexes that it needs, but a scan is cheaper, or must find the users whom
// they leave out, or who keep changing their unique values. That depends on the data, which no test can foresee, so it
// is no reason to refuse the query.
func prefersScan(j *Job) bool {
	return errors.Is(j.indexFailure, ErrTooMany) || j.indexFailure == errUnranked || j.restarts >= maxRestarts
}

// currentConstraints returns the constraints to plan with, and notes their revision. It may wait for them, because a
// router that has just started must not report a missing index for a field that is unique.
func currentConstraints(router *Router, j *Job, now int64) []shard.Constraint {
	until := max(now+int64(j.caller.Round), router.started+int64(router.Config.Patience))
	constraints := AwaitConstraints(router, min(until, j.attemptEnd))
	j.revision = constraints.Revision

	return constraints.List
}

// startAttempt prepares a job for its new plan.
func startAttempt(l shard.Layout, j *Job) {
	j.Result.Source = j.plan.source
	j.Result.LiteralPlus = j.plan.literalPlus
	j.Lookups = len(j.plan.lookups)
	j.counts = ShardCounts{}
	j.admitted &^= CostRead // another lookup may begin at another node
	if j.plan.source != FromUnique && j.excluded.rejected == nil {
		j.excluded = NewExclusions()
	}

	j.Shard = 0
	if j.plan.start != "" {
		j.Shard, _ = shard.ShardOf(l, j.plan.start)
	}
}

// prepareRetry reports whether another attempt may succeed after j.Err, and rules out a source that cannot.
func prepareRetry(router *Router, j *Job) bool {
	isLookup := j.plan.source == FromUnique
	lacksIndex := j.plan.source == FromIndex && (IsFinal(j.Err) || errors.Is(j.Err, ErrBackfilling))
	hasNewConstraints := j.revision != router.Views.Load().Constraints.Revision
	if lacksIndex {
		j.indexFailure = j.Err
	}

	// First the errors that call for another plan.
	switch {
	case j.Err == errReplan:
		return true
	case j.Err == errUnsuitable && isLookup && hasNewConstraints:
		return true // a constraint with other options may have taken over
	case j.Err == errUnsuitable && j.plan.rest.Index != "": // a search by indexes continues as a scan
		j.triedIndexes = true
		if j.lookedUp != nil { // the scan finds all alternatives at one instant, so it needs no rechecks
			forgetLookups(j)
		}
		return true
	case j.Err == errUnsuitable, lacksIndex && j.plan.mayFallBack:
		j.unsuitable = append(j.unsuitable, j.plan.source)
		j.excluded = Exclusions{}
		j.failure = nil
		return true
	case lacksIndex && hasNewConstraints:
		return true // a new constraint may serve the query
	case isLookup:
		return false // Do has retried
	}

	// What remains is the failure of a replica, and the other one may work.
	hasTime := host.Clock() < j.Deadline && !host.IsClosed(j.Cancel) && !host.IsClosed(router.stopping)
	return hasTime && (j.Err == errRetry || errors.Is(j.Err, ErrDeadline))
}

// forgetLookups discards what a job's lookups have found, and the search that was to complete them.
func forgetLookups(j *Job) {
	j.terms = j.query.Search.Terms
	j.lookedUp, j.rechecks = nil, nil
	j.scan = scan{}
	j.Result.Users, j.Result.Next = nil, ""
	j.Result.Total = 0
}

// finalError returns the error of a job after its last attempt.
func finalError(j *Job) error {
	switch {
	case j.Err == errRetry:
		return fmt.Errorf("%w: %w", ErrDeadline, j.failure)
	case j.plan.unverified != "" && errors.Is(j.Err, ErrNoIndex):
		return notVerifiedError(j.plan.unverified)
	case j.Err != nil && j.failure != nil && j.plan.source != FromUnique:
		// The last count may have failed only because the earlier failure has excluded a replica, so report both.
		return fmt.Errorf("%w; %w", j.Err, j.failure)
	}

	return j.Err
}

// retryWithout records that a frame failed with err, and returns the error of the attempt.
func retryWithout(router *Router, j *Job, f NodeFrame, err error) error {
	if IsFinal(err) {
		return err
	}

	router.metrics.Retried(string(RetryCover))
	Exclude(j.excluded, f, err)
	j.failure = err

	return errRetry
}
