package load

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"tandem/bench/cluster"
	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/bench/workload"
)

// phase is a sequence of operations and their schedule.
type phase struct {
	rig.Schedule
	Name     string
	Next     func(w workload.Workload, i, created uint64) (workload.Operation, uint64)
	Keys     []uint64 // if set, Next gets these instead of the numbers of the turns
	Workload workload.Workload
}

// generator is what a phase needs to send requests and report their samples.
type generator struct {
	client  target.Client
	clock   rig.Clock
	samples chan<- target.Sample
}

// drive starts the operations of a phase on schedule, without waiting for responses, until all have started or ctx
// ends. It then waits for the operations to finish, and returns the number of new users that they tried to create.
func drive(ctx context.Context, g generator, p phase) (created uint64) {
	for turn := range rig.Pace(ctx, g.clock, p.Schedule) {
		i := turn.Number
		if p.Keys != nil {
			i = p.Keys[i]
		}
		var op workload.Operation
		op, created = p.Next(p.Workload, i, created)
		go execute(g, p, op, turn)
	}
	return created
}

// execute performs one operation, and emits a sample for each of its requests.
func execute(g generator, p phase, op workload.Operation, turn rig.Turn) {
	defer turn.Done()

	var parts []workload.Operation
	switch op.Kind {
	case workload.OpPatch:
		patches := workload.Patches(op)
		parts = patches[:]
	case workload.OpSpend:
		parts = workload.Spenders(p.Workload, op)
	case workload.OpRace:
		parts = workload.Racers(p.Workload, op)
	default:
		send(g, p, op, turn)
		return
	}

	var senders sync.WaitGroup
	for _, part := range parts {
		senders.Go(func() { send(g, p, part, turn) })
	}
	senders.Wait()
}

// send performs an operation whose requests follow each other.
func send(g generator, p phase, op workload.Operation, turn rig.Turn) {
	isModify := op.Kind == workload.OpModify
	if isModify {
		op.Kind = workload.OpGet
	}

	s := target.Send(g.client, op, "", p.Workload.Records)
	s.Phase = p.Name
	s.Intended = turn.Due.Sub(g.client.Start)
	s.Queued = turn.Queued
	s.Cell = cellOf(op)
	g.samples <- s

	if isModify && s.Status == http.StatusOK {
		op.Kind = workload.OpUpdate
		update := target.Send(g.client, op, s.Tag, p.Workload.Records)
		update.Phase = p.Name
		update.Intended = update.Sent // the update could not start before the get returned
		update.Cell = s.Cell
		g.samples <- update
	}
}

// RetryPause is the delay before a failed request is repeated.
const RetryPause = 100 * time.Millisecond

// keysBelow returns the keys 0 to n-1.
func keysBelow(n uint64) []uint64 {
	keys := make([]uint64, n)
	for i := range keys {
		keys[i] = uint64(i)
	}
	return keys
}

// driveWithRetries performs a phase's operation for each key, and repeats the failed ones in rounds until the deadline.
// The first round runs even if the deadline has passed. driveWithRetries stops early if ctx ends. It
// returns the keys that never succeeded, and the users that were read, by ID.
func driveWithRetries(ctx context.Context, g generator, p phase, keys []uint64,
	deadline time.Time) ([]uint64, map[string]workload.User) {
	read := map[string]workload.User{}

	if len(keys) == 0 {
		return nil, read
	}

	for range rig.Attempts(ctx, deadline, RetryPause) {
		round := p
		round.Count = uint64(len(keys))
		round.Keys = keys

		samples := make(chan target.Sample, Workers)
		go func() {
			defer close(samples)
			drive(ctx, generator{g.client, g.clock, samples}, round)
		}()

		var failed []uint64
		attempted := 0
		for s := range samples {
			attempted++
			g.samples <- s

			if s.Failed {
				failed = append(failed, s.Op.Key)
			} else if s.Status == http.StatusOK {
				read[s.Read.ID] = s.Read
			}
		}

		keys = append(failed, keys[attempted:]...)
		if len(keys) == 0 {
			break
		}
	}

	return keys, read
}

// batchBytes is the approximate size limit of a batch request. With large users, a batch holds fewer of them to stay
// near the limit.
const batchBytes = 64 << 10

// createInBatches makes one attempt to create the users with the given keys, and returns the keys that failed or were
// not sent.
func createInBatches(ctx context.Context, g generator, p phase, keys []uint64) []uint64 {
	size := min(DefaultBatchSize, 1+batchBytes/max(1, workload.AddedBytes(p.Workload)))
	batches := slices.Collect(slices.Chunk(keys, size))

	var senders errgroup.Group
	senders.SetLimit(min(p.MaxInFlight, maxBatchesInFlight))
	for i := range batches {
		senders.Go(func() error {
			if ctx.Err() == nil {
				batches[i] = sendBatch(g, p, batches[i])
			}
			return nil
		})
	}
	_ = senders.Wait() // a failure is a sample, not an error

	return slices.Concat(batches...)
}

// sendBatch creates users in one request, emits a sample for each, and returns the keys to retry.
func sendBatch(g generator, p phase, keys []uint64) (retry []uint64) {
	c := g.client
	ops := make([]workload.Operation, len(keys))
	users := make([]workload.User, len(keys))
	for i, key := range keys {
		ops[i], _ = p.Next(p.Workload, key, 0)
		users[i] = ops[i].User
	}

	client := &http.Client{Timeout: c.Timeout, Transport: c.HTTP.Transport}
	sent := time.Since(c.Start)
	results, err := target.PostWrites(client, c.URL, workload.OpCreate, users)
	done := time.Since(c.Start)

	unsupported := c.Unsupported
	unsupported.Body = true // a batch result does not contain the user

	for i, op := range ops {
		// Retry a rejected user with a single create. A proxy may have rejected the request only because it was a
		// batch. If the user itself is invalid, the single create will report that.
		if err == nil && results[i].Status/100 == 4 {
			retry = append(retry, op.Key)
			continue
		}

		s := target.Sample{Op: op, Phase: p.Name, Intended: sent, Sent: sent, Done: done, Cell: cellOf(op)}
		if err != nil {
			s.Failed = true
			s.Blame = cluster.Blame(err)
			s.Err = target.FailureReason(err)
		} else {
			s.Status = results[i].Status
			response := target.Response{Header: http.Header{"Etag": {results[i].ETag}}, Unsupported: unsupported}
			s = target.ParseResponse(s, response, target.StatusLine(s.Status))
		}

		g.samples <- s
		if s.Failed {
			retry = append(retry, op.Key)
		}
	}

	return retry
}
