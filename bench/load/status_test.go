package load

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
)

// statusAt builds a cluster status. Each node is given as "START:SECONDS", or "" if it reports no counter.
func statusAt(t *testing.T, second, epoch int, nodes ...string) ClusterStatus {
	t.Helper()

	list := []string{}
	for i, node := range nodes {
		counter := "null"
		if start, seconds, ok := strings.Cut(node, ":"); ok {
			counter = fmt.Sprintf(`{"since":"2026-01-01T00:00:0%sZ","seconds":%s}`, start, seconds)
		}
		list = append(list, fmt.Sprintf(`{"name":"db-%d","oneReplica":%s}`, i, counter))
	}

	var s ClusterStatus
	text := fmt.Sprintf(`{"at":"2026-01-01T00:01:%02dZ","nodes":[%s],"shards":[{"epoch":%d},{"epoch":1}]}`, second,
		strings.Join(list, ","), epoch)
	if err := json.Unmarshal([]byte(text), &s); err != nil {
		t.Fatal(err)
	}

	return s
}

func TestTimeOnOneReplicaIsCountedOnce(t *testing.T) {
	for name, c := range map[string]struct {
		readings []ClusterStatus
		want     Replication
	}{
		"all nodes see the same 2 s": {
			[]ClusterStatus{statusAt(t, 0, 5, "0:7", "0:1"), statusAt(t, 10, 7, "0:9", "0:3")},
			Replication{10 * time.Second, 2 * time.Second, true, 2}},
		"a node misses a reading": {
			[]ClusterStatus{statusAt(t, 0, 1, "0:0", "0:0"), statusAt(t, 5, 2, "0:3", ""), {}, statusAt(t, 10, 3, "0:4", "0:4")},
			Replication{10 * time.Second, 4 * time.Second, true, 2}},
		"the nodes restart in turn": {
			[]ClusterStatus{statusAt(t, 0, 1, "0:50", "0:50"), statusAt(t, 5, 2, "1:1", "0:53"), statusAt(t, 10, 3, "1:3", "2:1")},
			Replication{10 * time.Second, 5 * time.Second, true, 2}},
		"all restart at once": {
			[]ClusterStatus{statusAt(t, 0, 1, "0:50", "0:50"), statusAt(t, 10, 1, "1:2", "1:1")},
			Replication{10 * time.Second, 2 * time.Second, true, 0}},
		"no node responds": {
			[]ClusterStatus{statusAt(t, 0, 1, "", ""), statusAt(t, 10, 4, "", "")},
			Replication{10 * time.Second, 0, false, 3}},
	} {
		m := ReplicationMeter{}
		for _, reading := range c.readings {
			m = AddStatus(m, reading)
		}

		if got := ReplicationOf(m); got == nil || *got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}

	if got := ReplicationOf(AddStatus(ReplicationMeter{}, statusAt(t, 0, 1, "0:0"))); got != nil {
		t.Errorf("one reading: got %v, want nil", got)
	}
}
