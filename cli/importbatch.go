package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"tandem/cli/backup"
	"tandem/cli/uniques"
	"tandem/cli/userfile/merge"
	"tandem/client/httpapi"
	"tandem/gateway/api"
	"tandem/wire/host"
)

// A batch is full when it reaches either limit.
const (
	maxBatchLines = 500
	maxBatchBytes = 2 << 20
)

// errInput marks an input that cannot be read any further.
var errInput = errors.New("cannot read the input")

// importLine is a user and the state of its import.
type importLine struct {
	fileUser
	state        lineState
	op           string
	condition    string // a precondition, as a member of the line's JSON object with a leading comma
	created      string // for a replace, the creation time from httpapi.CreatedValue; "" leaves it to the cluster
	maybeCreated bool   // an earlier attempt or an earlier import may have written the user
	lacksReplace bool   // the last attempt was a replace, which the gateway or the cluster does not have
	status       int    // the HTTP status that goes with reason
	reason       string // why the line was rejected
	warning      string // what may be wrong, if the line is not rejected
	taken        string // the unique field whose value another user had in the last attempt
	takenPath    string // the same, followed by the index if the value is an element

	match   lineMatch
	merges  bool          // the line is to be merged into its user, if that exists
	merged  []byte        // the user to send in place of Text
	preview *plannedWrite // what a dry run found that the merge would write
	private []string      // the cluster's private attributes, once the user has been read

	etag string // set by a bulk command, whose Text is a whole line of a batch with this precondition

	restored backup.User     // set by a restore, which sends a user again without a value that is taken
	yielded  []uniques.Value // those that were left out
}

// importBatch holds the lines of one batch request. The last batch is empty and has last or err set.
type importBatch struct {
	number  int
	lines   []importLine
	bytes   int
	ids     map[string]bool
	matches map[string]bool // by lookup.Value.Key
	values  map[string]bool // by uniques.Value.Key
	done    chan struct{}   // closed when every line has a final state
	last    bool            // the input was read to its end
	err     error
}

func newImportBatch(number int) importBatch {
	return importBatch{number: number, ids: map[string]bool{}, values: map[string]bool{},
		matches: map[string]bool{}, done: make(chan struct{})}
}

// cutBatches groups the input into batches. Lines with the same user id must be applied in file order. A batch
// therefore has at most one line per id, and is sent only after earlier batches with any of its ids have finished.
// It also waits for those with any of its unique values. Within a batch, the gateway gives a value to the first line.
func cutBatches(ctx context.Context, next userReader, askUnique func() ([]string, bool, error), flags importFlags,
	batches chan<- importBatch) {
	defer close(batches)

	batch := newImportBatch(0)
	var inFlight []importBatch
	var uniqueFields []string
	mustAsk := !flags.DryRun
	recent := map[uint64]int{}

	for {
		user, err := next()
		line := newImportLine(user, flags)
		if flags.matchField.Name != "" {
			prepareMatch(&line, flags, recent)
		}

		if err != nil || len(batch.lines) == maxBatchLines || batch.bytes >= maxBatchBytes || hasUser(&batch, &line) {
			if !submit(ctx, batches, batch) {
				return
			}
			inFlight = append(slices.DeleteFunc(inFlight, isBatchDone), batch)
			expected := len(batch.lines)
			batch = newImportBatch(batch.number + 1)
			batch.lines = make([]importLine, 0, expected)
		}

		if err != nil {
			batch.last = err == io.EOF
			if errors.Is(err, errNotPrivate) {
				batch.err = err
			} else if !batch.last {
				batch.err = fmt.Errorf("%w: %w", errInput, err)
			}
			submit(ctx, batches, batch)
			return
		}

		if mustAsk && len(batch.lines) == 0 { // the senders report a failure, which here affects only the order
			uniqueFields, _, err = askUnique()
			mustAsk = errors.Is(err, httpapi.ErrBusy) || errors.Is(err, httpapi.ErrUnreachable)
		}

		values := uniques.Values(uniqueFields, user.Text)
		if !awaitUser(ctx, inFlight, &line, values) {
			return
		}
		for _, v := range values {
			batch.values[v.Key] = true
		}

		batch.lines = append(batch.lines, line)
		batch.bytes += max(len(user.Text), len(user.Original))
		batch.ids[line.ID] = line.ID != ""
		if line.match.Key != "" {
			batch.matches[line.match.Key] = true
		}
	}
}

// createUser returns the write that imports a whole user.
func createUser(user fileUser, flags importFlags) importLine {
	// When resuming, users from line --first on may exist already, because the interrupted import finished its batches
	// out of order.
	line := importLine{fileUser: user, op: "create", maybeCreated: flags.First > 1 && flags.OnConflict == conflictFail}

	if flags.OnConflict == conflictReplace && !user.Change.Replaces {
		line.op = "replace"
	} else if flags.KeepCreated { // only a replace takes a time, so this one stands in for a create
		line.op, line.condition = "replace", `,"if_none_match":"*"`
	}
	if flags.KeepCreated {
		line.created = httpapi.CreatedValue(user.Created)
	}

	return line
}

// newImportLine returns the first step of importing a user, or the final state if there is nothing to send.
func newImportLine(user fileUser, flags importFlags) importLine {
	line := createUser(user, flags)
	readsFirst := user.OnlyChanges || user.Change.Replaces
	merges := readsFirst || flags.OnConflict == conflictMerge || (user.IsAdded && flags.isImplied)
	mustKeep := !flags.isImplied && (flags.OnConflict == conflictFail || flags.OnConflict == conflictSkip)
	isOffline := flags.DryRun && flags.Match == "" && (!merges || flags.From != "" && flags.isImplied)

	accident := ""
	if (user.IsAdded || replacesWithEdits(user)) && !flags.TrustEdits {
		accident = merge.Accident(user.Change, api.User{}, userOf(&line))
	}

	switch {
	case user.Malformed != nil:
		reject(&line, http.StatusBadRequest, user.Malformed.Error())
	case user.Invalid != nil:
		reject(&line, http.StatusUnprocessableEntity, user.Invalid.Error())
	case user.OnlyChanges && mustKeep && !merge.IsUntouched(user.Change):
		reject(&line, http.StatusUnprocessableEntity, "the line changes a user, so omit --on-conflict")
	case accident != "":
		reject(&line, http.StatusPreconditionFailed, "user "+line.ID+" "+accident+trustAdvice)
	case isOffline:
		line.state = lineCreated
	case readsFirst, flags.DryRun && merges:
		line.state, line.merges = lineUnread, true
	default:
		line.merges = merges
	}

	return line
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

func isBatchDone(batch importBatch) bool { return host.IsClosed(batch.done) }

// hasUser reports whether a batch has a line about the same user as another line.
func hasUser(batch *importBatch, line *importLine) bool {
	return batch.ids[line.ID] || batch.matches[line.match.Key]
}

// awaitUser waits until every batch that has a line's user or one of the values is done. It returns false if the import
// is canceled first.
func awaitUser(ctx context.Context, inFlight []importBatch, line *importLine, values []uniques.Value) bool {
	for _, batch := range inFlight {
		hasValue := slices.ContainsFunc(values, func(v uniques.Value) bool { return batch.values[v.Key] })
		if !hasValue && !hasUser(&batch, line) {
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
