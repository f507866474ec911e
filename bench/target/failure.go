package target

import (
	"errors"
	"net"

	"tandem/bench/cluster"
)

// ErrUnreachable means that the target returned no usable response.
var ErrUnreachable = errors.New("target unreachable")

// FailureReason describes a request error without its URL or port, so that equal failures are counted together.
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

// WithBlame prefixes a failure reason with "local error" or "network error", unless the target caused the failure.
func WithBlame(party cluster.Party, reason string) string {
	switch party {
	case cluster.OfGenerator:
		return "local error: " + reason
	case cluster.OfNetwork:
		return "network error: " + reason
	}
	return reason
}
