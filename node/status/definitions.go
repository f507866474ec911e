package status

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tandem/node/bus"
	"tandem/shard"
	"tandem/shard/diskhealth"
	"tandem/shard/lease"
	"tandem/shard/readiness"
	"tandem/shard/replica"
	"tandem/shard/views"
	"tandem/wire/certs"
	"tandem/wire/textapi"
)

// Short names for the metric types.
const (
	gauge   = prometheus.GaugeValue
	counter = prometheus.CounterValue
)

// nodeMetrics defines a node's metrics, except the histograms. docs/reference/metrics.md documents them. The
// table never changes. A row has the name, the help text, the type, the names of the labels, and the function that
// yields the samples.
var nodeMetrics = [...]metric{
	// The node as a whole.
	{"tandem_node_lacks", "1 if a readiness check fails, by node and check.", gauge,
		[]string{"node", "check"}, func(s *scrape) (all []sample) {
			for _, c := range s.checks {
				all = append(all, sample{oneIf(c.Reason != ""), []string{s.wiring.Config.Name, c.Name}})
			}
			return all
		}},
	{"tandem_node_ready", "1 while the node is ready.", gauge, nil, func(s *scrape) []sample {
		return []sample{{value: oneIf(readiness.Ready(s.checks))}}
	}},
	{"tandem_clock_seconds", "Unix time on the node's wall clock.", gauge, nil, func(*scrape) []sample {
		return []sample{{value: float64(time.Now().UnixMilli()) / 1000}}
	}},
	{"tandem_certificate_expires_seconds", "Unix time at which the node's certificate expires.", gauge, nil,
		func(s *scrape) []sample {
			if !s.wiring.Certs.On() {
				return nil
			}
			return []sample{{value: float64(s.wiring.Certs.Now().Leaf.NotAfter.Unix())}}
		}},
	{"tandem_other_certificate_expires_seconds", "Unix time at which the CA or a direct client's certificate expires.",
		gauge, []string{"certificate"}, func(s *scrape) (all []sample) {
			for key, at := range certs.Expiries(s.wiring.Certs, nil) {
				if key != certs.OfProcess {
					all = append(all, sample{float64(at.Unix()), []string{key}})
				}
			}
			return all
		}},
	{"tandem_operations_total", "Requests to this node's replicas; a count or list adds 1 per shard.", counter,
		[]string{"operation"}, func(s *scrape) []sample {
			n := s.requests
			return []sample{{float64(n.Get), []string{"get"}}, {float64(n.Write), []string{"write"}},
				{float64(n.Count), []string{"count"}}, {float64(n.List), []string{"list"}},
				{float64(n.Append), []string{"append"}}}
		}},

	// Replication.
	{"tandem_shard_leader", "1 if the node leads the shard, 0 otherwise.", gauge, []string{"shard"},
		withUnreachableShards(byShard(func(r *Replica) float64 { return oneIf(r.Role == bus.RoleLeader) }))},
	{"tandem_shard_serving", "1 if the replica may serve its shard.", gauge, []string{"shard"},
		withUnreachableShards(byShard(func(r *Replica) float64 { return oneIf(r.State.NotServingSince == 0) }))},
	{"tandem_shard_in_sync", "1 if the shard's backup is in sync in the current view.", gauge, []string{"shard"},
		byShard(func(r *Replica) float64 { return oneIf(r.InSync) })},
	{"tandem_shard_copies", "Copies of the shard's latest writes: 2 with a backup in sync or a witness, otherwise 1.",
		gauge, []string{"shard"}, func(s *scrape) (all []sample) {
			for i := range s.replicas {
				if r := &s.replicas[i]; r.Copies > 0 { // unknown until the node has learned the views
					all = append(all, sample{float64(r.Copies), []string{strconv.Itoa(r.Shard)}})
				}
			}
			return all
		}},
	{"tandem_single_copy_writes_total", "Writes that this node committed with neither a backup nor a witness.",
		counter, nil, whenServing(func(s *scrape) float64 { return float64(s.viewCounts.SingleCopyWrites) })},
	{"tandem_witness_bytes", "Size of the writes that this node stores as a witness.", gauge, nil,
		whenServing(func(s *scrape) float64 { return float64(s.witness.Bytes) })},
	{"tandem_witness_max_bytes", "Limit for the writes that this node stores as a witness (--witness-mb).", gauge, nil,
		whenServing(func(s *scrape) float64 { return float64(s.witness.MaxBytes) })},
	{"tandem_healing", "1 for each node that is dead, sick or awaits its share, by state. Only the Raft leader has it.",
		gauge, []string{"peer", "state"}, func(s *scrape) (all []sample) {
			for _, h := range *s.wiring.Healing.Load() {
				all = append(all, sample{1, []string{h.Node, h.State}})
			}
			return all
		}},
	{"tandem_one_replica_seconds_total",
		"Time during which any shard of the cluster had no backup in sync. Aggregate nodes with max, not sum.",
		counter, nil, whenServing(func(s *scrape) float64 { return s.oneReplica.Seconds })},
	{"tandem_one_replica_shard_seconds_total",
		"Time without a backup in sync, added up over the shards that the node led. Sum it over nodes.",
		counter, nil, whenServing(func(s *scrape) float64 { return s.oneReplica.LedShardSeconds })},

	// The data of each replica, and its repair.
	{"tandem_shard_lsn", "LSN of the last write that the local replica has stored.", gauge, []string{"shard"},
		byShard(func(r *Replica) float64 { return float64(r.LSN) })},
	{"tandem_event_log_bytes", "Size of the local replica's retained events in table files.", gauge,
		[]string{"shard"}, func(s *scrape) (all []sample) {
			for _, log := range *s.wiring.EventLogs.Load() {
				all = append(all, sample{float64(log.Bytes), []string{strconv.Itoa(log.Shard)}})
			}
			return all
		}},
	{"tandem_event_log_oldest_timestamp_seconds", "Time of the local replica's oldest retained event.", gauge,
		[]string{"shard"}, func(s *scrape) (all []sample) {
			for _, log := range *s.wiring.EventLogs.Load() {
				if log.Oldest != 0 {
					all = append(all, sample{float64(log.Oldest) / 1000, []string{strconv.Itoa(log.Shard)}})
				}
			}
			return all
		}},
	{"tandem_shard_users", "Number of users in the local replica.", gauge, []string{"shard"},
		byShard(func(r *Replica) float64 { return float64(r.Users) })},
	{"tandem_shard_reservations", "Reservations of unique values in the local replica, including stale ones.", gauge,
		[]string{"shard"}, byShard(func(r *Replica) float64 { return float64(r.Reservations) })},
	{"tandem_shard_lag_writes", "Writes that the backup has not stored, as known to the leader.", gauge,
		[]string{"shard"}, byLedShard(func(r *Replica) float64 { return float64(r.Lag) })},
	{"tandem_shard_pending_writes", "Writes that the leader has accepted but not yet committed.", gauge,
		[]string{"shard"}, byLedShard(func(r *Replica) float64 {
			return float64(r.State.Leading.Sequenced - min(r.State.Leading.Sequenced, r.LSN))
		})},
	{"tandem_repair_writes_to_go", "Writes still to be sent to a backup under repair.", gauge,
		[]string{"shard", "backup"}, byRepair(func(r textapi.Repair) float64 { return float64(r.Remaining) })},
	{"tandem_repair_seconds_left", "Estimated time until a repair finishes, at its current rate.", gauge,
		[]string{"shard", "backup"}, byRepair(func(r textapi.Repair) float64 { return r.SecondsLeft })},
	{"tandem_scrub_timestamp_seconds", "When the shard's two replicas were last compared; 0 if never.", gauge,
		[]string{"shard"}, byShard(func(r *Replica) float64 { return float64(r.State.Scrub.Compared) / 1000 })},
	{"tandem_scrub_differs", "1 while the shard's two replicas are known to differ.", gauge, []string{"shard"},
		byShard(func(r *Replica) float64 { return oneIf(r.Differs != "") })},
	{"tandem_lost_write_copies", "Dropped copies with acknowledged writes that the cluster has lost.", gauge, nil,
		whenServing(func(s *scrape) (copies float64) {
			for _, c := range *s.wiring.Aside.Load() {
				copies += oneIf(c.Kind == replica.Proof)
			}
			return copies
		})},

	// Indexes and unique constraints.
	{"tandem_index_enabled", "1 if the cluster has the index.", gauge, []string{"index"},
		byIndex(func(name string, s *scrape) float64 { return oneIf(views.HasIndex(&s.views.State, name)) })},
	{"tandem_index_ready_replicas", "Local replicas on which the index serves queries.", gauge, []string{"index"},
		byIndex(func(name string, s *scrape) (ready float64) {
			for _, r := range s.replicas {
				ready += oneIf(r.Indexes[name].Ready)
			}
			return ready
		})},
	{"tandem_index_progress_ratio", "Fraction of users indexed so far, averaged over local replicas.", gauge,
		[]string{"index"}, byIndex(func(name string, s *scrape) (sum float64) {
			for _, r := range s.replicas {
				sum += r.Indexes[name].Progress
			}
			return sum / float64(max(1, len(s.replicas)))
		})},
	{"tandem_index_faults_total", "Times that an index of the local replica was found wrong and rebuilt.",
		counter, []string{"shard"}, byShard(func(r *Replica) float64 { return float64(r.IndexFaults) })},
	{"tandem_unique_state", "1 if the unique constraint on the field is in the state.", gauge,
		[]string{"field", "state"}, func(s *scrape) (all []sample) {
			for _, c := range constraints(s) {
				for state := shard.Checking; state <= shard.Dropping; state++ {
					all = append(all, sample{oneIf(c.State == state), []string{c.Field, shard.ConstraintStateNames[state]}})
				}
			}
			return all
		}},
	{"tandem_unique_conflicts", "Users that violate the constraint, in the shards that the node leads.", gauge,
		[]string{"field"}, func(s *scrape) (all []sample) {
			for _, c := range constraints(s) {
				all = append(all, sample{float64(conflicts(s, c)), []string{c.Field}})
			}
			return all
		}},

	// Leases, views, queues and Raft.
	{"tandem_leases_lost_total", "Shard leases that expired before they were renewed.", counter, nil,
		func(s *scrape) []sample { return []sample{{value: float64(s.viewCounts.LeasesLost)}} }},
	{"tandem_peer_delay_seconds", "Longest recent delay of the pings to a peer.", gauge, []string{"peer"},
		func(s *scrape) (all []sample) {
			for _, p := range s.peers {
				all = append(all, sample{p.DelaySeconds, []string{p.Node}})
			}
			return all
		}},
	{"tandem_peer_straggling", "1 if a peer keeps being late while another is prompt, by what is late.", gauge,
		[]string{"peer", "symptom"}, func(s *scrape) (all []sample) {
			for _, p := range s.peers {
				for _, symptom := range []lease.Symptom{lease.SlowNetwork, lease.SlowDisk, lease.Pauses} {
					all = append(all, sample{oneIf(p.Late == string(symptom)), []string{p.Node, string(symptom)}})
				}
			}
			return all
		}},
	{"tandem_view_changes_total", "View changes of this node's shards, by reason.", counter,
		[]string{"reason"}, func(s *scrape) (all []sample) {
			for change, name := range shard.ViewChangeNames {
				all = append(all, sample{float64(s.viewCounts.Changes[change]), []string{name}})
			}
			return all
		}},
	{"tandem_queue_length", "Queued items: events for replicas, batches for the disk, frames for peers.",
		gauge, []string{"queue"}, queueLengths},
	{"tandem_raft_leader", "1 if the node is the Raft leader.", gauge, nil,
		whenServing(func(s *scrape) float64 { return oneIf(s.views.Lead == s.views.Member) })},
	{"tandem_raft_messages_dropped_total", "Raft messages that the node discarded, by reason.", counter,
		[]string{"reason"}, func(s *scrape) (all []sample) {
			for drop, name := range views.DropNames {
				all = append(all, sample{float64(s.views.Dropped[drop]), []string{name}})
			}
			return all
		}},
	{"tandem_raft_term", "Current Raft term.", gauge, nil,
		whenServing(func(s *scrape) float64 { return float64(s.views.Term) })},

	// Connections.
	{"tandem_connections", "Open connections to the node.", gauge, nil,
		whenServing(func(s *scrape) float64 { return float64(len(s.conns.Open)) })},
	{"tandem_connections_unread_total", "Connections closed because the client did not read its responses.", counter,
		nil, whenServing(func(s *scrape) float64 { return float64(s.conns.ClosedSlow) })},
	{"tandem_answers_bytes", "Memory used by responses that clients have not read.", gauge, nil,
		whenServing(func(s *scrape) float64 {
			return float64(len(s.wiring.Buffered)*bus.BufferUnit + len(s.wiring.Pages)*bus.MaxPageBytes)
		})},
	{"tandem_answers_most_bytes", "Memory limit for responses that clients have not read.", gauge, nil,
		whenServing(func(s *scrape) float64 {
			return float64(cap(s.wiring.Buffered)*bus.BufferUnit + cap(s.wiring.Pages)*bus.MaxPageBytes)
		})},

	// The CPU, the disk and the WAL.
	{"tandem_commit_bytes_total", "Bytes written and synced to the WAL.", counter, nil,
		whenServing(func(s *scrape) float64 { return float64(s.disk.Bytes) })},
	{"tandem_cpu_waits_total", "Waits of 20 ms or more for a CPU; at most one per second is counted.", counter, nil,
		whenServing(func(s *scrape) float64 { return float64(s.wiring.CPUWaits.Load().Total) })},
	{"tandem_disk_state", "1 for the disk's current state, 0 for the others.", gauge, []string{"state"},
		func(s *scrape) (all []sample) {
			for state, name := range DiskStateNames {
				current := s.wiring.Started && s.disk.State == diskhealth.State(state)
				all = append(all, sample{oneIf(current), []string{name}})
			}
			return all
		}},
	{"tandem_disk_free_bytes", "Free bytes on the data directory's file system.", gauge, nil,
		whenServing(func(s *scrape) float64 { return float64(s.store.DiskFree) })},
	{"tandem_disk_room_bytes", "Bytes by which the data can grow before the node stops being a witness.", gauge, nil,
		whenServing(func(s *scrape) float64 { return float64(s.room) })},
	{"tandem_disk_size_bytes", "Size of the data directory's file system.", gauge, nil,
		whenServing(func(s *scrape) float64 { return float64(s.store.DiskSize) })},
	{"tandem_log_bytes", "Size of the retained WAL.", gauge, nil,
		whenServing(func(s *scrape) float64 { return float64(s.store.WAL.Bytes) })},
	{"tandem_log_segments", "Number of retained WAL segments.", gauge, nil,
		whenServing(func(s *scrape) float64 { return float64(s.store.WAL.Segments) })},

	// RocksDB.
	{"tandem_rocksdb_memory_bytes", "RocksDB memory, by use.", gauge, []string{"of"},
		func(s *scrape) []sample {
			return []sample{{float64(s.store.Memtables), []string{"memtables"}},
				{float64(s.store.TableReaders), []string{"table_readers"}}, {float64(s.store.Cache), []string{"cache"}}}
		}},
	{"tandem_rocksdb_files", "Number of RocksDB table files, by level.", gauge, []string{"level"},
		byLevel(func(l int, s *scrape) float64 { return float64(s.store.Levels[l].Files) })},
	{"tandem_rocksdb_file_bytes", "Size of RocksDB's table files, by level.", gauge, []string{"level"},
		byLevel(func(l int, s *scrape) float64 { return float64(s.store.Levels[l].Bytes) })},
	{"tandem_rocksdb_jobs", "Running RocksDB background jobs.", gauge, []string{"job"}, func(s *scrape) []sample {
		return []sample{{float64(s.store.Compactions), []string{"compaction"}},
			{float64(s.store.Flushes), []string{"flush"}}}
	}},
	{"tandem_rocksdb_errors_total", "RocksDB background errors.", counter, nil,
		whenServing(func(s *scrape) float64 { return float64(s.store.Errors) })},
	{"tandem_rocksdb_stopped", "1 while RocksDB stalls writes until it has compacted.", gauge, nil,
		whenServing(func(s *scrape) float64 { return oneIf(s.store.Stopped) })},
}
