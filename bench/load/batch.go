package load

import (
	"net/http"
	"slices"
	"time"

	"tandem/bench/cluster"
	"tandem/bench/shutdown"
	"tandem/bench/target"
	"tandem/bench/workload"
)

// loadBytes is about the size of a batch of the load phase, where users are large.
const loadBytes = 64 << 10

// loadInBatches does the creates of a phase for some keys in batches, once, and returns the keys that have failed or
// were not asked for.
func loadInBatches(g generator, p phase, keys []uint64) (left []uint64) {
	size, workers := min(DefaultBatchSize, 1+loadBytes/max(1, p.Workload.Size)), min(p.Closed, mostBatches)
	batches, failed := make(chan []uint64), make(chan []uint64, workers)
	for range workers {
		go loadBatches(g, p, batches, failed)
	}
	for some := range slices.Chunk(keys, size) {
		batches <- some
	}
	close(batches)
	for range workers {
		left = append(left, <-failed...)
	}
	return left
}

// loadBatches is a goroutine that sends batches of creates, and a sample for each line. In the end it sends the keys
// that are left.
func loadBatches(g generator, p phase, batches <-chan []uint64, failed chan<- []uint64) {
	c, left := g.client, []uint64(nil)
	way := &http.Client{Timeout: c.Timeout, Transport: c.HTTP.Transport}
	c.Unsupported.Body = true // the answer to a line does not show the user
	for keys := range batches {
		if shutdown.Requested(c.Early) {
			left = append(left, keys...)
			continue
		}
		ops, users := make([]workload.Operation, len(keys)), make([]workload.User, len(keys))
		for i, key := range keys {
			ops[i], _ = p.Next(p.Workload, key, 0)
			users[i] = ops[i].User
		}
		sent := time.Since(c.Start)
		lines, err := target.PostBatch(way, c.URL, users)
		done := time.Since(c.Start)
		for i, op := range ops {
			if err == nil && lines[i].Status/100 == 4 { // a proxy may refuse batches; a single create tells what is wrong
				left = append(left, op.Key)
				continue
			}
			s := target.Sample{Op: op, Phase: p.Name, Intended: sent, Sent: sent, Done: done, Cell: cellOf(op)}
			if err != nil {
				s.Failed, s.Blame, s.Err = true, cluster.Blame(err), target.FailureReason(err)
			} else {
				s.Status = lines[i].Status
				s = target.ParseResponse(s, target.Response{Header: http.Header{"Etag": {lines[i].ETag}}, Body: nil,
					Unsupported: c.Unsupported}, target.StatusLine(s.Status))
			}
			if g.samples <- s; s.Failed {
				left = append(left, op.Key)
			}
		}
	}
	failed <- left
}
