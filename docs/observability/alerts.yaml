# Alerts for a Tandem cluster. Each says what is wrong and what to do about it; "gateway status" says it, too.
# A process that is down exports no series, and every gateway exports its own copy of the series about nodes.
groups:
  - name: tandem
    rules:
      - alert: TandemDown
        expr: up{job=~"tandem-.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          action: "Start it again. One node may be away without harm; its shards have one copy meanwhile."
      - alert: TandemNoGateway
        expr: absent(up{job="tandem-gateway"} == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "no gateway answers"
          action: "Start one. Without a gateway no request is served, and the alerts about requests are silent."
      - alert: TandemNodeUnreachable
        expr: tandem_links_up == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the gateway {{ $labels.instance }} cannot reach {{ $labels.node }}"
          action: "Start the node if it is down; otherwise check the network between the two."
      - alert: TandemNoNode
        expr: max(tandem_links_up) == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "no gateway reaches any node"
          action: "Start the nodes if they are down; otherwise check the network, and /readyz of a gateway."
      # The second part covers shards that no node reports any more.
      - alert: TandemShardNotServed
        expr: >
          (max by (shard) (tandem_shard_leader * tandem_shard_serving)
          or 0 * max by (shard) (last_over_time(tandem_shard_leader[1h]))) == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "nobody serves shard {{ $labels.shard }}"
          action: "Run gateway status. If two nodes are down start one of them; if a copy is damaged see node accept-loss."
      - alert: TandemUnderReplicated
        expr: max by (node) (tandem_shards_under_replicated) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} shards that {{ $labels.node }} leads have one copy"
          action: "Start the node that is away, and do not stop {{ $labels.node }}."
      - alert: TandemNodeLacks
        expr: max by (node, check) (tandem_node_lacks) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} lacks something: {{ $labels.check }}"
          action: "gateway status names the reason."
      - alert: TandemRequestsFail
        expr: >
          sum(rate(tandem_requests_total{operation!~"health|live",status=~"5.."}[2m]))
          > 0.001 * sum(rate(tandem_requests_total{operation!~"health|live"}[2m]))
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "more than one request in a thousand fails"
          action: "Look at tandem_retries_total by reason, and at gateway status."
      - alert: TandemRequestsLate
        expr: >
          sum(rate(tandem_request_seconds_count{operation=~"create|get|update|delete|list|count"}[2m]))
          - sum(rate(tandem_request_seconds_bucket{operation=~"create|get|update|delete|list|count",le="0.25"}[2m]))
          > 0.001 * sum(rate(tandem_request_seconds_count{operation=~"create|get|update|delete|list|count"}[2m]))
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "more than one request in a thousand takes longer than 250 ms"
          action: "Look at tandem_commit_seconds for the disks, and at the processors of gateways and nodes."
      - alert: TandemDiskSlow
        expr: avg_over_time(tandem_disk_state{state="slow"}[5m]) > 0.1
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} is slow or full for more than a tenth of the time"
          action: "Look who else uses the disk; replace it if it is failing."
      - alert: TandemDiskAlmostFull
        expr: tandem_disk_free_bytes < 0.1 * tandem_disk_size_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "less than a tenth of the disk of {{ $labels.instance }} is free"
          action: "Give it room: writes stop when it is full, and go on when it has room again."
      - alert: TandemRepairStands
        expr: tandem_repair_writes_to_go > 0 and delta(tandem_repair_writes_to_go[5m]) >= 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "the repair of shard {{ $labels.shard }} on {{ $labels.backup }} gains nothing"
          action: "Raise --repair-mb, or look at the disk of {{ $labels.backup }}."
      - alert: TandemLeadersUnsteady
        expr: >
          max(sum by (instance) (increase(tandem_view_changes_total{job="tandem-gateway",reason=~"takeover|went_alone"}[15m])))
          > 200
        labels: {severity: warning}
        annotations:
          summary: "leaders change again and again"
          action: "Look for pauses of a node or of the network; tandem_leases_lost_total names the node."
      - alert: TandemStorageErrors
        expr: increase(tandem_rocksdb_errors_total[5m]) > 0 or tandem_rocksdb_stopped == 1
        labels: {severity: critical}
        annotations:
          summary: "RocksDB of {{ $labels.instance }} has errors, or takes no writes"
          action: "Its log names the file. Look at the disk."
      - alert: TandemReplicasDiffer
        expr: max by (shard) (tandem_scrub_differs) == 1
        labels: {severity: critical}
        annotations:
          summary: "the two replicas of shard {{ $labels.shard }} differ"
          action: "gateway status shows the difference. Discard the wrong replica with node discard."
      - alert: TandemScrubOverdue
        expr: time() - max by (shard) (tandem_scrub_timestamp_seconds) > 2 * 86400
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "the replicas of shard {{ $labels.shard }} have not been compared for days"
          action: "Check that both are in sync, and the nodes' logs for read errors; raise --scrub-mb for large shards."
      - alert: TandemAnswersUnread
        expr: tandem_answers_bytes > 0.8 * tandem_answers_most_bytes
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "clients of {{ $labels.instance }} do not read their answers"
          action: "Find the slow client with the line CONNS, or raise --unread-mb."
      - alert: TandemRefused
        expr: max by (node, reason) (tandem_links_refused) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} and a gateway do not fit: {{ $labels.reason }}"
          action: "Their settings or versions differ; /readyz?verbose of the gateway says in what."
      - alert: TandemBug
        expr: increase(tandem_panics_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "a handler of {{ $labels.instance }} has panicked"
          action: "The gateway's log has the stack. Please report it."
