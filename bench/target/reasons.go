package target

import (
	"errors"
	"net"

	"tandem/bench/cluster"
)

// FailureReason is an error of a request without what differs from one to the next, so that equal failures are counted
// together: no URL, no port.
func FailureReason(err error) string {
	var op *net.OpError
	if errors.As(err, &op) && op.Err != nil {
		return op.Op + ": " + op.Err.Error()
	}
	if inner := errors.Unwrap(err); inner != nil {
		return inner.Error()
	}
	return err.Error()
}

// WithBlame puts before a reason whose it is, if it is not the target's.
func WithBlame(whose cluster.Party, why string) string {
	switch whose {
	case cluster.OfGenerator:
		return "this machine's own: " + why
	case cluster.OfNetwork:
		return "on the way: " + why
	}
	return why
}
