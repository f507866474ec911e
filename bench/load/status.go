package load

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"time"

	"tandem/bench/rig"
	"tandem/bench/target"
	"tandem/wire/api"
)

// How often a gateway's /status is read during a run, and how long a read may take. /status has each node's count of
// the time without an in-sync backup. A node loses its count when it restarts, so reading only at the start and the end
// of the run is not enough.
const (
	statusInterval = time.Second
	StatusTimeout  = 3 * time.Second
)

// Replication holds two measurements for a part of a run: how long some shard had no in-sync backup, and how often the
// views of the shards changed.
type Replication struct {
	Observed    time.Duration `json:"observed"`
	OneReplica  time.Duration `json:"oneReplica"`
	Counted     bool          `json:"oneReplicaCounted"` // OneReplica is valid; some node has reported it
	ViewChanges uint64        `json:"viewChanges"`
}

// Percent returns the percentage of the time during which some shard had no in-sync backup.
func (r Replication) Percent() float64 {
	return 100 * r.OneReplica.Seconds() / max(r.Observed.Seconds(), 1e-9)
}

// String formats the measurement for a report.
func (r Replication) String() string {
	if !r.Counted {
		return fmt.Sprintf("%d view changes; the nodes do not report the time without an in-sync backup", r.ViewChanges)
	}

	return fmt.Sprintf("some shard had no in-sync backup for %.2f s of %.1f s (%.1f %%); %d view changes",
		r.OneReplica.Seconds(), r.Observed.Seconds(), r.Percent(), r.ViewChanges)
}

// AddReplication adds up the measurements of two parts of a run. A nil argument means that the part was not measured.
func AddReplication(a, b *Replication) *Replication {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}

	return &Replication{a.Observed + b.Observed, a.OneReplica + b.OneReplica, a.Counted || b.Counted,
		a.ViewChanges + b.ViewChanges}
}

// ClusterStatus is what bench needs of a gateway's /status. Shards is empty if /status could not be read.
type ClusterStatus struct {
	At    time.Time
	Nodes []struct {
		Name       string
		OneReplica *nodeCounter
	}
	Shards []struct{ Epoch uint64 }
}

// nodeCounter is a node's count of the seconds during which some shard had no in-sync backup. The field Since changes
// when the node restarts.
type nodeCounter struct {
	Since   time.Time
	Seconds float64
}

// ReadStatus reads a gateway's /status. It returns the zero value on any failure, for example if the target is another
// service or rejects the token.
func ReadStatus(c target.Client) ClusterStatus {
	var status ClusterStatus
	_, body, err := target.Fetch(c, http.MethodGet, c.URL+"/status", StatusTimeout)
	if err != nil || json.Unmarshal(body, &status) != nil {
		return ClusterStatus{}
	}

	return status
}

// ReplicationMeter merges successive readings of /status. It is immutable: AddStatus returns an updated copy.
type ReplicationMeter struct {
	readings    int
	first, last time.Time
	firstEpochs uint64
	epochs      uint64
	seconds     float64
	nodes       map[string]nodeReading
}

// nodeReading is the last reading of a node's counter. total is the value of ReplicationMeter.seconds after that
// reading.
type nodeReading struct {
	nodeCounter
	total float64
}

// AddStatus adds a reading to a meter. Every node measures the same time without an in-sync backup, but misses what
// happens while it is down or partitioned. The increase of each node's counter therefore gives a lower bound on the
// total, and the meter keeps the greatest bound.
func AddStatus(m ReplicationMeter, s ClusterStatus) ReplicationMeter {
	if len(s.Shards) == 0 {
		return m
	}

	epochs := uint64(0)
	for _, shard := range s.Shards {
		epochs += shard.Epoch
	}
	if m.readings == 0 {
		m.first = s.At
		m.firstEpochs = epochs
	}
	m.readings++
	m.last = s.At
	m.epochs = max(m.epochs, epochs) // a restarted gateway may not know the views yet

	for _, n := range s.Nodes {
		before, seen := m.nodes[n.Name]
		if !seen || n.OneReplica == nil {
			continue
		}

		increase := n.OneReplica.Seconds
		if n.OneReplica.Since.Equal(before.Since) {
			increase -= before.Seconds
		}
		m.seconds = max(m.seconds, before.total+increase)
	}

	nodes := map[string]nodeReading{}
	maps.Copy(nodes, m.nodes)
	for _, n := range s.Nodes {
		if n.OneReplica != nil {
			nodes[n.Name] = nodeReading{*n.OneReplica, m.seconds}
		}
	}
	m.nodes = nodes

	return m
}

// ReplicationOf returns what a meter has measured, or nil if it has fewer than two readings.
func ReplicationOf(m ReplicationMeter) *Replication {
	if m.readings < 2 {
		return nil
	}

	observed := m.last.Sub(m.first)
	return &Replication{
		Observed: observed,
		// Cap the time at the observed period, which it can exceed because the nodes' counters are read at slightly
		// different times.
		OneReplica:  min(observed, time.Duration(m.seconds*float64(time.Second))),
		Counted:     len(m.nodes) > 0,
		ViewChanges: m.epochs - m.firstEpochs,
	}
}

// watchReplication polls /status until ctx ends, and returns the measurement. first is the initial reading; if it is
// empty, watchReplication returns nil at once.
func watchReplication(ctx context.Context, c target.Client, first ClusterStatus) *Replication {
	m := AddStatus(ReplicationMeter{}, first)
	for over := m.readings == 0; !over; {
		over = rig.Sleep(ctx, statusInterval) != nil
		m = AddStatus(m, ReadStatus(c))
	}
	return ReplicationOf(m)
}

// IndexesPath is where a gateway lists and changes the cluster's indexes.
const IndexesPath = "/admin/indexes"

// ReadIndexes returns the status of every index, whether it is enabled or not, and of the unique constraints.
func ReadIndexes(c target.Client) (list api.ClusterIndexes, err error) {
	response, body, err := target.Fetch(c, http.MethodGet, c.URL+IndexesPath, StatusTimeout)
	if err != nil {
		return list, fmt.Errorf("GET %s: %w", IndexesPath, err)
	}

	if json.Unmarshal(body, &list) != nil || len(list.Indexes) == 0 {
		return list, fmt.Errorf("GET %s: %s: %.300s", IndexesPath, response.Status, body)
	}

	return list, nil
}

// EnabledIndexes names a service's indexes for a report: a comma-separated list, or "none". It returns "unknown" if the
// service does not list them, as with a token without the role admin.
func EnabledIndexes(service target.Service) string {
	c := target.NewClient(service, 1, true, StatusTimeout, time.Now())
	defer c.Close()

	list, err := ReadIndexes(c)
	if err != nil {
		return "unknown"
	}

	return cmp.Or(strings.Join(api.IndexList(list), ","), "none")
}
