package metrics

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"tandem/node/bus"
	"tandem/node/status"
	"tandem/shard"
)

// The kinds of value, for short.
const (
	gauge   = prometheus.GaugeValue
	counter = prometheus.CounterValue
)

// nodeMetrics are the metrics of a node but for its histograms. docs/observability/README.md lists them for people. The
// table never changes.
var nodeMetrics = [...]metric{
	{"tandem_node_lacks", "1 if a readiness check fails, by node and check.", gauge,
		[]string{"node", "check"}, func(s *scrape) (all []sample) {
			for _, c := range s.checks {
				all = append(all, sample{oneIf(c.Reason != ""), []string{s.wiring.Config.Name, c.Name}})
			}
			return all
		}},
	{"tandem_node_ready", "1 while the node is ready.", gauge, nil, func(s *scrape) []sample {
		return []sample{{value: oneIf(shard.Ready(s.checks))}}
	}},
	{"tandem_operations_total", "Requests to this node's replicas; count and list once per shard.", counter,
		[]string{"operation"}, func(s *scrape) []sample {
			n := bus.RequestCounts{}
			for _, h := range s.held {
				n = status.AddCounts(n, h.Requests)
			}
			return []sample{{float64(n.Get), []string{"get"}}, {float64(n.Write), []string{"write"}},
				{float64(n.Count), []string{"count"}}, {float64(n.List), []string{"list"}},
				{float64(n.Append), []string{"append"}}}
		}},
	{"tandem_shard_leader", "1 if the node leads the shard, 0 otherwise.", gauge, []string{"shard"},
		withUnreachableShards(byShard(func(h *status.Replica) float64 { return oneIf(h.Role == "leader") }))},
	{"tandem_shard_serving", "1 if the replica may serve its shard.", gauge, []string{"shard"},
		withUnreachableShards(byShard(func(h *status.Replica) float64 { return oneIf(h.State.NotServingSince == 0) }))},
	{"tandem_shard_in_sync", "1 if the shard's backup is in sync in the current view.", gauge, []string{"shard"},
		byShard(func(h *status.Replica) float64 { return oneIf(h.InSync) })},
	{"tandem_one_replica_seconds_total",
		"Time during which any shard of the cluster had no backup in sync. Every node counts it: take the max.",
		counter, nil, whenServing(func(s *scrape) float64 { return s.oneReplica.Seconds })},
	{"tandem_one_replica_shard_seconds_total",
		"Time without a backup in sync, added up over the shards that the node led. Sum it over nodes.",
		counter, nil, whenServing(func(s *scrape) float64 { return s.oneReplica.LedShardSeconds })},
	{"tandem_shard_lsn", "Writes in the shard's log that are stored here.", gauge, []string{"shard"},
		byShard(func(h *status.Replica) float64 { return float64(h.LSN) })},
	{"tandem_shard_users", "Users of the shard, as they are stored here.", gauge, []string{"shard"},
		byShard(func(h *status.Replica) float64 { return float64(h.Users) })},
	{"tandem_shard_lag_writes", "Writes that the backup has not stored, as known to the leader.", gauge,
		[]string{"shard"}, byLedShard(func(h *status.Replica) float64 { return float64(h.Lag) })},
	{"tandem_shard_pending_writes", "Writes of the shard that its leader has sequenced and not applied.", gauge,
		[]string{"shard"}, byLedShard(func(h *status.Replica) float64 {
			return float64(h.State.Leading.Next - min(h.State.Leading.Next, h.LSN))
		})},
	{"tandem_repair_writes_to_go", "Writes still to be sent to a backup under repair.", gauge,
		[]string{"shard", "backup"}, byRepair(func(r status.Repair) float64 { return float64(r.Remaining) })},
	{"tandem_repair_seconds_left", "Time until a repair is done, at its present rate.", gauge,
		[]string{"shard", "backup"}, byRepair(func(r status.Repair) float64 { return r.SecondsLeft })},
	{"tandem_scrub_timestamp_seconds", "When the shard's two replicas were last compared; 0 if never.", gauge,
		[]string{"shard"}, byShard(func(h *status.Replica) float64 { return float64(h.State.Scrub.Compared) / 1000 })},
	{"tandem_scrub_differs", "1 while the shard's two replicas are known to differ.", gauge, []string{"shard"},
		byShard(func(h *status.Replica) float64 { return oneIf(h.Differs != "") })},
	{"tandem_leases_lost_total", "Leases of shards that ran out before they were renewed.", counter, nil,
		func(s *scrape) []sample {
			n := uint64(0)
			for i := range s.held {
				n += s.held[i].ViewCounts.LeasesLost
			}
			return []sample{{value: float64(n)}}
		}},
	{"tandem_view_changes_total", "View changes of this node's shards, by reason.", counter,
		[]string{"reason"}, func(s *scrape) (all []sample) {
			for change, name := range shard.ChangeNames {
				n := uint64(0)
				for i := range s.held {
					n += s.held[i].ViewCounts.Changes[change]
				}
				all = append(all, sample{float64(n), []string{name}})
			}
			return all
		}},
	{"tandem_queue_length", "Queued items: events for replicas, batches for the disk, frames for peers.",
		gauge, []string{"queue"}, queueLengths},
	{"tandem_raft_leader", "1 if the node is the Raft leader.", gauge, nil,
		whenServing(func(s *scrape) float64 { return oneIf(s.views.Lead == s.views.Member) })},
	{"tandem_raft_term", "Current Raft term.", gauge, nil,
		whenServing(func(s *scrape) float64 { return float64(s.views.Term) })},
	{"tandem_connections", "Open connections to the node.", gauge, nil,
		whenServing(func(s *scrape) float64 { return float64(len(s.conns.Open)) })},
	{"tandem_connections_unread_total", "Connections closed because the client did not read its responses.", counter,
		nil, whenServing(func(s *scrape) float64 { return float64(s.conns.ClosedSlow) })},
	{"tandem_answers_bytes", "Memory used by responses that clients have not read.", gauge, nil,
		whenServing(func(s *scrape) float64 {
			return float64(len(s.wiring.Buffered)*bus.BufferUnit + len(s.wiring.Pages)*bus.MaxPageBytes)
		})},
	{"tandem_answers_most_bytes", "Memory limit for unread responses.", gauge, nil,
		whenServing(func(s *scrape) float64 {
			return float64(cap(s.wiring.Buffered)*bus.BufferUnit + cap(s.wiring.Pages)*bus.MaxPageBytes)
		})},
	{"tandem_commit_bytes_total", "Bytes written to the WAL, synced.", counter, nil,
		whenServing(func(s *scrape) float64 { return float64(s.disk.Bytes) })},
	{"tandem_disk_state", "1 for the disk's current state, 0 for the others.", gauge, []string{"state"},
		func(s *scrape) (all []sample) {
			for state, name := range status.DiskStateNames {
				all = append(all, sample{oneIf(s.wiring.Started && s.disk.State == shard.DiskState(state)), []string{name}})
			}
			return all
		}},
	{"tandem_disk_free_bytes", "Free bytes on the data directory's file system.", gauge, nil,
		whenServing(func(s *scrape) float64 { return float64(s.store.DiskFree) })},
	{"tandem_disk_size_bytes", "Size of the data directory's file system.", gauge, nil,
		whenServing(func(s *scrape) float64 { return float64(s.store.DiskSize) })},
	{"tandem_log_bytes", "Bytes of the WAL that are kept.", gauge, nil,
		whenServing(func(s *scrape) float64 { return float64(s.store.LogBytes) })},
	{"tandem_log_segments", "Segments of the WAL that are kept.", gauge, nil,
		whenServing(func(s *scrape) float64 { return float64(s.store.LogSegments) })},
	{"tandem_rocksdb_memory_bytes", "RocksDB memory, by use.", gauge, []string{"of"},
		func(s *scrape) []sample {
			return []sample{{float64(s.store.Memtables), []string{"memtables"}},
				{float64(s.store.TableReaders), []string{"table_readers"}}, {float64(s.store.Cache), []string{"cache"}}}
		}},
	{"tandem_rocksdb_files", "Table files of RocksDB, by level.", gauge, []string{"level"},
		byLevel(func(l int, s *scrape) float64 { return float64(s.store.Levels[l].Files) })},
	{"tandem_rocksdb_file_bytes", "Bytes of RocksDB's table files, by level.", gauge, []string{"level"},
		byLevel(func(l int, s *scrape) float64 { return float64(s.store.Levels[l].Bytes) })},
	{"tandem_rocksdb_jobs", "Running RocksDB background jobs.", gauge, []string{"job"}, func(s *scrape) []sample {
		return []sample{{float64(s.store.Compactions), []string{"compaction"}},
			{float64(s.store.Flushes), []string{"flush"}}}
	}},
	{"tandem_rocksdb_errors_total", "Errors of RocksDB in the background.", counter, nil,
		whenServing(func(s *scrape) float64 { return float64(s.store.Errors) })},
	{"tandem_rocksdb_stopped", "1 while RocksDB stalls writes until it has compacted.", gauge, nil,
		whenServing(func(s *scrape) float64 { return oneIf(s.store.Stopped) })},
}

