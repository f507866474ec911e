package soak

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"tandem/bench/check"
	"tandem/bench/cluster"
	"tandem/bench/load"
	"tandem/bench/report"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
	"tandem/client/httpapi"
)

const pollInterval = 200 * time.Millisecond

// errWrong marks a response that waiting cannot make right.
var errWrong = errors.New("wrong")

// users are users by id.
type users = map[string]workload.User

// counts says how often things happened, by name.
type counts = map[string]int

// scene is what the features and faults of a round work with. Each goroutine has its own random and did.
type scene struct {
	Command
	site    cluster.Site
	gateway httpapi.Client
	diary   *log.Logger // gets a line for each step of a fault

	ctx  context.Context // ends with the run
	fail context.CancelCauseFunc
	busy context.Context    // ends when the round's faults are over and the cluster has recovered
	rest context.CancelFunc // ends busy

	failures *check.Failures    // the failed requests of the load, in all rounds so far
	began    time.Time          // when the round's load began
	exempt   *[]check.Exemption // when its requests may fail; only injectFaults uses it until the load has ended

	logged  map[string]int64 // how much of each log has been checked, by path
	dropped map[string]bool  // the indexes that changeIndexes has ever dropped; any other must never be missing
	round   int              // counted from 0
	settled users            // the users of earlier rounds, which the load leaves alone; read-only
	metas   metas            // those of the settled users when the round began; read-only
	random  *rand.Rand
	did     counts
}

// await repeats try until it succeeds or returns errWrong, for at most --sync-timeout.
func await(s scene, what string, try func() error) (err error) {
	for range rig.Attempts(s.ctx, time.Now().Add(s.SyncTimeout), pollInterval) {
		err = try()
		if err == nil {
			return nil
		}
		if errors.Is(err, errWrong) {
			return fmt.Errorf("%s: %w", what, err)
		}
	}
	return cmp.Or(context.Cause(s.ctx), fmt.Errorf("%s: not within %v (--sync-timeout): %w", what, s.SyncTimeout, err))
}

// pause waits for d, and reports whether ctx is still running.
func pause(ctx context.Context, d time.Duration) bool { return rig.Sleep(ctx, d) == nil }

// upTo returns a random duration below limit.
func upTo(random *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(limit)))
}

const (
	didWrite = "writes of the load"
	didRead  = "gets, lists and counts of the load"

	didRefuse = "writes refused for a unique value"
	didFind   = "users found by a unique value"
)

// generations are the cluster's users. The first stays for the whole run; the others are those of the latest rounds.
type generations []users

const (
	keptRounds    = 2 // the users of earlier rounds are deleted, which bounds memory and disk space
	residentUsers = 3000
)

// turnOver creates the first generation, or deletes one that has expired. It also returns all remaining users.
func turnOver(s scene, kept generations) (generations, users, error) {
	var op string
	var batch users

	switch {
	case len(kept) == 0:
		op, batch = "create", users{}
		for i := range uint64(residentUsers) {
			u := workload.MakeUser(s.Seed<<32, i)
			u.Attributes = workload.MakeAttributes(i)
			if i%5 > 0 { // the two tags are sometimes equal
				tags := []string{fmt.Sprint("t", i%41), fmt.Sprint("t", i%43)}
				u = workload.Merge(u, workload.User{Attributes: patchOf(indexed{Tags: tags})})
			}
			batch[u.ID] = u
		}
		kept = generations{batch}
	case len(kept) > 1+keptRounds:
		op, batch = "delete", kept[1]
		kept = slices.Delete(kept, 1, 2)
	}

	c := target.NewClient(target.Service{URL: "http://" + s.site.Plan.HTTP}, 1, true, requestTimeout, time.Now())
	defer c.Close()
	c.HTTP.Timeout = requestTimeout

	for part := range slices.Chunk(slices.Collect(maps.Values(batch)), 100) {
		err := await(s, op+" users", func() error {
			results, err := target.PostWrites(c.HTTP, c.URL, op, part)
			for _, r := range results {
				repeated := r.Status == http.StatusConflict || r.Status == http.StatusNotFound
				if r.Status/100 != 2 && !repeated {
					return errors.New(target.StatusLine(r.Status))
				}
			}
			return err
		})
		if err != nil {
			return kept, nil, err
		}
	}

	all := users{}
	for _, generation := range kept {
		maps.Copy(all, generation)
	}
	return kept, all, nil
}

