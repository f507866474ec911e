package leadership

import (
	"log/slog"
	"strings"
	"testing"

	"tandem/node/nodetest"
	"tandem/shard/lease"
)

func TestAStragglerIsLoggedWhenItBeginsAndEnds(t *testing.T) {
	var log strings.Builder
	node := &nodetest.Unopened(0).Node
	node.Log = slog.New(slog.NewTextHandler(&log, nil))
	sessions := lease.Sessions{nil, {Peer: 1}}

	for _, masks := range [][2]uint64{{0, 2}, {2, 2}, {2, 0}} {
		logStragglers(node, sessions, masks[0], masks[1])
	}

	lines := strings.Split(strings.TrimSpace(log.String()), "\n")
	if len(lines) != 2 || !strings.Contains(lines[0], "symptom=") || !strings.Contains(lines[1], "prompt again") {
		t.Errorf("got the log %q, want one line with the symptom and one for its end", lines)
	}
}
