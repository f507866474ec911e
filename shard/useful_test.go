package shard

import "testing"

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
