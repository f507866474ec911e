package rest

import (
	"cmp"
	"fmt"

	"tandem/gateway/admission"
	"tandem/wire/api"
)

// statusAbandoned stands for 503 in metrics, logs and traces if the gateway gave up because the client had left, which
// is no failure of the cluster. The number is nginx's. It is never sent: a client that has only closed its side needs
// the status and the code that tell it whether to retry.
const statusAbandoned = 499

// watchClient returns the function for router.Wave.HasLeft. It asks the socket, because the request's context cannot
// know how long the request has waited in a backlog. A client of HTTP/1 counts as present for api.HalfCloseGrace,
// which also saves most writes that system call.
func watchClient(space *workspace) (hasLeft func(now int64) bool) {
	return func(now int64) bool {
		c := &space.call
		isSlow := now-cmp.Or(c.sent, c.start) > int64(api.HalfCloseGrace)

		return (isSlow || c.req.ProtoMajor > 1) && admission.HasLeft(c.req, space.peer)
	}
}

// abandonedDetail explains a request that has ended because its client seems to have left.
var abandonedDetail = fmt.Sprintf("the gateway gave up because the client had closed its side of the connection, "+
	"which must stay open for a request that takes longer than %v", api.HalfCloseGrace)

// clientLeft is the response to an abandoned request that has changed nothing. It must not be modified.
var clientLeft = newClientLeft()

func newClientLeft() *response {
	resp := newProblem(api.CodeUnavailable, abandonedDetail)
	resp.abandoned = true

	return resp
}

// recordedStatus returns the status under which a response appears in metrics, logs and traces.
func recordedStatus(resp *response) int {
	if resp.abandoned {
		return statusAbandoned
	}

	return resp.status
}
