package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"tandem/cli/uniques"
	"tandem/client/httpapi"
	"tandem/shard"
)

// errNoProgress ends an import whose lines keep failing although the gateway responds.
var errNoProgress = errors.New("requests keep timing out at the gateway")

var errNoTimes = fmt.Errorf("--keep-created needs a gateway and a cluster with protocol version %d active",
	shard.AttributesSince)

// maxLookup limits how many users one request looks up by id. Even with the longest ids, the request's URL then fits in
// the 8 KiB that proxies allow.
const maxLookup = 50

// quickRequest is the threshold for growing requests: after one succeeds within this time, the next may send or fetch
// twice as much.
const quickRequest = requestTimeout / 5

// sender is how one goroutine of an import, a restore or a bulk command sends its batches.
type sender struct {
	post     func(httpapi.Client, []*importLine, importFlags) error // leaves the lines pending that are to be sent again
	flags    importFlags
	note     func(string)
	patience time.Duration // how long a gateway may be unreachable

	size    int // how many bytes of users a request may carry; it adapts to the speed of the network
	maxSize int // an HTTP 413 response lowers it
}

// senders are the channels of some goroutines that send batches to a gateway.
type senders struct {
	batches chan importBatch // closing it ends the senders
	results chan importBatch // the finished batches; closed when all senders have ended
	notes   chan string      // messages for the user
}

// startSenders starts n senders, which also end with ctx. The caller must receive their results and notes.
func startSenders(ctx context.Context, n int, gateway httpapi.Client, flags importFlags) senders {
	pool := senders{make(chan importBatch), make(chan importBatch), make(chan string)}

	var running sync.WaitGroup
	running.Add(n)
	for range n {
		go sendBatches(ctx, gateway, flags, pool, &running)
	}
	go func() {
		running.Wait()
		close(pool.results)
	}()

	return pool
}

// sendBatches is one sender. It imports one batch after another.
func sendBatches(ctx context.Context, gateway httpapi.Client, flags importFlags, pool senders,
	running *sync.WaitGroup) {
	defer running.Done()
	s := sender{postLines, flags, func(note string) { pool.notes <- note }, requestTimeout, maxBatchBytes, maxBatchBytes}

	for {
		var batch importBatch
		var more bool
		select {
		case batch, more = <-pool.batches:
		case <-ctx.Done(): // if reading the input blocks on an idle pipe, the batches channel is never closed
		}
		if !more {
			return
		}

		err := identify(gateway, batch.lines, flags)
		if err == nil && flags.matchField.Name != "" {
			err = matchLines(gateway, batch, flags)
		}
		if err == nil && !flags.TrustEdits {
			err = rejectDamaged(gateway, batch.lines)
		}

		writer := gateway
		for round := 0; err == nil; round++ {
			if flags.DryRun {
				acceptLines(batch.lines)
			} else {
				err = sendLines(context.WithoutCancel(ctx), &s, writer, batch.lines)
			}

			open := unreadLines(batch.lines, flags)
			if err != nil || len(open) == 0 || round == maxMergeRounds {
				break
			}
			writer, err = planMerges(gateway, open, flags)
		}

		if err != nil {
			batch.err = err
			for _, line := range unreadLines(batch.lines, flags) {
				line.state = linePending // unfinished, not rejected
			}
		}
		if batch.err == nil {
			close(batch.done)
		}
		pool.results <- batch
	}
}

// acceptLines counts the pending lines of a dry run as written.
func acceptLines(lines []importLine) {
	for _, line := range pendingLines(lines) {
		line.state = lineCreated
		if line.merged != nil {
			line.state = lineChanged
		}
	}
}

// sendLines sends lines until each has a final state. Under overload this can take many attempts, so only attempts
// that advance no line count toward maxRetries. Once ctx has ended, it finishes the attempt, but repeats none.
func sendLines(ctx context.Context, s *sender, gateway httpapi.Client, lines []importLine) error {
	remaining, stalled := len(lines), 0
	reached := time.Now()

	for pending := pendingLines(lines); len(pending) > 0; pending = pendingLines(lines) {
		if len(pending) < remaining {
			remaining, stalled = len(pending), 0
		}

		taken, sent := takeLines(pending, s.size)
		start := time.Now()
		err := s.post(gateway, taken, s.flags)
		if httpapi.MayBeTooSlow(err) {
			s.size = sent / 4
		} else if err == nil && time.Since(start) < quickRequest {
			s.size = min(2*max(s.size, sent), s.maxSize)
		}

		switch {
		case errors.Is(err, httpapi.ErrTooLarge) && len(taken) > 1:
			s.size, s.maxSize = sent/2, sent/2
			s.note("a request was too large for the gateway or its proxy, so batches are now smaller")
			continue
		case errors.Is(err, httpapi.ErrTooLarge):
			reject(taken[0], http.StatusRequestEntityTooLarge, err.Error())
			continue
		case !errors.Is(err, httpapi.ErrUnreachable):
			reached = time.Now()
		case time.Since(reached) > s.patience:
			return err
		default:
			s.note(unreachableNote(err))
		}

		isFinal := errors.Is(err, httpapi.ErrPermanent) || errors.Is(err, errNoTimes)
		if stalled == maxRetries || isFinal || (err != nil && ctx.Err() != nil) {
			return cmp.Or(err, errNoProgress)
		}
		if err != nil || !slices.ContainsFunc(taken, hasYielded) {
			stalled++
		}

		if err != nil || slices.ContainsFunc(taken, isBusy) {
			time.Sleep(s.patience / maxRetries)
		}
	}

	return nil
}