// oneIf returns 1 for what is so, else 0.
func oneIf(so bool) float64 {
	if so {
		return 1
	}
	return 0
}

// whenServing reads a value once the node serves.
func whenServing(value func(s *scrape) float64) func(s *scrape) []sample {
	return func(s *scrape) []sample {
		if !s.wiring.Started {
			return nil
		}
		return []sample{{value: value(s)}}
	}
}

// byShard reads a value of each replica held.
func byShard(value func(h *status.Replica) float64) func(s *scrape) []sample {
	return func(s *scrape) (all []sample) {
		for i := range s.held {
			all = append(all, sample{value(&s.held[i]), []string{strconv.Itoa(s.held[i].Shard)}})
		}
		return all
	}
}

// byLedShard reads a value of each shard that the node leads.
func byLedShard(value func(h *status.Replica) float64) func(s *scrape) []sample {
	return func(s *scrape) (all []sample) {
		for i := range s.held {
			if s.held[i].Role == "leader" {
				all = append(all, sample{value(&s.held[i]), []string{strconv.Itoa(s.held[i].Shard)}})
			}
		}
		return all
	}
}

// byRepair reads a value of each repair.
func byRepair(value func(r status.Repair) float64) func(s *scrape) []sample {
	return func(s *scrape) (all []sample) {
		for _, r := range s.repairs {
			all = append(all, sample{value(r), []string{strconv.Itoa(r.Shard), r.Backup}})
		}
		return all
	}
}

