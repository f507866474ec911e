package client

import (
	"cmp"
	"context"
	"errors"

	"tandem/shard"
)

// A batch is sent in parts, one after another. A part is small enough that it does not delay the cluster's other
// requests. A write costs 1, plus 1 for every bytesPerCost bytes.
const (
	maxPartCost  = 192
	bytesPerCost = 512
)

// Result is the result of one write of a batch.
type Result struct {
	ID   string // the user's id, even if the write failed
	ETag string // the user's new ETag; empty after a delete or an error
	Err  error
}

// Batch runs any number of writes, much faster than one by one. It returns a result for each, in order, and the error
// of the first that failed.
//
// A batch is not a transaction: each write succeeds or fails on its own. Writes of the same user run in order. Once the
// cluster has been unavailable for a whole part of the batch, the remaining writes fail without being tried.
func (c Client) Batch(ctx context.Context, ops ...Op) ([]Result, error) {
	results := make([]Result, len(ops))
	var outage error // once it is set, no further part is sent

	for start := 0; start < len(ops); {
		part := ops[start : start+partSize(ops[start:])]
		partResults := results[start : start+len(part)]
		start += len(part)

		// An invalid write is a part of its own, and reports its own error even during an outage.
		switch {
		case part[0].kind == noWrite:
			partResults[0].Err = invalid("expected an Op from OpCreate, OpUpdate, OpReplace or OpDelete")
		case part[0].err != nil:
			partResults[0].Err = part[0].err
		case outage != nil:
			failAll(partResults, outage)
		default:
			c.transport.writeAll(ctx, part, partResults)
			for i := range partResults {
				partResults[i].Err = publicError(ctx, c.life, partResults[i].Err)
			}
			outage = outageOf(partResults)
		}
	}

	var first error
	for i := range results {
		results[i].ID = ops[i].record.ID
		first = cmp.Or(first, results[i].Err)
	}

	return results, first
}

func costOf(op *Op) int {
	operations := len(op.operations.Increment) + len(op.operations.Add) + len(op.operations.Remove)

	return 1 + (shard.RecordText(&op.record)+operations+len(op.filter))/bytesPerCost
}

// partSize returns how many writes from the front of ops can be sent together. They are valid and have different users,
// so that any of them can be retried without overtaking another. An invalid write is a part of its own.
func partSize(ops []Op) int {
	users := map[string]bool{}
	cost := 0
	for i := range ops {
		op := &ops[i]
		cost += costOf(op)
		isInvalid := op.kind == noWrite || op.err != nil
		if isInvalid || users[op.record.ID] || cost > maxPartCost {
			return max(i, 1)
		}
		users[op.record.ID] = true
	}

	return len(ops)
}

// outageOf returns the error for the rest of a batch if the cluster was unavailable for all writes of a part, and
// otherwise nil. A single write does not count, because only its shard may be down, and neither does an uncertain one,
// which may not have been retried.
func outageOf(results []Result) error {
	if len(results) == 1 {
		return nil
	}
	for _, result := range results {
		if !errors.Is(result.Err, ErrUnavailable) || errors.Is(result.Err, ErrUncertain) {
			return nil
		}
	}

	return results[0].Err
}

func failAll(results []Result, err error) {
	for i := range results {
		results[i].Err = err
	}
}
