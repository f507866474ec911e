package unique

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tandem/shard"
)

var eachLogin = []shard.Constraint{{Field: "attributes.logins+each+ignore-case+per-group", State: shard.Verified}}

func withLogins(value string) *shard.Record {
	return &shard.Record{ID: "m", Attributes: `{"a":["z"],"logins":` + value + `}`}
}

func knownWithLogins() Known {
	known := knownIn(1)
	known.Constraints.List = eachLogin
	return known
}

// ownedBy answers a round of reserves by the user m, whose reservations end up with the given owners.
func ownedBy(next Next, owners ...string) (replies []shard.Reply) {
	for i, id := range owners {
		replies = append(replies, shard.Reply{Result: shard.Exists,
			Record: shard.Record{ID: next.Requests[i].Change.ID, Name: id, Group: 1, Epoch: 1, LSN: uint64(i + 1)}})
		if id == "m" {
			replies[i].Result = shard.Created
		}
	}
	return replies
}

func TestElementsThatAWriteGains(t *testing.T) {
	full := `["x"` + strings.Repeat(`,"x"`, shard.MaxElements-1)
	for _, c := range [][3]string{
		{`null`, `["x","","X","y,\"]"]`, `0=x 3=y,"]`},
		{`["x","y"]`, `["z","Y"]`, `0=z`},
		{`"x"`, `["x","y"]`, `1=y`},
		{`["x"]`, `"y"`, `=y`},
		{`["x"]`, `[]`, ``},
		{`[]`, full + `]`, `0=x`},
		{`[]`, full + `,"y"]`, `=`},
		{`[]`, `["x",null]`, `=`},
		{`[]`, `[["x"]]`, `=`},
		{`[]`, `7`, `=`},
		{`["x",7]`, `["x",7]`, ``},
		{`["x",7]`, `["x"]`, `0=x`}, // no check has reserved it
	} {
		var got []string
		for _, v := range Gained(eachLogin, withLogins(c[0]), withLogins(c[1])) {
			got = append(got, v.Index+"="+v.Text)
		}
		if strings.Join(got, " ") != c[2] || MostGained(eachLogin, withLogins(c[1])) < len(got) {
			t.Errorf("from %s to %s: got %q, want %s", c[0], c[1], got, c[2])
		}
	}

	moved := withLogins(`["x","y"]`)
	moved.Group++
	if got := Gained(eachLogin, withLogins(`["x","y"]`), moved); len(got) != 2 {
		t.Errorf("in another group: got %+v, want both elements", got)
	}
}

func TestAllValuesAreReservedInOneRound(t *testing.T) {
	known, user := knownWithLogins(), withLogins(`["x","y","z"]`)
	values := Gained(eachLogin, &shard.Record{}, user)
	demand := []shard.Reply{{Result: shard.Unreserved, Detail: Listed(values)}}

	for i, job := range []Job{Write(shard.Create, user), Written("m")} {
		job, next := Step(job, known, demand[:i])
		if next.Kind != Reserve || len(next.Requests) != 3 {
			t.Fatalf("got %+v, want three reserves", next)
		}
		_, next = Step(job, known, ownedBy(next, "m", "m", "m"))
		if next.Kind != WriteUser || next.Pause != 0 || len(next.Requests[0].Change.Tokens) != 3 {
			t.Errorf("got %+v, want the write with three tokens", next)
		}
	}
}

func TestLowestOfRivalsGoesFirst(t *testing.T) {
	for owners, pauses := range map[string]bool{"m x y": false, "m x a": true, "x y z": true} {
		job, next := Step(Write(shard.Create, withLogins(`["x","y","z"]`)), knownWithLogins(), nil)
		_, next = Step(job, knownWithLogins(), ownedBy(next, strings.Fields(owners)...))
		if next.Kind != Fence || (next.Pause > 0) != pauses {
			t.Errorf("with the owners %s: got %+v, want to fence, with a pause: %v", owners, next, pauses)
		}
	}
}

func TestTakeoverRenewsTheOtherTokens(t *testing.T) {
	job, next := Step(Write(shard.Create, withLogins(`["x","y","z"]`)), knownWithLogins(), nil)
	job, _ = Step(job, knownWithLogins(), ownedBy(next, "a", "m", "b,m,c"))
	_, next = Step(job, knownWithLogins(), slices.Repeat([]shard.Reply{{Result: shard.Missing}}, 3))

	var got string
	for _, r := range next.Requests {
		got += fmt.Sprint(r.Change.Name, r.Change.Match.Versions)
	}
	if want := "m[{1 1}]m[]m[{1 3}]"; got != want {
		t.Errorf("got the reserves %s, want %s", got, want)
	}
}

func TestArraysDoNotMakeSweepsDue(t *testing.T) {
	const hour = 3600 * 1000 * ms
	kept := Counts{Reserved: 30_000, Users: 10_000}
	for now, want := range map[Counts]bool{kept: false, {45_000, 15_000, 0}: false, {40_000, 10_000, 0}: true,
		{30_000, 5_000, 0}: true, {90_000, 30_000, 0}: true} {
		if got := SweepDue(now, kept, 1, hour); got != want {
			t.Errorf("with %+v: got %v, want %v", now, got, want)
		}
	}
}

func TestWavesGiveEachShardFewJobsInAnyCluster(t *testing.T) {
	for _, c := range []struct{ nodes, shards int }{{2, 2}, {3, 3}, {3, 24}, {3, 240}, {12, 24}, {64, 64}} {
		views := make([]shard.View, c.shards)
		for s := range views {
			views[s].Leader = s % c.nodes
		}

		jobs := 0
		for node := range c.nodes {
			jobs += WaveSize(views, node)
		}
		if jobs < c.nodes*jobsPerShard || jobs > c.shards*jobsPerShard || WaveSize(views, c.nodes) == 0 {
			t.Errorf("%+v: got %d jobs at once, and %d for a node that leads nothing", c, jobs, WaveSize(views, c.nodes))
		}
	}
}
