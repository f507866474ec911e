package router

import (
	"errors"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"time"

	"tandem/gateway/api"
	"tandem/internal/host"
	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire"
)

// The phases of a query, in addition to PhaseGateway.
const (
	PhaseCounts = "counts"
	PhasePages  = "pages"
)

// Caller has what differs between the queries of a gateway and those of a direct client.
type Caller struct {
	Began       int64
	Timeout     time.Duration
	ScanTimeout time.Duration // replaces Timeout if Job.MayScanAll
	Round       time.Duration // the timeout of the first attempts; if Timeout is longer, later ones get that
	NoLookup    bool          // do not use unique constraints
}

// Result is the result of a query. After an error, only Scan, Timing and Phases are meaningful.
type Result struct {
	Source Source
	Scan   api.ScanReason // set by ExplainScan
	Users  []wire.Record
	Next   string // the cursor of the next page; "" on the last one
	Total  uint64 // of all pages; unknown for the page of a search

	// LiteralPlus means that a + in a unique value was read as a plus, although it may stand for a space. Trying both
	// could give a login another user's account.
	LiteralPlus bool

	NodesTouched int
	Timing       *Timing // of a lookup; see Outcome
	Phases       []Phase // of the other sources

	touched uint64 // a bit for each of the NodesTouched of lookups and searches
}

// touch adds some nodes to those that have served a query.
func touch(result *Result, nodes ...int) {
	for _, node := range nodes {
		result.touched |= 1 << node
	}
	result.NodesTouched = bits.OnesCount64(result.touched)
}

// Job is a query in progress, for a page or the count of some users. Its caller owns the limits on concurrent work and
// the waves, so it runs the steps: each time that Advance reports true, it takes Step and stores the error in Err.
type Job struct {
	MayScanAll bool // see api.MayScanAll
	Deadline   int64
	Cancel     <-chan struct{} // the caller may set it

	Read func(*Router, *Job) error // reads the source that Advance has chosen

	Step    Step
	Cost    Cost // what StepAdmit waits for
	Shard   int  // the shard at which the attempt begins
	Lookups int  // how many the attempt runs at once
	Err     error
	Result  Result

	query  *api.ListQuery
	caller Caller
	turn   int // chooses among the covers

	// The current attempt.
	plan       plan
	revision   uint64 // of the constraints behind the plan
	attemptEnd int64
	counts     ShardCounts // of readList
	wave       *Wave       // of finishLookup

	// What outlasts an attempt.
	terms        []search.Term // those of the query, or after a lookup its plan's others
	lookedUp     []ranked      // the matches of that lookup
	others       []search.Term // what indexes would have to serve beside lookups, for ExplainScan
	admitted     Cost
	unsuitable   []Source
	triedIndexes bool // a search by indexes has failed
	excluded     Exclusions
	failure      error // why the latest read of users failed
	indexFailure error // why the nodes' indexes did not serve: ErrBackfilling, ErrTooMany, errUnranked or another
	scan         scan
}

var (
	// ErrNotVerified means that only a lookup could serve a query, and that its constraint is not verified.
	ErrNotVerified = errors.New("not verified")

	// ErrEmptyValue means that a filter selects users by the empty value of a unique field.
	ErrEmptyValue = errors.New("an empty value of a unique field identifies nobody; NOT FIELD:* finds the users " +
		"without one")

	// ErrLargeFilter means that a filter cannot be sent to the nodes.
	ErrLargeFilter = fmt.Errorf("expected at most %d KiB with each key counted once for each of its values; compare "+
		"a long key with fewer values", maxSelectionBytes>>10)

	// ErrScanRefused means that only a scan could serve a query that forbids one. ExplainScan says why.
	ErrScanRefused = errors.New("the query needs a scan, which it forbids")

	errUnranked   = errors.New("an ordered list has reached the users without a value")
	errUnsuitable = errors.New("another source must serve the query")
	errReplan     = errors.New("the rest of the query needs another plan")
	errRetry      = errors.New("another replica may succeed")
	errLargePage  = errors.New("the lookup has too many matches to go on without CostPage")
)

// NewJob returns the job for a query.
func NewJob(q *api.ListQuery, caller Caller) Job {
	j := Job{query: q, caller: caller, terms: q.Search.Terms, MayScanAll: api.MayScanAll(q)}
	if j.MayScanAll {
		// turn is 0: scans of the same replicas need half as much cache, and leave the others' alone.
		j.Deadline = caller.Began + int64(caller.ScanTimeout)
	} else {
		j.Deadline, j.turn = caller.Began+int64(caller.Timeout), rand.IntN(1<<16)
	}

	return j
}

// Hurry takes a job's patience away: unless it is a scan, it ends after Caller.Round.
func Hurry(j *Job) {
	j.caller.Timeout = j.caller.Round
	j.excluded.isLate = false
	if !j.MayScanAll {
		j.Deadline = j.caller.Began + int64(j.caller.Timeout)
		j.attemptEnd = min(j.attemptEnd, j.Deadline)
	}
}

// isLate reports whether a job is using its patience.
func isLate(j *Job, now int64) bool {
	return j.caller.Timeout > j.caller.Round && now-j.caller.Began >= int64(j.caller.Round)
}

// attemptEnd returns when an attempt that begins now times out. Short attempts find a working replica in time. Once the
// job is late, they would only discard the responses of slow ones.
func attemptEnd(j *Job, now int64) int64 {
	switch {
	case isLate(j, now):
		return min(j.Deadline, now+int64(j.caller.Timeout))
	case j.MayScanAll:
		return min(j.Deadline, now+int64(j.caller.Round))
	}

	return min(j.Deadline, j.caller.Began+int64(j.caller.Round))
}

