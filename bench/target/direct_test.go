package target

import (
	"context"
	"strings"
	"testing"

	"tandem/bench/workload"
	"tandem/client"
)

func TestDirectErrorsBecomeSamples(t *testing.T) {
	for _, test := range []struct {
		err                    client.Error
		status                 int
		failed, timeout, wrong bool
	}{
		{err: client.Error{Class: client.ErrNotFound}, status: 404},
		{err: client.Error{Class: client.ErrPreconditionFailed}, status: 412},
		{err: client.Error{Class: client.ErrExists}, status: 409, wrong: true},
		{err: client.Error{Class: client.ErrInvalid}, status: 422, wrong: true},
		{err: client.Error{Class: client.ErrNotFound, Uncertain: true}, failed: true},
		{err: client.Error{Class: client.ErrUnavailable}, failed: true},
		{err: client.Error{Class: context.DeadlineExceeded}, failed: true, timeout: true},
	} {
		s := withDirectError(Sample{Op: workload.Operation{Kind: workload.OpUpdate}}, test.err)
		if s.Status != test.status || s.Failed != test.failed || s.Timeout != test.timeout || s.Wrong != "" != test.wrong {
			t.Errorf("%v: got %+v", test.err, s)
		}
	}
}

func TestCommandsForGatewaysRejectNodes(t *testing.T) {
	_, err := NewService("--target", "tandem://db-0:7400,db-1:7400", AccessFlags{}, DialectFlags{})
	if err == nil || !strings.Contains(err.Error(), "needs a gateway") {
		t.Errorf("got %v", err)
	}
}
