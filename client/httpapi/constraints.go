package httpapi

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"tandem/shard"
	"tandem/wire/api"
)

const constraintsPath = "/admin/unique/"

// constraintPoll is the pause between two requests of AwaitConstraint.
const constraintPoll = 100 * time.Millisecond

// ErrNoProgress means that the check or the drop of a constraint has stopped making progress.
var ErrNoProgress = errors.New("makes no progress")

// These let other modules name the results of the calls for indexes and constraints.
type (
	IndexChange      = api.IndexChange
	ConstraintStatus = api.ConstraintStatus
)

// CreateConstraint makes a field unique, or repeats the check of a constraint that is not verified. Indexes lists the
// constraints. Options follow the field, as in "email+ignore-case+per-group".
func CreateConstraint(c Client, field string) (api.IndexChange, error) {
	return decodeChange(send(c, request{method: http.MethodPut, path: constraintsPath + url.PathEscape(field)}))
}

// ForceConstraint is like CreateConstraint, but may remove all options that the field has.
func ForceConstraint(c Client, field string) (api.IndexChange, error) {
	path := constraintsPath + url.PathEscape(field) + "?force=true"
	return decodeChange(send(c, request{method: http.MethodPut, path: path}))
}

// ProjectConstraint is a dry run of CreateConstraint.
func ProjectConstraint(c Client, field string) (api.IndexChange, error) {
	path := constraintsPath + url.PathEscape(field) + "?dryRun=true"
	return decodeProjection(send(c, request{method: http.MethodPut, path: path, changesNothing: true}))
}

// DropConstraint begins to drop the constraint on a field.
func DropConstraint(c Client, field string) (api.IndexChange, error) {
	return decodeChange(send(c, request{method: http.MethodDelete, path: constraintsPath + url.PathEscape(field)}))
}

// AwaitConstraint waits for the end of a check or a drop, and returns the last state that it saw. Without an error,
// that is api.ConstraintVerified, api.ConstraintConflicts or api.ConstraintOff.
//
// revision is that of the change. It passes each state to report, unless that is nil. It gives up when the client's
// context ends, or after maxStall without progress: with ErrNoProgress, or with the error of the last request.
func AwaitConstraint(c Client, field string, revision uint64, maxStall time.Duration,
	report func(api.ConstraintStatus)) (api.ConstraintStatus, error) {
	var status api.ConstraintStatus

	for progressed := time.Now(); ; {
		all, err := decodeIndexes(send(c, request{method: http.MethodGet, path: indexesPath}))
		if err == nil && all.UniqueRevision >= revision { // an earlier revision does not show the change yet
			next := findConstraint(all.Unique, field)
			if next.Done != status.Done || next.State != status.State {
				progressed = time.Now()
			}
			status = next
			if report != nil {
				report(status)
			}
		}

		isStalled := time.Since(progressed) > maxStall
		switch {
		case status.State == api.ConstraintVerified, status.State == api.ConstraintConflicts,
			status.State == api.ConstraintOff:
			return status, nil
		case IsDenied(err), err != nil && isStalled:
			return status, err
		case isStalled:
			return status, stallError(field, status, all.Unreachable)
		}

		select {
		case <-c.ctx.Done():
			return status, c.ctx.Err()
		case <-time.After(constraintPoll):
		}
	}
}

// findConstraint returns the status to wait for, given a field with its options. A drop on the same field comes first,
// whatever its options, because that constraint refuses writes until its drop has ended.
func findConstraint(all []api.ConstraintStatus, field string) api.ConstraintStatus {
	found := api.ConstraintStatus{Field: field, State: api.ConstraintOff}
	for _, s := range all {
		if s.State == api.ConstraintDropping && shard.FieldOf(s.Field) == shard.FieldOf(field) {
			return s
		}
		if s.Field == field {
			found = s
		}
	}

	return found
}

// stallError returns an ErrNoProgress with all known causes.
func stallError(field string, status api.ConstraintStatus, unreachable []api.NodeFailure) error {
	causes := ""
	if len(status.Waiting) > 0 {
		causes = fmt.Sprintf(": it waits for shards %v", status.Waiting)
	}
	if status.Error != "" {
		causes += "; " + status.Error
	}
	for _, failed := range unreachable {
		causes += "; " + failed.Node + ": " + failed.Reason
	}

	return fmt.Errorf("the constraint on %s %w%s", field, ErrNoProgress, causes)
}
