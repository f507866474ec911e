package cli

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/google/uuid"

	"tandem/gateway/api"
)

// A batch is full when it reaches either limit.
const (
	maxBatchLines = 500
	maxBatchBytes = 2 << 20
)

// importLine is a user and the state of its import.
type importLine struct {
	fileUser
	op           string
	maybeCreated bool   // an earlier attempt or an earlier import may have created the user
	status       int    // the final HTTP status; 0 while pending
	reason       string // why it was rejected
}

// importBatch holds the lines of one batch request. The last batch is empty and has last or err set.
type importBatch struct {
	number int
	lines  []importLine
	bytes  int
	ids    map[string]bool
	done   chan struct{} // closed when every line has a final status
	last   bool          // the input was read to its end
	err    error
}

func newImportBatch(number int) importBatch {
	return importBatch{number: number, ids: map[string]bool{}, done: make(chan struct{})}
}

// cutBatches groups the input into batches, starting at --first. Lines about the same user are applied in file order:
// a batch has at most one of them, and waits for the batch with the previous one.
func cutBatches(ctx context.Context, next userReader, flags importFlags, batches chan<- importBatch) {
	defer close(batches)

	// The interrupted import may have completed lines beyond --first.
	resumed := flags.First > 1 && flags.OnConflict == "fail"
	batch := newImportBatch(0)
	var inFlight []importBatch

	for {
		user, err := next()
		if err == nil && user.line < flags.First {
			continue
		}
		user, id := withID(user)

		if err != nil || len(batch.lines) == maxBatchLines || batch.bytes >= maxBatchBytes || batch.ids[id] {
			if !submit(ctx, batches, batch) {
				return
			}
			inFlight = append(slices.DeleteFunc(inFlight, isBatchDone), batch)
			batch = newImportBatch(batch.number + 1)
		}

		if err != nil {
			batch.last = err == io.EOF
			if !batch.last {
				batch.err = fmt.Errorf("read the input: %w", err)
			}
			submit(ctx, batches, batch)
			return
		}

		if !awaitUser(ctx, inFlight, id) {
			return
		}

		line := importLine{fileUser: user, op: "create", maybeCreated: resumed}
		if user.malformed != nil {
			line.status = http.StatusBadRequest
			line.reason = user.malformed.Error()
		}
		batch.lines = append(batch.lines, line)
		batch.bytes += len(user.text)
		batch.ids[id] = id != ""
	}
}

// submit hands a batch to a sender. It returns false if the import is canceled first.
func submit(ctx context.Context, batches chan<- importBatch, batch importBatch) bool {
	select {
	case batches <- batch:
		return true
	case <-ctx.Done():
		return false
	}
}

func isBatchDone(batch importBatch) bool {
	select {
	case <-batch.done:
		return true
	default:
		return false
	}
}

// awaitUser waits for the batches that contain a user. It returns false if the import is canceled first.
func awaitUser(ctx context.Context, inFlight []importBatch, id string) bool {
	for _, batch := range inFlight {
		if !batch.ids[id] {
			continue
		}

		select {
		case <-batch.done:
		case <-ctx.Done():
			return false
		}
	}

	return true
}

// withID returns a user and its id, which is empty for an invalid line. A missing id is derived from the line's number
// and text, so that retries and repeated imports create the user only once.
func withID(user fileUser) (fileUser, string) {
	var fields struct {
		ID jsontext.Value `json:"id"`
	}
	if user.malformed != nil || user.text.Kind() != '{' || json.Unmarshal(user.text, &fields) != nil {
		return user, ""
	}

	if fields.ID != nil {
		id, _ := jsontext.AppendUnquote(nil, fields.ID)
		return user, string(id)
	}

	// An Idempotency-Key cannot contain a space, so no client's key yields the same id.
	seed := fmt.Appendf(nil, "%d %s", user.line, user.text)
	id := uuid.NewHash(sha256.New(), api.IDNamespace, seed, 8).String()

	separator := ","
	if rest := bytes.TrimSpace(user.text[1:]); rest[0] == '}' {
		separator = ""
	}
	user.text = append(fmt.Appendf(nil, "{\"id\":%q%s", id, separator), user.text[1:]...)

	return user, id
}
