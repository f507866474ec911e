package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/go-json-experiment/json"

	"tandem/gateway/api"
	"tandem/gateway/client"
)

// errNoProgress ends an import whose lines keep failing although the gateway responds.
var errNoProgress = errors.New("requests keep timing out")

// sendBatches imports one batch after another and passes each to results. It sends nil when it ends.
func sendBatches(ctx context.Context, gateway client.Client, flags importFlags, batches <-chan importBatch,
	results chan<- *importBatch) {
	for {
		var batch importBatch
		var more bool
		select {
		case batch, more = <-batches:
		case <-ctx.Done(): // the input may be an idle pipe
		}
		if !more {
			results <- nil
			return
		}

		if err := sendLines(gateway, batch.lines, flags.OnConflict); err != nil {
			batch.err = err
		}
		if batch.err == nil {
			close(batch.done)
		}
		results <- &batch
	}
}

// sendLines sends lines until each has a final status. Under overload this can take many attempts, so only attempts
// that finish no line count toward maxRetries.
func sendLines(gateway client.Client, lines []importLine, onConflict string) error {
	remaining := len(lines)
	stalled := 0

	for attempt := 0; ; attempt++ {
		pending, uncertain := pendingLines(lines)
		if len(pending) == 0 {
			return nil
		}
		if len(pending) < remaining {
			remaining = len(pending)
			stalled = 0
		}
		if attempt > 0 && uncertain {
			time.Sleep(retryDelay)
		}

		err := postLines(gateway, pending)
		if stalled == maxRetries || errors.Is(err, client.ErrPermanent) {
			return cmp.Or(err, errNoProgress)
		}
		stalled++

		var conflicts []*importLine
		for _, line := range pending {
			planRetry(line, onConflict)
			if line.status == http.StatusConflict && line.maybeCreated && onConflict == "fail" {
				conflicts = append(conflicts, line)
			}
		}
		resolveConflicts(gateway, conflicts)
	}
}

// pendingLines returns the lines without a final status, and whether any of them may already have been applied.
func pendingLines(lines []importLine) (pending []*importLine, uncertain bool) {
	for i := range lines {
		if line := &lines[i]; line.status == 0 {
			pending = append(pending, line)
			uncertain = uncertain || line.maybeCreated
		}
	}

	return pending, uncertain
}

// postLines sends lines as one batch request and records the response to each.
func postLines(gateway client.Client, lines []*importLine) error {
	var body bytes.Buffer
	for _, line := range lines {
		fmt.Fprintf(&body, "{\"op\":%q,\"user\":%s}\n", line.op, line.text)
	}

	results, err := client.PostBatch(gateway, &body, len(lines))
	for i, result := range results {
		line := lines[i]
		line.status = result.Status
		line.reason = result.Problem.Detail
		for _, e := range result.Problem.Errors {
			line.reason += "; " + e.Field + ": " + e.Detail
		}
	}

	return err
}

// planRetry resets the status of a line that must be sent again, and chooses its next operation.
func planRetry(line *importLine, onConflict string) {
	switch {
	case line.status == 0 || line.status == http.StatusServiceUnavailable:
		line.maybeCreated = true
	case line.status == http.StatusConflict && onConflict == "replace":
		line.op = "update"
	case line.status == http.StatusNotFound && line.op == "update": // deleted in the meantime
		line.op = "create"
	default:
		return
	}

	line.status = 0
}

// resolveConflicts handles conflicts that an earlier attempt may have caused. A line counts as created if the stored
// user equals it, and stays rejected if not. If the user cannot be read, the line is sent again.
func resolveConflicts(gateway client.Client, lines []*importLine) {
	for chunk := range slices.Chunk(lines, api.MaxIDs) {
		wanted := make([]api.User, len(chunk))
		query := url.Values{}
		for i, line := range chunk {
			_ = json.Unmarshal(line.text, &wanted[i]) // the gateway has already validated it
			query.Add("id", wanted[i].ID)
		}

		page, err := client.ListUsers(gateway, query)
		stored := map[string]api.User{}
		for _, text := range page.Users {
			var user api.User
			err = cmp.Or(err, json.Unmarshal(text, &user))
			stored[user.ID] = user
		}

		for i, line := range chunk {
			user, found := stored[wanted[i].ID]
			switch {
			case err != nil || !found:
				line.status = 0
			case user == wanted[i]:
				line.status = http.StatusCreated
				line.reason = ""
			}
		}
	}
}
