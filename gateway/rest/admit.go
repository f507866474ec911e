package rest

import (
	"fmt"
	"net/http"

	"tandem/gateway/admission"
	"tandem/gateway/router"
	"tandem/shard/admit"
	"tandem/wire/proc"
)

// ticketFor returns the ticket of a call whose deadline has begun. bytes is the size of the user that it writes.
func ticketFor(service *Service, c *call, class admit.Class, shard, bytes int) admit.Ticket {
	t := admit.Ticket{Class: class, Cost: 1, Deadline: c.began + int64(service.Config.Deadline)}
	t.Impatient = c.peer != nil && admit.IsImpatient(c.peer.RejectedAt, c.began)

	if shard != noShard {
		t.Node = router.CurrentViews(service.Router.Views).Views[shard].Leader
	}
	if bytes > admission.LargeUserBytes {
		t.Class, t.Cost = admit.Large, bytes
	}

	return t
}

// admitted wraps a handler that calls enter. It frees the call's slot, and delays the rejection of a held call.
func admitted(h handler) handler {
	return func(service *Service, c *call) response {
		c.waited = admission.AwaitIntake(service.Intake)
		if c.began != 0 { // otherwise it begins when the body has been read
			c.began = admission.ArrivalTime(c.peer, c.waited, c.began+c.waited.Duration)
		}

		defer admission.Leave(service.Gate, &c.pass)
		a := h(service, c)

		impatient := c.pass.Verdict > admit.Wait // should the client retry immediately
		if c.pass.Verdict == admit.Hold {
			hasRoom := admission.Hold(service.Gate, service.Draining)
			impatient = !hasRoom && !admit.IsPardoned(c.request[1])
		}

		if c.peer != nil {
			c.peer.RejectedAt = 0
			if impatient {
				c.peer.RejectedAt = proc.Clock()
			}
		}

		return a
	}
}

func rejection(reason string) response {
	return problem(http.StatusServiceUnavailable, fmt.Sprintf("%s; nothing was done", reason), nil)
}

// The responses to rejected work are made once, to keep rejection cheap.
var (
	overloaded = rejection("more requests wait than can be served within the deadline (--max-requests)")
	tooLate    = rejection("too little of the deadline was left when the gateway could start it")
	manyLarge  = rejection("others write large users")
)

// rejected returns the response to work that the gate has turned away.
func rejected(p *admission.Pass) response {
	switch {
	case p.Verdict == admit.Late:
		return tooLate
	case p.Ticket.Class == admit.Large:
		return manyLarge
	}

	return overloaded
}

// noShard is the shard of a list or a batch.
const noShard = -1
