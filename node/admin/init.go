package admin

import (
	"cmp"
	"time"

	"tandem/node/bus"
	"tandem/shard/views"
	"tandem/wire/textapi"
)

// handleInit consents to founding a cluster now (rule R14). The consent ends with the command, so it cannot found one
// later, when the volumes have gone missing.
func handleInit(wiring *bus.Wiring, _ []string) any {
	const exists = "the cluster exists already"
	decided := make(chan views.Bootstrap, 1)

	select {
	case wiring.Init <- decided:
	case <-wiring.Origin.Load().Known:
		return ErrorResponse{Error: exists}
	case <-time.After(textapi.ChangeTimeout):
		return ErrorResponse{Error: "this node is opening its data, or joining a cluster"}
	}

	if decision := <-decided; decision.Members == nil {
		return ErrorResponse{Error: cmp.Or(decision.Reason, exists)}
	}

	return map[string]bool{"founded": true}
}
