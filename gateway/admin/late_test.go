package admin

import (
	"encoding/json"
	"strings"
	"testing"

	"tandem/wire/textapi"
)

func TestLateRequestsAreBlamedOnlyOnRepeatedDelaysAtTheSameTime(t *testing.T) {
	const (
		busy      = `"delays": {"cpuSecondsAgo": [0, 11, 22]}`
		slow      = `"delays": {"diskSecondsAgo": [0, 11, 22]}`
		throttled = `"cpu": {"quota": 0.3, "throttledSecondsAgo": [0, 11, 22]}`
	)
	often := []int64{1, 10, 20}

	for _, c := range []struct {
		name, status  string // db-1's response to STATUS; db-0 is quiet, and a third node is dead
		late, gateway []int64
		want          []string
	}{
		{name: "a busy node", status: busy, late: often, want: []string{"because db-1 waited for a CPU"}},
		{name: "a busy machine", status: busy, late: often, gateway: often,
			want: []string{"because db-1, this gateway waited for a CPU"}},
		{name: "a slow disk", status: slow, late: often, want: []string{"syncs were slow on db-1:"}},
		{name: "two causes", status: slow, late: often, gateway: often,
			want: []string{"because this gateway waited", "slow on db-1:"}},
		{name: "syncs wait for the CPU", status: `"delays": {"cpuSecondsAgo": [0, 9, 20], "diskSecondsAgo": [0, 10, 20]}`,
			late: often, want: []string{"db-1 waited for a CPU"}},
		{name: "a quota explains the waits", status: busy + "," + throttled, late: often,
			want: []string{"db-1 was throttled by its quota of 0.3 CPUs"}},

		{name: "no delays reported", status: `"cpu": {"bulkShare": 1}`, late: often},
		{name: "no late request", status: busy + "," + throttled, gateway: often},
		{name: "late at other times", status: busy, late: []int64{5, 15, 25}},
		{name: "one long pause", status: `"delays": {"cpuSecondsAgo": [1], "diskSecondsAgo": [0, 1]}`,
			late: []int64{0, 1, 2, 3, 4}, gateway: []int64{1}},
		{name: "one failover on a busy machine", status: `"delays": {"cpuSecondsAgo": [0, 1, 2, 3]}`, late: []int64{1}},
	} {
		reports := []nodeReport{{Status: textapi.Status{Node: "db-0"}}, {}, {Err: errNotSent}}
		if err := json.Unmarshal([]byte(`{"node": "db-1", `+c.status+"}"), &reports[1].Status); err != nil {
			t.Fatal(err)
		}

		got := lateHints(c.late, c.gateway, reports)
		if len(got) != len(c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
			continue
		}
		for i, want := range c.want {
			if !strings.Contains(got[i], want) {
				t.Errorf("%s: got %q, want %q in it", c.name, got[i], want)
			}
		}
	}
}
