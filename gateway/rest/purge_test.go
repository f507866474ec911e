package rest

import (
	"strings"
	"testing"
)

// The id becomes part of a text command that is sent to the nodes, so it must not be able to inject another command.
func TestTheIDOfAPurgeCannotCarryAnotherCommand(t *testing.T) {
	r := newRig(t, ample, ample/2)

	for _, id := range []string{"a%0AGET%20u1", "a%20b", strings.Repeat("a", 65)} {
		r.Must(400, "PUT", "/purge/"+id, "")
	}
}