func hasYielded(line *importLine) bool { return line.state == linePending && line.taken != "" }

func isBusy(line *importLine) bool { return line.status == http.StatusServiceUnavailable }

// unreachableNote returns the message for a gateway that does not accept connections. Import and export keep retrying
// for a while, because the gateway may be starting.
func unreachableNote(err error) string {
	return fmt.Sprintf("%v; check --gateway (retrying for up to %v)", err, requestTimeout)
}

// pendingLines returns the lines without a final state.
func pendingLines(lines []importLine) (pending []*importLine) {
	for i := range lines {
		if line := &lines[i]; line.state == linePending {
			pending = append(pending, line)
		}
	}

	return pending
}

// bodyOf returns the user that a line sends.
func bodyOf(line *importLine) []byte {
	if line.merged != nil {
		return line.merged
	}
	return line.Text
}

// takeLines returns the first lines that fit in limit bytes, but at least one, and their size.
func takeLines(lines []*importLine, limit int) (taken []*importLine, size int) {
	for i, line := range lines {
		if i > 0 && size+len(bodyOf(line)) > limit {
			return lines[:i], size
		}
		size += len(bodyOf(line))
	}

	return lines, size
}

// postLines sends lines as one batch request, and records the response to each. It uses no idempotency key, which the
// nodes would have to remember for every user.
func postLines(gateway httpapi.Client, lines []*importLine, flags importFlags) error {
	const envelope = 64 // about the bytes around a user

	var body bytes.Buffer
	_, size := takeLines(lines, maxBatchBytes)
	body.Grow(size + envelope*len(lines))
	for _, line := range lines {
		fmt.Fprintf(&body, `{"op":%q,"user":%s`, line.op, bodyOf(line))
		if line.op == "replace" && line.created != "" {
			body.WriteString(`,"created":` + line.created)
		}
		body.WriteString(line.condition + "}\n")
	}

	results, err := httpapi.PostBatch(gateway, &body, len(lines))
	for i, result := range results {
		line := lines[i]
		line.state, line.status = stateAfter(result), result.Status
		line.lacksReplace = line.op == "replace" && httpapi.LacksReplace(result)
		line.reason, line.taken = result.Problem.Detail, result.Problem.Field
		line.takenPath = line.taken
		for _, e := range result.Problem.Errors {
			if line.state == lineTaken { // the detail has said it all
				line.takenPath = e.Field
			} else {
				line.reason += "; " + strings.TrimPrefix(e.Field+": "+e.Detail, ": ")
			}
		}
	}
	if errors.Is(err, httpapi.ErrPermanent) {
		return err
	}

	for _, line := range lines {
		planRetry(line, flags)
		if flags.KeepCreated && line.lacksReplace {
			err = errNoTimes // a create in place of the replace would give the user a wrong time
		}
	}

	return err
}

// planRetry resets the state of a line that must be sent again, and chooses its next operation. Where replace is
// not available, create and update stand in for it. Both are refused there for a user that has attributes.
func planRetry(line *importLine, flags importFlags) {
	switch {
	case isUncertain(line):
		line.maybeCreated = true
	case line.lacksReplace && strings.Contains(line.condition, `"if_match"`):
		line.op = "update"
	case line.lacksReplace:
		line.op = "create"
	case line.state == lineUnmet && flags.KeepCreated && !line.merges: // report it as a create would
		line.state = lineExists
		line.status, line.reason = http.StatusConflict, "user "+line.ID+" already exists"
		return
	case line.state == lineTaken && line.restored.Exists():
		value, isNamed := uniques.At(line.Text, line.taken, line.takenPath)
		if !isNamed { // without the element's index, the user would lose its whole array
			line.state = lineRejected
			return
		}
		line.Text, line.yielded = uniques.Without(line.Text, value), append(line.yielded, value)
	case line.state == lineExists && flags.OnConflict == conflictReplace:
		line.op = "update"
	case line.status == http.StatusNotFound && line.op == "update": // deleted in the meantime
		line.op = "create"
	default:
		return
	}

	line.state = linePending
}