// byLevel reads a value of each level of RocksDB.
func byLevel(value func(level int, s *scrape) float64) func(s *scrape) []sample {
	return func(s *scrape) (all []sample) {
		for level := range s.store.Levels {
			all = append(all, sample{value(level, s), []string{strconv.Itoa(level)}})
		}
		return all
	}
}

// queueLengths reads how much waits in the channels, which costs their loops nothing.
func queueLengths(s *scrape) []sample {
	replicas, peers := 0, 0
	for _, handle := range s.wiring.Loops {
		replicas += len(handle.In)
	}
	for _, link := range s.wiring.Links {
		if link != nil {
			peers += len(link.Out)
		}
	}
	return []sample{{float64(replicas), []string{"replicas"}}, {float64(len(s.wiring.Disk)), []string{"disk"}},
		{float64(peers), []string{"peers"}}}
}

// withUnreachableShards adds a 0 to a metric for each shard whose two nodes are both unreachable from here. Nodes that
// are down export nothing, and an alert that compares with 0 does not match an absent series.
func withUnreachableShards(read func(s *scrape) []sample) func(s *scrape) []sample {
	return func(s *scrape) []sample {
		all := read(s)
		if !s.wiring.Started {
			return all
		}

		unreachable := func(node int) bool {
			return node != s.wiring.Self && len(s.wiring.Links[node].Connected) == 0
		}
		for number := range s.wiring.Layout.Shards {
			if first, second := shard.Pair(s.wiring.Layout, number); unreachable(first) && unreachable(second) {
				all = append(all, sample{0, []string{strconv.Itoa(number)}})
			}
		}

		return all
	}
}
