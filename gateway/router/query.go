package router

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"tandem/gateway/api"
	"tandem/wire"
	"tandem/wire/host"
)

// Cost is a kind of work that the caller of Query may want to limit.
type Cost uint8

// The costs.
const (
	CostRead   Cost = 1 << iota // two reads by id
	CostLookup                  // a request to all shards, for few users
	CostList                    // any other request to all shards
	CostPage                    // memory for a page, in addition to one of those two
	CostScan                    // a scan that may examine all users, instead of the others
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
	ScanTimeout time.Duration   // replaces Timeout if api.MayScanAll
	Round       time.Duration   // the timeout of one attempt
	Cancel      <-chan struct{} // checked between frames; may be nil
	NoLookup    bool            // do not use unique constraints
	Wave        *Wave           // a lookup reuses or replaces it; may be nil

	// Admit waits until work may begin, or returns the error that ends the query. It is called at most once for each
	// cost. s is the first shard of a CostRead.
	Admit func(cost Cost, s int) error
}

// Result is the result of a query. After an error, only Timing and Phases are meaningful.
type Result struct {
	Source Source
	Users  []wire.Record
	Next   string // the cursor of the next page; "" on the last one
	Total  uint64 // of all pages; unknown for the page of a search

	NodesTouched int
	Timing       *Timing // of a lookup; see Outcome
	Phases       []Phase // of the other sources
}

// job is the state of one query.
type job struct {
	*Caller
	plan
	scan
	Result

	query    *api.ListQuery
	admitted Cost
	excluded Exclusions
	turn     int   // chooses among the covers
	end      int64 // the deadline of the query
	deadline int64 // of the current attempt
	failure  error // why the latest read of users failed
}

var (
	// ErrNotVerified means that only a lookup could serve a query, and that its constraint is not verified.
	ErrNotVerified = errors.New("not verified")

	errUnsuitable = errors.New("another source must serve the query")
	errRetry      = errors.New("another replica may succeed")
)

// Query returns a page or the count of the users that a query selects. If a replica fails, it continues without it.
func Query(router *Router, q *api.ListQuery, caller *Caller) (Result, error) {
	j := &job{Caller: caller, query: q, turn: rand.IntN(1 << 16)}
	j.end = j.Began + int64(j.Timeout)
	if api.MayScanAll(q) {
		j.end = j.Began + int64(j.ScanTimeout)
		j.turn = 0 // scans of the same replicas need half as much cache, and leave the others' alone
	}

	for failed := []Source(nil); ; {
		j.deadline = min(j.end, host.Clock()+int64(j.Round))

		// A router that has just started must not report a missing index for a field that is unique.
		constraints := AwaitConstraints(router, j.deadline-int64(router.Config.Deadline))
		known := constraints.List
		if j.NoLookup {
			known = nil
		}
		j.plan = planQuery(q, known, failed)
		j.Source = j.source
		if j.source != FromUnique && j.excluded.rejected == nil {
			j.excluded = NewExclusions()
		}

		err := j.read(router, j)
		if err == nil {
			return j.Result, nil
		}
		hasTime := host.Clock() < j.end && !host.IsClosed(j.Cancel) && !host.IsClosed(router.stopping)
		lacksIndex := j.source == FromIndex && (IsFinal(err) || errors.Is(err, ErrBackfilling))
		changed := constraints.Revision != router.Views.Load().Constraints.Revision

		switch {
		case changed && err == errUnsuitable && j.source == FromUnique: // one with other options may have taken over
		case err == errUnsuitable, lacksIndex && api.MayScanAll(q):
			failed = append(failed, j.source)
			j.excluded, j.failure = Exclusions{}, nil
		case lacksIndex && changed:
		case j.source == FromUnique: // Do has retried
			return j.Result, err
		case hasTime && (err == errRetry || errors.Is(err, ErrDeadline)):
		case err == errRetry:
			return j.Result, FailureError(true, j.failure)
		case j.field != "" && errors.Is(err, ErrNoIndex):
			return j.Result, notVerifiedError(j.field)
		case j.failure != nil: // a count may fail only because that failure has excluded a replica
			return j.Result, fmt.Errorf("%w; %w", err, j.failure)
		default:
			return j.Result, err
		}
	}
}

// admitQuery calls j.Admit, unless an earlier attempt has done so for this cost.
func admitQuery(j *job, cost Cost) error {
	if j.admitted&cost != 0 {
		return nil
	}
	j.admitted |= cost
	defer endQueryPhase(j, PhaseGateway)

	return j.Admit(cost, 0)
}

// endQueryPhase attributes the time since the end of the previous phase to the phase called name.
func endQueryPhase(j *job, name string) {
	j.Phases = append(j.Phases, Phase{Name: name, Duration: host.Clock() - j.Began - TotalTime(j.Phases)})
}

// retryWithout records that a frame failed with err, and returns the error of the attempt.
func retryWithout(router *Router, j *job, f NodeFrame, err error) error {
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
