package readiness

import (
	"strings"
	"testing"
)

func TestGatewayChecks(t *testing.T) {
	names := []string{"db-0", "db-1"}
	p := GatewayStatus{Up: []bool{true, true}, Refused: []string{"", ""}, Lacks: []string{"", ""}}
	if checks := GatewayChecks(p, names, 0); !Ready(checks) {
		t.Errorf("healthy cluster: got %+v, want ready", checks)
	}
	p.Lacks[1], p.Refused[0] = "disk: no space left", "its ring has another order"
	checks := GatewayChecks(p, names, 0)
	if text := checks[2].Reason + checks[3].Reason; !Ready(checks) || !strings.Contains(text, "db-0: its ring") ||
		!strings.Contains(text, "db-1: disk: no space") {
		t.Errorf("with warnings only: got %+v, want ready with both warnings", checks)
	}
	away := GatewayStatus{Up: []bool{true, false}, Refused: []string{"", ""}, Lacks: []string{"", ""}}
	if checks = GatewayChecks(away, names, 0); !Ready(checks) || checks[3].Reason != "db-1 cannot be reached" {
		t.Errorf("unreachable node: got %+v, want ready with a warning", checks)
	}
	if checks = GatewayChecks(p, names, 4); Ready(checks) {
		t.Errorf("4 shards without a leader: got %+v, want not ready", checks)
	}
	p.Unknown = "no node has responded"
	if checks = GatewayChecks(p, names, 0); Ready(checks) {
		t.Errorf("unknown cluster: got %+v, want not ready", checks)
	}
}

func TestGatewayUseful(t *testing.T) {
	const servesNone = "views: no Raft leader; shards: it serves none of its 16 shards"

	for name, c := range map[string]struct {
		up         bool // whether db-1 is up; db-0 is always down
		lacks      string
		unknown    string
		leaderless int
		more       []Check
		want       bool
	}{
		"every leader is reachable":    {up: true, want: true},
		"some shards are served":       {up: true, leaderless: 5, want: true},
		"the node only has a warning":  {up: true, leaderless: 5, lacks: "copies: the shards [1] are damaged", want: true},
		"the last node serves nothing": {up: true, leaderless: 16, lacks: servesNone},
		"the last node is starting":    {up: true, leaderless: 16, lacks: "data: it waits"},
		"no node is reachable":         {leaderless: 24},
		"the cluster is unknown":       {up: true, leaderless: 5, unknown: "no node has told"},
		"another check fails":          {up: true, leaderless: 5, more: []Check{{"keys", "none"}}},
	} {
		p := GatewayStatus{Unknown: c.unknown, Up: []bool{false, c.up}, Refused: []string{"", ""},
			Lacks: []string{"", c.lacks}}
		checks := append(GatewayChecks(p, []string{"db-0", "db-1"}, c.leaderless), c.more...)

		if got := GatewayUseful(p, checks); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
