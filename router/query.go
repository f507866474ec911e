package router

import (
	"errors"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"time"

	"tandem/internal/host"
	"tandem/shard"
	"tandem/shard/search"
	"tandem/wire/api"
)

// The phases of a query, in addition to PhaseGateway.
const (
	PhaseCounts = "counts"
	PhasePages  = "pages"
)

// Caller has what differs between the queries of a gateway and those of a direct client.
type Caller struct {
	Began       int64         // when the query arrived
	Timeout     time.Duration // of the whole query
	ScanTimeout time.Duration // replaces Timeout if Job.MayScanAll
	Round       time.Duration // the timeout of the first attempts; the rest of Timeout, if any, is the query's patience
	NoLookup    bool          // do not use unique constraints
}

// Result is the result of a query. After an error, only Scan, Timing and Phases are meaningful.
type Result struct {
	Source Source         // that of the last attempt
	Scan   api.ScanReason // set by ExplainScan
	Users  []shard.Record // the page; none for a count
	Next   string         // the cursor of the next page; "" on the last one
	Total  uint64         // of all pages; unknown for the page of a search

	// LiteralPlus means that a + in a unique value was read as a plus, although it may stand for a space. Trying both
	// could give a login another user's account.
	LiteralPlus bool

	NodesTouched int     // how many nodes have served the query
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
// the waves, so it runs the steps:
//
//	for Advance(router, j) {
//		switch j.Step {
//		case StepAdmit:
//			j.Err = ... // wait until work of j.Cost may begin
//			continue
//		case StepLookup:
//			Do(router, LookupWave(router, nil, j), j.WaveBegan)
//		}
//		j.Err = j.Read(router, j)
//	}
type Job struct {
	MayScanAll bool            // the response may have to wait for a scan of all users
	Deadline   int64           // of all attempts together
	Cancel     <-chan struct{} // closing it ends the job early; the caller may set it

	// Advance sets the following fields for the caller.
	Step      Step                      // what to do next
	Read      func(*Router, *Job) error // reads the source that Advance has chosen
	Cost      Cost                      // what StepAdmit waits for
	Shard     int                       // the shard at which the attempt begins
	Lookups   int                       // how many lookups the attempt runs at once
	WaveBegan int64                     // from when the deadline of a StepLookup is counted

	Err    error // of the latest step, and in the end of the job
	Result Result

	query  *api.ListQuery
	caller Caller
	turn   int // chooses among the sets of nodes that can serve all shards; see shard.Cover

	// The current attempt.
	plan       plan
	revision   uint64      // of the constraints behind the plan
	attemptEnd int64       // when the attempt times out
	counts     ShardCounts // those that readList has got, so that it can resume after errLargePage
	wave       *Wave       // from LookupWave, for finishLookup

	// A query such as id=a OR name=b takes two plans: lookups, and then a search for the other alternatives.
	terms    []search.Term // what is still to be found: at first the query's terms, and after the lookups the others
	lookedUp []ranked      // the matches of those lookups; nil until they have run
	others   []search.Term // the alternatives that lookups cannot serve, for ExplainScan

	// A query with alternatives ends by reading its reservations again (rule R114).
	rechecks []Operation // those reads, until they begin
	restarts int         // how often a reservation had changed

	// What the attempts so far have achieved or ruled out.
	admitted     Cost       // all costs that the caller has admitted
	scan         scan       // how far a search has come
	unsuitable   []Source   // the sources that cannot serve the query
	triedIndexes bool       // a search by indexes has failed
	excluded     Exclusions // the replicas that have failed
	failure      error      // why the latest read of users failed
	indexFailure error      // why the nodes' indexes did not serve: ErrBackfilling, ErrTooMany, errUnranked or another
}

// The errors with which a query is refused.
var (
	// ErrNotVerified means that only a lookup could serve a query, and that its constraint is not verified.
	ErrNotVerified = errors.New("not verified")

	// ErrEmptyValue means that a filter selects users by the empty value of a unique field.
	ErrEmptyValue = errors.New("an empty value of a unique field identifies nobody; NOT FIELD:* finds the users " +
		"without one")

	// ErrLargeFilter means that a filter cannot be sent to the nodes.
	ErrLargeFilter = fmt.Errorf("expected at most %d KiB with each key counted once for each of its values; compare "+
		"a long key with fewer values", maxSelectionBytes>>10)

	// ErrScanRefused means that a query that forbids a scan lacks an index. ExplainScan says why.
	ErrScanRefused = errors.New("the query needs a scan, which it forbids")
)

// errUnranked means that indexes no longer serve an ordered list, because only users without a value are left.
var errUnranked = errors.New("an ordered list has reached the users without a value")

// The errors with which Job.Read tells Advance how to continue. They are never a job's final error.
var (
	errUnsuitable = errors.New("another source must serve the query")
	errReplan     = errors.New("the rest of the query needs another plan")
	errRetry      = errors.New("another replica may succeed")
	errLargePage  = errors.New("the lookup has too many matches to go on without CostPage")
)

// maxTurn bounds a random Job.turn. Any number that far exceeds that of the nodes would do.
const maxTurn = 1 << 16

// NewJob returns the job for a query.
func NewJob(q *api.ListQuery, caller Caller) Job {
	j := Job{query: q, caller: caller, terms: q.Search.Terms, MayScanAll: api.MayScanAll(q), WaveBegan: caller.Began}
	if j.MayScanAll {
		// Leave turn at 0, so that all scans use the same replicas. They then need half as much cache, and do not
		// disturb the caches of the other replicas.
		j.Deadline = caller.Began + int64(caller.ScanTimeout)
	} else {
		j.Deadline = caller.Began + int64(caller.Timeout)
		j.turn = rand.IntN(maxTurn)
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

// endQueryPhase attributes the time since the end of the previous phase to the phase called name.
func endQueryPhase(j *Job, name string) {
	took := host.Clock() - j.caller.Began - TotalTime(j.Result.Phases)
	j.Result.Phases = append(j.Result.Phases, Phase{Name: name, Duration: took})
}

// notVerifiedError returns the ErrNotVerified of a constraint.
func notVerifiedError(field string) error {
	return classified{errors.New("the unique constraint on " + field + " finds users only once it is verified; " +
		"`tandem index list` shows whether it is still checking, or has found conflicts"), []error{ErrNotVerified}}
}