// Advance chooses a job's next step. If a replica or a source has failed, the job continues without it. Once Advance
// reports false, Result and Err are final.
func Advance(router *Router, j *Job) bool {
	if j.Step == StepAdmit && j.Cost != CostRead {
		endQueryPhase(j, PhaseGateway)
	}

	switch {
	case j.Step == StepAdmit && j.Err == nil:
		j.admitted |= j.Cost
	case j.Err == errLargePage:
		j.plan.costs |= CostPage
	case j.Step == noStep || (j.Err != nil && prepareRetry(router, j)):
		now := host.Clock()
		j.attemptEnd = attemptEnd(j, now)
		uniques := appendUniqueFields(make([]uniqueField, 0, 8), currentConstraints(router, j, now))
		need := findRequirements(j, uniques)
		j.plan = planQuery(j, &need)

		var indexed []string
		if j.plan.step == stepScan {
			indexed = indexedFields(router.Views.Load().Indexed)
		}
		if j.query.IsGeneral && j.plan.source != FromUnique && j.lookedUp == nil {
			p := planLookups(j, uniques, router.Views.Load().Views)
			j.others = p.others
			if p.others == nil || (!j.triedIndexes && search.IndexesFor(&search.Query{Terms: p.others}, indexed) != nil) {
				j.plan = p
			}
		}
		if j.plan.source == FromScan && !fitsInFrame(&j.plan.rest) {
			j.plan = plan{source: FromScan, refusal: ErrLargeFilter}
		}
		if j.plan.source == FromScan && j.plan.step == stepScan && !j.triedIndexes {
			j.plan = withIndexes(j.plan, search.IndexesFor(&j.plan.rest, indexed), j.scan.wasted)
		}
		if j.query.ForbidsScan && j.plan.source == FromScan && j.plan.refusal == nil {
			j.plan = plan{source: FromScan, refusal: ErrScanRefused, rest: j.plan.rest} // ExplainScan reads rest
		}
		startAttempt(router.Layout, j)
		j.excluded.isLate = isLate(j, host.Clock())
	default:
		j.Err = finalError(j)
		return false
	}

	j.Step, j.Err = j.plan.step, j.plan.refusal
	j.Read = readers[j.plan.step]
	if missing := j.plan.costs &^ j.admitted; missing != 0 {
		j.Step, j.Cost = StepAdmit, missing&-missing // the lowest bit
	}

	return j.Step != noStep
}

// currentConstraints returns the constraints to plan with, and notes their revision. It may wait for them, because a
// router that has just started must not report a missing index for a field that is unique.
func currentConstraints(router *Router, j *Job, now int64) []shard.Constraint {
	until := min(j.attemptEnd, max(now+int64(j.caller.Round), router.started+int64(router.Config.Patience)))
	constraints := AwaitConstraints(router, until-int64(router.Config.Deadline))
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
	changed := j.revision != router.Views.Load().Constraints.Revision
	if lacksIndex {
		j.indexFailure = j.Err
	}

	switch {
	case j.Err == errReplan:
		return true
	case j.Err == errUnsuitable && isLookup && changed:
		return true // a constraint with other options may have taken over
	case j.Err == errUnsuitable && j.plan.rest.Index != "":
		j.triedIndexes = true
		forgetLookups(j)
		return true
	case j.Err == errUnsuitable, lacksIndex && j.plan.mayFallBack:
		j.unsuitable = append(j.unsuitable, j.plan.source)
		j.excluded = Exclusions{}
		j.failure = nil
		return true
	case lacksIndex && changed:
		return true // a new constraint may serve the query
	case isLookup:
		return false // Do has retried
	}

	hasTime := host.Clock() < j.Deadline && !host.IsClosed(j.Cancel) && !host.IsClosed(router.stopping)
	return hasTime && (j.Err == errRetry || errors.Is(j.Err, ErrDeadline))
}

// forgetLookups restarts a job whose lookups were to be completed by indexes, because a scan must serve it. That finds
// all alternatives at one instant, so it cannot miss a user who changes from one to another.
func forgetLookups(j *Job) {
	if j.lookedUp != nil {
		j.terms, j.lookedUp = j.query.Search.Terms, nil
		j.scan, j.Result.Total = scan{}, 0
	}
}

// finalError returns the error of a job after its last attempt.
func finalError(j *Job) error {
	switch {
	case j.Err == errRetry:
		return FailureError(true, j.failure)
	case j.plan.field != "" && errors.Is(j.Err, ErrNoIndex):
		return notVerifiedError(j.plan.field)
	case j.Err != nil && j.failure != nil && j.plan.source != FromUnique:
		return fmt.Errorf("%w; %w", j.Err, j.failure) // a count may fail only because that has excluded a replica
	}

	return j.Err
}

// endQueryPhase attributes the time since the end of the previous phase to the phase called name.
func endQueryPhase(j *Job, name string) {
	j.Result.Phases = append(j.Result.Phases, Phase{name, host.Clock() - j.caller.Began - TotalTime(j.Result.Phases)})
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

func notVerifiedError(field string) error {
	return classified{errors.New("the unique constraint on " + field + " finds users only once it is verified; " +
		"`tandem index list` shows whether it is still checking, or has found conflicts"), []error{ErrNotVerified}}
}
