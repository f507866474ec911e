# Alerts for a Tandem cluster. Each has a summary and a recommended action.
# The expressions allow for two facts: a dead process exports no series, and every gateway exports the series about
# nodes. After a change, run: promtool test rules alerts_test.yaml
groups:
  - name: tandem
    rules:
      - alert: TandemDown
        expr: up{job=~"tandem-.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is dead or cannot be scraped"
          action: "Restart it. A dead node's shards lack a replica until the cluster has healed."
      - alert: TandemNoGateway
        expr: absent(up{job="tandem-gateway"} == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "no gateway responds"
          action: "Start one. Until then no request is served, and request alerts cannot fire."
      - alert: TandemNodeUnreachable
        expr: tandem_links_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the gateway {{ $labels.instance }} cannot reach {{ $labels.node }}"
          action: "Start the node if it has stopped; otherwise check the network between the two."
      - alert: TandemNoNode
        expr: max(tandem_links_up) == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "no gateway reaches any node"
          action: "Start the nodes if they have stopped; otherwise check the network, and /readyz of a gateway."
      # A shard that no node reports any more is known from the last hour's series, and after that from this alert
      # itself. It is forgotten once all nodes are ready without it, as in a new cluster with fewer shards.
      - alert: TandemShardNotServed
        expr: >
          (max by (shard) (tandem_shard_leader * tandem_shard_serving)
          or 0 * max by (shard) (last_over_time(tandem_shard_leader[1h]))
          or (0 * max by (shard) (last_over_time(ALERTS{alertname="TandemShardNotServed"}[1h]))
          unless on () sum(tandem_node_ready) == count(up{job="tandem-node"}))) == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "shard {{ $labels.shard }} is not served"
          action: "Run tandem status. If two nodes are dead, start one. If data is lost, see tandem accept-loss."
      - alert: TandemUnderReplicated
        expr: max by (node) (tandem_shards_under_replicated) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} shards led by {{ $labels.node }} have no backup replica in sync"
          action: "Start or cure the node that tandem status names, and do not stop {{ $labels.node }}."
      - alert: TandemOneCopy
        expr: count(min by (shard) (tandem_shard_copies) == 1) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} shards have one replica and no witness"
          action: "Run tandem status to see why they have no witness. Start the missing nodes, and do not stop their leaders."
      - alert: TandemWitnessAlmostFull
        expr: tandem_witness_bytes > 0.8 * tandem_witness_max_bytes
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has used over 80% of --witness-mb"
          action: "Start or cure the node that tandem status names, or reduce the write load. At the limit, new writes are stored on one disk only."
      - alert: TandemHealing
        expr: max by (peer) (tandem_healing{state=~"running|done"}) == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} is dead or sick, so the other nodes take over its replicas"
          action: "Start, cure or replace it. Until then the others need more space, and the cluster cannot rely on its vote."
      - alert: TandemHealingWaits
        expr: max by (peer) (tandem_healing{state="waiting"}) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "the replicas of the dead or sick node {{ $labels.peer }} cannot be rebuilt"
          action: "Run tandem status for the cause. Fix that, or start or replace the node."
      - alert: TandemNodeLacks
        expr: max by (node, check) (tandem_node_lacks) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} fails the health check {{ $labels.check }}"
          action: "Run tandem status for the reason."
      # A symptom can change, and a node can be prompt for a moment, so the last minute counts.
      - alert: TandemStraggler
        expr: max by (peer) (max_over_time(tandem_peer_straggling[1m])) == 1
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} keeps being late, so the other nodes do without it"
          action: "tandem status says whether its network, its disk or its pauses are the cause. Fix that, or replace it. With four or more nodes, you can also drain it."
      - alert: TandemRequestsFail
        expr: >
          sum(rate(tandem_requests_total{operation!~"health|live",status=~"5.."}[2m]))
          > 0.001 * sum(rate(tandem_requests_total{operation!~"health|live"}[2m]))
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "more than 0.1% of requests fail"
          action: "Check tandem status, and tandem_retries_total by reason."
      - alert: TandemRequestsLate
        expr: >
          sum(rate(tandem_request_seconds_count{operation=~"create|get|update|delete|list|count"}[2m]))
          - sum(rate(tandem_request_seconds_bucket{operation=~"create|get|update|delete|list|count",le="0.25"}[2m]))
          - (sum(rate(tandem_scan_seconds_count[2m])) - sum(rate(tandem_scan_seconds_bucket{le="0.25"}[2m])) or vector(0))
          > 0.001 * sum(rate(tandem_request_seconds_count{operation=~"create|get|update|delete|list|count"}[2m]))
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "more than 0.1% of requests take longer than 250 ms, not counting scans"
          action: "If a machine is the cause, TandemLateForCPU or TandemLateForDisk names it. Otherwise see the slow requests in the gateway's log."
      - alert: TandemLateForCPU
        expr: rate(tandem_cpu_waits_total[2m]) > 0.1 and on () ALERTS{alertname="TandemRequestsLate"}
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "requests are late, and {{ $labels.instance }} often waits for a CPU"
          action: "Reduce other work on its machine, add CPUs, or raise its CPU quota."
      # A sync needs a CPU too, so slow syncs say nothing about the disk of a node that waits for one.
      - alert: TandemLateForDisk
        expr: >
          rate(tandem_commit_seconds_count[2m]) - ignoring (le) rate(tandem_commit_seconds_bucket{le="0.125"}[2m]) > 0.05
          and on () ALERTS{alertname="TandemRequestsLate"}
          unless rate(tandem_cpu_waits_total[2m]) > 0.1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "requests are late, and disk syncs on {{ $labels.instance }} often take longer than 125 ms"
          action: "Reduce other work on the disk, or use a faster one."
      - alert: TandemDiskSlow
        expr: avg_over_time(tandem_disk_state{state="slow"}[5m]) > 0.1
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} is slow or full more than 10% of the time"
          action: "Check what else uses the disk; replace it if it is failing."
      - alert: TandemDiskAlmostFull
        expr: tandem_disk_free_bytes < 0.1 * tandem_disk_size_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} has less than 10% free"
          action: "Free some space. Writes stop while the disk is full."
      - alert: TandemEventsFillDisk
        expr: >
          (sum without (shard) (deriv(tandem_event_log_bytes[6h])) > 0) * 3 * 86400 > tandem_disk_room_bytes
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "at their current rate, retained events fill the disk of {{ $labels.instance }} within three days"
          action: "Enlarge the disk, or set --event-retention-mb or a shorter --event-retention."
      - alert: TandemRepairStands
        expr: tandem_repair_writes_to_go > 0 and delta(tandem_repair_writes_to_go[5m]) >= 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the repair of shard {{ $labels.shard }} on {{ $labels.backup }} makes no progress"
          action: "Raise --repair-mb, or check the disk of {{ $labels.backup }}."
      - alert: TandemMoveStalled
        expr: max(tandem_resize_idle_seconds) > 300
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "a healing or a change of the nodes has made no progress for 5 minutes"
          action: "Run tandem nodes list for the cause. Fix that, or undo a change with tandem nodes cancel."
      - alert: TandemLeadersUnsteady
        expr: >
          max(sum by (instance) (increase(tandem_view_changes_total{job="tandem-gateway",reason=~"takeover|went_alone"}[15m])))
          > 200
        labels: {severity: warning}
        annotations:
          summary: "shard leaders change frequently"
          action: "Look for process pauses or network delays; tandem_leases_lost_total and tandem_cpu_waits_total identify the node."
      - alert: TandemStorageErrors
        expr: increase(tandem_rocksdb_errors_total[5m]) > 0 or tandem_rocksdb_stopped == 1
        labels: {severity: critical}
        annotations:
          summary: "RocksDB on {{ $labels.instance }} reports errors or has stopped writes"
          action: "Check the disk. The node's log names the file."
      - alert: TandemReplicasDiffer
        expr: max by (shard) (tandem_scrub_differs) == 1
        labels: {severity: critical}
        annotations:
          summary: "the two replicas of shard {{ $labels.shard }} differ"
          action: "tandem status shows the difference. Discard the wrong replica with tandem-node discard."
      - alert: TandemWritesLost
        expr: tandem_lost_write_copies > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has a copy of acknowledged writes that the cluster has lost"
          action: "tandem status names the copy. Rescue its users with tandem-node export, and then delete it with tandem-node forget."
      - alert: TandemUniqueConflicts
        expr: sum by (field) (tandem_unique_conflicts) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "users violate the unique constraint on {{ $labels.field }}"
          action: "tandem index create {{ $labels.field }} --unique lists them. Change or delete them, and run it again."
      - alert: TandemScrubOverdue
        expr: time() - max by (shard) (tandem_scrub_timestamp_seconds) > 2 * 86400
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "the replicas of shard {{ $labels.shard }} have not been compared for days"
          action: "Check that the backup replica is in sync, and look for read errors in the nodes' logs. For large shards, raise --scrub-mb."
      - alert: TandemClockSkew
        expr: abs(tandem_clock_seconds - timestamp(tandem_clock_seconds)) > 2
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "the clock of {{ $labels.instance }} differs from Prometheus's by {{ $value | humanizeDuration }}"
          action: "Synchronize the machines' clocks, as with NTP. Until then, writes or backups get wrong times, which restore --at needs."
      - alert: TandemAnswersUnread
        expr: tandem_answers_bytes > 0.8 * tandem_answers_most_bytes
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the response buffers of {{ $labels.instance }} are over 80% full"
          action: "Find the slow client with the node's CONNS command, or raise the node's --buffered-mb."
      - alert: TandemRefused
        expr: max by (node, reason) (tandem_links_refused) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "handshake between {{ $labels.node }} and a gateway rejected: {{ $labels.reason }}"
          action: "Their settings or versions differ, or a certificate is invalid. The gateway's /readyz?verbose has the details."
      - alert: TandemCertificateExpires
        expr: (tandem_certificate_expires_seconds or tandem_other_certificate_expires_seconds) - time() < 30 * 86400
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'the {{ or $labels.certificate "TLS" }} certificate at {{ $labels.instance }} has {{ $value | humanizeDuration }} left'
          action: "Run tandem-node certs renew, or ask the certificate's issuer, and distribute the files. To replace the CA, see SECURITY.md."
      - alert: TandemTokenFileInvalid
        expr: tandem_token_file_invalid == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the gateway {{ $labels.instance }} cannot load its token file"
          action: "Correct the line that its log names. Until then revoked tokens stay valid, and a restart fails."
      - alert: TandemBug
        expr: increase(tandem_panics_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "a handler on {{ $labels.instance }} panicked"
          action: "Please report it, with the stack trace from the gateway's log."
      - alert: TandemBackupStale
        expr: time() - tandem_backup_restorable_timestamp_seconds > 600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the backup on {{ $labels.instance }} cannot restore the last 15 minutes"
          action: "Read its log. It needs a gateway, every shard and disk space; a first copy may still be running."
      - alert: TandemNoBackup
        expr: absent(tandem_backup_restorable_timestamp_seconds)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "no backup reports what it can restore"
          action: "Run tandem backup with --follow and --metrics-listen, and scrape it. If you back up otherwise, delete this rule."
      - alert: TandemOffsiteCopyOld
        expr: time() - tandem_backup_offsite_timestamp_seconds > 2 * 3600
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "the backup on {{ $labels.instance }} has no off-site copy from the last three hours"
          action: "Check that the hourly job runs, and read its log, as with journalctl -u tandem-offsite."
