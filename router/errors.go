package router

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"tandem/wire"
)

// The error of a failed request wraps one of the following errors, and also the cause of the failure.
var (
	// ErrDeadline means that the deadline passed.
	ErrDeadline = errors.New("no response within the deadline")

	// ErrUnavailable means that the request was abandoned early, because no replica can serve it.
	ErrUnavailable = errors.New("no replica is available")

	// ErrRejected means that a node rejected the request, or would if it were sent, and a retry would not help.
	ErrRejected = errors.New("a node rejected the request")
)

// ErrAbandoned is a class of ErrDeadline: the deadline was brought forward because of Wave.HasLeft.
var ErrAbandoned = errors.New("abandoned")

// ErrUnsupported is a class of ErrRejected: the write needs a protocol version that is not active (rule R22).
var ErrUnsupported = errors.New("unsupported")

// ErrNotAttempted is the cause of failure of a request whose deadline passed before the first attempt.
var ErrNotAttempted = errors.New("the request was not sent to any node")

// errUnfinished is the cause of failure of an operation whose deadline passed between two of its steps.
var errUnfinished = errors.New("a unique value is contended, or its constraint is changing")

// Error classes. A classified error (see below) matches one or more of them in errors.Is.
var (
	errLink           = errors.New("link failure")       // the node did not respond at all
	errNotSent        = errors.New("not sent")           // the frame certainly did not leave the gateway
	errPersistent     = errors.New("persistent failure") // the node has long been unreachable or unable to serve
	errOutdated       = errors.New("views are changing") // the node may know of later views than a survey names
	errClusterUnknown = errors.New("cluster unknown")    // the node or the gateway has no cluster yet
)

// The classes of errors that end a filtered count or list immediately, because every replica would return the same
// error.
var (
	// ErrNoIndex means that the cluster lacks the index that a filter needs, or that a node is too old for any.
	ErrNoIndex = errors.New("no index")

	// ErrTooMany means that more than shard.MaxEmailMatches users of one shard have the filter's email, or that a
	// scan is cheaper than the indexes of a search.
	ErrTooMany = errors.New("too many matches")
)

// ErrBackfilling is the class of errors from a replica that is still building a filter's index.
var ErrBackfilling = errors.New("backfilling")

// rejectionClasses maps the error codes with which a node can reject a count or a list to their error classes. Building
// an index (a backfill) counts as a persistent failure, since it takes far longer than a request's deadline.
var rejectionClasses = map[wire.Code][]error{
	wire.BadRequest:  {ErrRejected},
	wire.Stuck:       {errPersistent},
	wire.Outdated:    {errOutdated},
	wire.NoIndex:     {ErrNoIndex},
	wire.Backfilling: {ErrBackfilling, errPersistent},
	wire.TooMany:     {ErrTooMany},
}

// IsFinal reports whether err, from a count or a list, is an error that every replica would return, so that a retry is
// pointless.
func IsFinal(err error) bool {
	return errors.Is(err, ErrNoIndex) || errors.Is(err, ErrTooMany) || errors.Is(err, ErrRejected)
}

// UnreachableText describes a node that has had no connection for longer than unreachableAfter. A time follows it, not
// a duration, so that the text stays the same throughout an outage.
const UnreachableText = "has been unreachable since"

// notMemberText describes a node whose number (slot) is now unused or belongs to another node.
const notMemberText = "is not one of the cluster's nodes"

// classified is an error that also matches its classes in errors.Is. The classes are left out of the error's text,
// which REST clients see.
type classified struct {
	error
	classes []error
}

// Is reports whether the error belongs to a class.
func (e classified) Is(class error) bool { return slices.Contains(e.classes, class) }

// Unwrap returns the underlying error.
func (e classified) Unwrap() error { return e.error }

// FailureError returns the error of a request that got no response. expired says whether its deadline has passed.
func FailureError(expired bool, cause error) error {
	if expired {
		return fmt.Errorf("%w: %w", ErrDeadline, cause)
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, cause)
}

// disconnectedError returns the error for requests to a node that has no connection.
func disconnectedError(down downtime, cause error) error {
	route := down.route
	if dial, ok := errors.AsType[*net.OpError](cause); ok && dial.Addr != nil && dial.Addr.String() == route.Address {
		cause = dial.Err // do not repeat the address
	}

	// Dials alternate between the roster's address and the one in the settings, which may be a former one.
	node := route.Name
	if address := cmp.Or(down.known, route.Address); address != "" {
		node += " (" + address + ")"
	}
	if down.known != "" && down.known != route.Address {
		cause = fmt.Errorf("also tried %s: %w", route.Address, cause)
	}

	state := "cannot be reached"
	classes := []error{errLink, errNotSent}
	if down.isPersistent {
		state = UnreachableText + " " + down.since.UTC().Format(time.DateTime) + " UTC"
		classes = append(classes, errPersistent)
	}
	return classified{fmt.Errorf("%s %s: %w", node, state, cause), classes}
}

// tooLargeError reports that a request of some size was not sent, because no node would accept it (rule R126).
func tooLargeError(size int) error {
	return classified{fmt.Errorf("%w, found %d; the key in a filter counts once for each of its values, so compare "+
		"a long key with fewer", wire.ErrTooLarge, size), []error{ErrRejected}}
}

// notMemberError reports that a request was meant for a node that has left the cluster.
func notMemberError(node string) error {
	return classified{errors.New(node + " " + notMemberText), []error{errLink, errNotSent}}
}

// queueFullError reports that a queue on the way to a node had no room.
func queueFullError(node string) error {
	return classified{errors.New("too many requests are queued for " + node), []error{errLink, errNotSent}}
}

// justConnectedError reports that a request was queued before the handshake had told what it must carry.
func justConnectedError(node string) error {
	return classified{errors.New("the connection to " + node + " has only just opened"), []error{errLink, errNotSent}}
}

// timeoutError reports that a node did not respond in time.
func timeoutError(node string) error {
	return classified{errors.New(node + " is not responding"), []error{errLink}}
}

// stalledError replaces timeoutError when the gateway itself has stalled, because the node may then be healthy.
func stalledError(node string) error {
	return classified{errors.New("this gateway stalled while waiting for " + node), []error{errLink}}
}
