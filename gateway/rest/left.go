package rest

import (
	"cmp"
	"fmt"

	"tandem/gateway/admission"
	"tandem/gateway/api"
	"tandem/gateway/front"
)

// statusAbandoned stands for 503 in metrics, logs and traces if the gateway gave up because the client had left, which
// is no failure of the cluster. The number is nginx's. It is never sent: a client that has only closed its side needs
// the status and the code that tell it whether to retry.
const statusAbandoned = 499

// watchClient returns a router.Wave.HasLeft. It asks the socket, because a write that has waited in a backlog may be
// older than its context. Within front.HalfCloseGrace it does not, which also saves most writes a system call.
func watchClient(space *workspace) (hasLeft func(now int64) bool) {
	return func(now int64) bool {
		c := &space.call
		isSlow := now-cmp.Or(c.sent, c.start) > int64(front.HalfCloseGrace)

		return (isSlow || c.req.ProtoMajor > 1) && admission.HasLeft(c.req, space.peer)
	}
}

// abandoned returns the response to a request that has ended because its client seems to have left. uncertainAttempts
// is 0 unless a write may have been applied.
func abandoned(uncertainAttempts int) *response {
	code := api.CodeUnavailable
	if uncertainAttempts > 0 {
		code = api.CodeUncertain
	}

	resp := newProblem(code, fmt.Sprintf("the gateway gave up because the client had closed its side of the "+
		"connection, which must stay open for a request that takes longer than %v%s", front.HalfCloseGrace,
		uncertaintyNote(uncertainAttempts)))
	resp.abandoned = true

	return resp
}

// clientLeft is the response to an abandoned request that has changed nothing. It must not be modified.
var clientLeft = abandoned(0)

// recordedStatus returns the status under which a response appears in metrics, logs and traces.
func recordedStatus(resp *response) int {
	if resp.abandoned {
		return statusAbandoned
	}

	return resp.status
}