// featureRun is what a feature has left of a round.
type featureRun struct {
	did   counts
	check finalCheck
}

// playRound runs the load, the features and the faults, and checks the load's result. It returns the round's users,
// and a run for each feature even if it fails.
func playRound(s scene) (users, []featureRun, error) {
	flags := load.Flags{Records: s.Records, Size: 300, Seed: s.Seed + uint64(s.round), Connections: 512, KeepAlive: true,
		UsersSeed: s.Seed<<32 + uint64(s.round) + 1, Timeout: requestTimeout, Budget: requestTimeout,
		Settle: s.SyncTimeout, CheckTimeout: s.SyncTimeout, Out: s.site.Plan.Dir}
	service := target.Service{URL: "http://" + s.site.Plan.HTTP}
	job := load.NewJob(flags, load.NewWorkload(flags, "unique"), service, s.Rate, 0)
	job.Workload.Arrays = true
	job.Quiesce = func() error { return await(s, "return to full health", atRest(s)) }

	runs := make([]featureRun, len(features))
	var began time.Time
	var exempt []check.Exemption
	job.Script = func(_ context.Context, start, _ time.Time, _ chan<- load.Event) error {
		began = start
		s := s
		s.began, s.exempt = start, &exempt
		s.busy, s.rest = context.WithCancel(s.ctx)
		var workers sync.WaitGroup
		for i, f := range features {
			own := s
			own.did = counts{}
			own.random = rand.New(rand.NewPCG(s.Seed, uint64(s.round<<16+i)))
			workers.Go(func() {
				final, err := f.work(own)
				if err != nil {
					s.fail(fmt.Errorf("round %d: %s: %w", s.round+1, f.name, err))
				}
				runs[i] = featureRun{own.did, final}
			})
		}
		workers.Wait()
		return nil
	}

	outcome, err := load.Run(s.ctx, job)
	*s.failures = check.AddFailures(*s.failures, outcome, began, exempt)
	err = errors.Join(countSamples(outcome.Samples, s.did), err, context.Cause(s.ctx))
	if err != nil {
		return nil, runs, err
	}

	switch r := report.Assess(s.ctx, outcome, job, flags, time.Now()); {
	case r.Verdict.Code == check.ExitWrong:
		return nil, runs, errors.New(strings.Join(r.Verdict.Reasons, "; "))
	case len(r.Generator.Shortages) > 0:
		return nil, runs, fmt.Errorf("%w: %s", cluster.ErrOwn, r.Generator.Shortages[0])
	}

	return outcome.ReadBack.Users, runs, check.Contested(s.ctx, job, outcome)
}

// countSamples counts the load's successes. It fails on status 500, which a gateway sends only because of a bug.
func countSamples(samples []target.Sample, did counts) error {
	for _, s := range samples {
		switch {
		case s.Status == http.StatusInternalServerError:
			return fmt.Errorf("%s of %q: %s%s", s.Op.Kind, s.Op.User.ID, s.Err, s.Detail)
		case s.Taken != "":
			did[didRefuse]++
		case s.Phase != workload.PhaseRun || s.Status/100 != 2:
		case s.Op.Kind == workload.OpLookup:
			did[didFind] += len(s.Items)
		case s.Op.Kind == workload.OpGet || s.Op.Kind == workload.OpList || s.Op.Kind == workload.OpCount:
			did[didRead]++
		default:
			did[didWrite]++
		}
	}
	return nil
}
