package main

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"tandem/bench/cluster"
)

// loadBytes is about the size of a batch of the load phase, where users are large.
const loadBytes = 64 << 10

// offersBatches tells whether a target is a gateway of Tandem that takes batches. No other service is sent one: it
// might take it for a user.
func offersBatches(c client) bool {
	ctx, cancel := context.WithTimeout(context.Background(), c.timeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodOptions, c.target+batchPath, nil)
	if err != nil {
		return false
	}
	said, err := c.http.Do(r)
	if err != nil {
		return false
	}
	said.Body.Close()
	return said.Header.Get("Tandem-Nodes-Touched") != "" && strings.Contains(said.Header.Get("Allow"), http.MethodPost)
}

// loadInBatches does the creates of a phase for some keys in batches, once, and returns the keys that have failed or
// were not asked for.
func loadInBatches(g generator, p phase, keys []uint64) (left []uint64) {
	size, workers := min(fillBatch, 1+loadBytes/max(1, p.Workload.Size)), min(p.Closed, mostBatches)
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
	way := &http.Client{Timeout: c.timeout, Transport: c.http.Transport}
	c.lacks.Body = true // the answer to a line does not show the user
	for keys := range batches {
		if isClosed(c.Early) {
			left = append(left, keys...)
			continue
		}
		ops, users := make([]operation, len(keys)), make([]user, len(keys))
		for i, key := range keys {
			ops[i], _ = p.Next(p.Workload, key, 0)
			users[i] = ops[i].User
		}
		sent := time.Since(c.begin)
		lines, err := postCreates(way, c.target, users)
		done := time.Since(c.begin)
		for i, op := range ops {
			if err == nil && lines[i].Status/100 == 4 { // a proxy may refuse batches; a single create tells what is wrong
				left = append(left, op.Key)
				continue
			}
			s := sample{Op: op, Phase: p.Name, Intended: sent, Sent: sent, Done: done, Cell: cellOf(op)}
			if err != nil {
				s.Failed, s.Whose, s.Err = true, cluster.Blame(err), reasonOf(err)
			} else {
				s.Status = lines[i].Status
				s = understand(s, answer{http.Header{"Etag": {lines[i].ETag}}, nil, c.lacks}, statusOf(s.Status))
			}
			if g.samples <- s; s.Failed {
				left = append(left, op.Key)
			}
		}
	}
	failed <- left
}
