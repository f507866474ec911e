# Tests of alerts.yaml: promtool test rules alerts_test.yaml
# Each test lists all alerts that fire, with the hours for which they do. Most faults begin after an hour, last for 72
# hours and are then fixed, so another number shows an alert that resolves early or late.
# There is a sample every minute: "1x59 0x4319 1x720" is an hour of 1, 72 hours of 0 and 12 hours of 1. "_" is no sample.
rule_files:
  - alerts.yaml
evaluation_interval: 10m
tests:
  - name: a node is dead, and its witness fills up
    interval: 1m
    input_series:
      - &backup {series: tandem_backup_restorable_timestamp_seconds, values: 0+60x5100}
      - {series: 'up{job="tandem-gateway"}', values: 1x5100}
      - {series: 'up{instance="db-1",job="tandem-node"}', values: 1x59 0x4319 1x720}
      - {series: 'tandem_links_up{node="db-0"}', values: 2x5100}
      - {series: 'tandem_links_up{node="db-1"}', values: 2x59 0x4319 2x720}
      - {series: 'tandem_shards_under_replicated{node="db-0"}', values: 0x59 8x4319 0x720}
      - {series: 'tandem_shard_leader{instance="db-0",shard="0"}', values: 0x59 1x4319 0x720}
      - {series: 'tandem_shard_serving{instance="db-0",shard="0"}', values: 1x5100}
      - {series: 'tandem_shard_leader{instance="db-1",shard="0"}', values: 1x59 _x4320 1x720}
      - {series: 'tandem_shard_serving{instance="db-1",shard="0"}', values: 1x59 _x4320 1x720}
      - {series: 'tandem_witness_bytes{instance="db-2"}', values: 0x59 0+1x2999 0x2040}
      - {series: 'tandem_witness_max_bytes{instance="db-2"}', values: 3000x5100}
      - {series: 'tandem_shard_copies{instance="db-0",shard="0"}', values: 2x3059 1x1319 2x720}
      - {series: 'tandem_scrub_timestamp_seconds{instance="db-0",shard="0"}', values: 0x4679 280800x420}
    promql_expr_test:
      - expr: &hours round(max by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1w])) / 6)
        eval_time: 84h
        exp_samples:
          - {labels: '{alertname="TandemDown"}', value: 72}
          - {labels: '{alertname="TandemNodeUnreachable"}', value: 72}
          - {labels: '{alertname="TandemUnderReplicated"}', value: 72}
          - {labels: '{alertname="TandemWitnessAlmostFull"}', value: 10} # until it is full, 50 hours into the outage
          - {labels: '{alertname="TandemOneCopy"}', value: 22} # from then on
          - {labels: '{alertname="TandemScrubOverdue"}', value: 6} # from hour 72 until the scrub at hour 78

  - name: a node is late, first because of its disk and then because of pauses
    interval: 1m
    input_series:
      - *backup
      - {series: 'up{job="tandem-gateway"}', values: 1x5100}
      - {series: 'tandem_peer_straggling{peer="db-1",symptom="disk"}', values: 0x59 1x1439 0x3600}
      - {series: 'tandem_peer_straggling{peer="db-1",symptom="pauses"}', values: 0x1499 1x2879 0x720}
    promql_expr_test:
      - expr: *hours
        eval_time: 84h
        exp_samples:
          - {labels: '{alertname="TandemStraggler"}', value: 72}

  - name: healing waits for a day, and the node returns two days later
    interval: 1m
    input_series:
      - *backup
      - {series: 'up{job="tandem-gateway"}', values: 1x5100}
      - {series: 'tandem_healing{peer="db-1",state="waiting"}', values: _x60 1x1439}
      - {series: 'tandem_healing{peer="db-1",state="done"}', values: _x1500 1x2879}
    promql_expr_test:
      - expr: *hours
        eval_time: 84h
        exp_samples:
          - {labels: '{alertname="TandemHealingWaits"}', value: 24}
          - {labels: '{alertname="TandemHealing"}', value: 48}

  - name: both replicas of a shard are dead, and no other node reports it
    interval: 1m
    input_series:
      - *backup
      - {series: 'up{job="tandem-gateway"}', values: 1x5100}
      - {series: 'up{instance="db-0",job="tandem-node"}', values: 1x59 0x4319 1x720}
      - {series: 'up{instance="db-1",job="tandem-node"}', values: 1x59 0x4319 1x720}
      - {series: 'up{instance="db-2",job="tandem-node"}', values: 1x5100}
      - {series: 'tandem_node_ready{instance="db-0"}', values: 1x59 _x4320 1x720}
      - {series: 'tandem_node_ready{instance="db-1"}', values: 1x59 _x4320 1x720}
      - {series: 'tandem_node_ready{instance="db-2"}', values: 1x5100}
      - {series: 'tandem_shard_leader{instance="db-0",shard="0"}', values: 1x59 _x4320 1x720}
      - {series: 'tandem_shard_serving{instance="db-0",shard="0"}', values: 1x59 _x4320 1x720}
      - {series: 'tandem_requests_total{operation="get",status="200"}', values: 0+100x5100}
      - {series: 'tandem_requests_total{operation="get",status="503"}', values: 0x59 10+10x4319 43200x720}
    promql_expr_test:
      - expr: *hours
        eval_time: 84h
        exp_samples:
          - {labels: '{alertname="TandemDown"}', value: 72}
          - {labels: '{alertname="TandemShardNotServed"}', value: 72}
          - {labels: '{alertname="TandemRequestsFail"}', value: 72}

  - name: every process is gone, also from service discovery
    interval: 1m
    input_series:
      - *backup
      - {series: 'up{job="tandem-gateway"}', values: 1x59 _x4320 1x720}
      - {series: 'up{instance="db-0",job="tandem-node"}', values: 1x59 _x4320 1x720}
      - {series: 'tandem_node_ready{instance="db-0"}', values: 1x59 _x4320 1x720}
      - {series: 'tandem_shard_leader{instance="db-0",shard="0"}', values: 1x59 _x4320 1x720}
      - {series: 'tandem_shard_serving{instance="db-0",shard="0"}', values: 1x59 _x4320 1x720}
    promql_expr_test:
      - expr: *hours
        eval_time: 84h
        exp_samples:
          - {labels: '{alertname="TandemNoGateway"}', value: 72}
          - {labels: '{alertname="TandemShardNotServed"}', value: 72}

  - name: the nodes run but do not get ready, and reject the gateway
    interval: 1m
    input_series:
      - *backup
      - {series: 'up{job="tandem-gateway"}', values: 1x5100}
      - {series: 'up{instance="db-0",job="tandem-node"}', values: 1x5100}
      - {series: 'tandem_node_ready{instance="db-0"}', values: 1x59 0x4319 1x720}
      - {series: 'tandem_node_lacks{node="db-0",check="views"}', values: 0x59 1x4319 0x720}
      - {series: 'tandem_shard_leader{instance="db-0",shard="0"}', values: 1x59 _x4320 1x720}
      - {series: 'tandem_shard_serving{instance="db-0",shard="0"}', values: 1x59 _x4320 1x720}
      - {series: 'tandem_links_up{node="db-0"}', values: 2x59 0x4319 2x720}
      - {series: 'tandem_links_refused{node="db-0",reason="cluster"}', values: _x60 2x4319}
    promql_expr_test:
      - expr: *hours
        eval_time: 84h
        exp_samples:
          - {labels: '{alertname="TandemShardNotServed"}', value: 72}
          - {labels: '{alertname="TandemNodeLacks"}', value: 72}
          - {labels: '{alertname="TandemNodeUnreachable"}', value: 72}
          - {labels: '{alertname="TandemNoNode"}', value: 72}
          - {labels: '{alertname="TandemRefused"}', value: 72}

  - name: a new cluster has fewer shards
    interval: 1m
    input_series:
      - *backup
      - {series: 'up{job="tandem-gateway"}', values: 1x5100}
      - {series: 'up{instance="db-0",job="tandem-node"}', values: 1x5100}
      - {series: 'tandem_node_ready{instance="db-0"}', values: 1x5100}
      - {series: 'tandem_shard_leader{instance="db-0",shard="59"}', values: 1x59}
      - {series: 'tandem_shard_serving{instance="db-0",shard="59"}', values: 1x59}
    promql_expr_test:
      - expr: *hours
        eval_time: 84h
        exp_samples:
          - {labels: '{alertname="TandemShardNotServed"}', value: 1}

  - name: a disk is slow and almost full, and for a day the CPUs are busy
    interval: 1m
    input_series:
      - *backup
      - {series: 'up{job="tandem-gateway"}', values: 1x5100}
      - {series: 'tandem_disk_state{instance="db-0",state="slow"}', values: 0x59 1x4319 0x720}
      - {series: 'tandem_disk_size_bytes{instance="db-0"}', values: 100000x5100}
      - {series: 'tandem_disk_free_bytes{instance="db-0"}', values: 50000x59 5000x4319 50000x720}
      - {series: 'tandem_disk_room_bytes{instance="db-0"}', values: 46000x59 1000x4319 46000x720}
      - {series: 'tandem_event_log_bytes{instance="db-0",shard="0"}', values: 0+1x5100}
      - {series: 'tandem_rocksdb_stopped{instance="db-0"}', values: 0x59 1x4319 0x720}
      - {series: 'tandem_repair_writes_to_go{shard="0",backup="db-0"}', values: _x50 500x4329 490-1x490}
      - {series: 'tandem_resize_idle_seconds', values: 0x59 60+60x4319 0x720}
      - {series: 'tandem_request_seconds_count{operation="get"}', values: 0+2x5100}
      - {series: 'tandem_request_seconds_bucket{operation="get",le="0.25"}', values: 0+2x59 119+1x4319 4440+2x720}
      - {series: 'tandem_commit_seconds_count{instance="db-0"}', values: 0+60x5100}
      - {series: 'tandem_commit_seconds_bucket{instance="db-0",le="0.125"}', values: 0+30x5100}
      - {series: 'tandem_cpu_waits_total{instance="db-0"}', values: 0+30x1499 44970x3600}
    promql_expr_test:
      - expr: *hours
        eval_time: 84h
        exp_samples:
          - {labels: '{alertname="TandemDiskSlow"}', value: 72}
          - {labels: '{alertname="TandemDiskAlmostFull"}', value: 72}
          - {labels: '{alertname="TandemEventsFillDisk"}', value: 71} # it waits for an hour
          - {labels: '{alertname="TandemStorageErrors"}', value: 72}
          - {labels: '{alertname="TandemRepairStands"}', value: 72}
          - {labels: '{alertname="TandemMoveStalled"}', value: 72}
          - {labels: '{alertname="TandemRequestsLate"}', value: 72}
          - {labels: '{alertname="TandemLateForCPU"}', value: 24}
          - {labels: '{alertname="TandemLateForDisk"}', value: 48} # once the CPU no longer explains the slow syncs

  - name: faults that nobody attends to
    interval: 1m
    input_series:
      - *backup
      - {series: 'up{job="tandem-gateway"}', values: 1x5100}
      - {series: 'tandem_scrub_differs{instance="db-0",shard="0"}', values: 0x59 1x4319 0x720}
      - {series: 'tandem_lost_write_copies{instance="db-0"}', values: 0x59 1x4319 0x720}
      - {series: 'tandem_unique_conflicts{instance="db-0",field="email"}', values: 0x59 2x4319 0x720}
      - {series: 'tandem_answers_bytes{instance="db-0"}', values: 10x59 90x4319 10x720}
      - {series: 'tandem_answers_most_bytes{instance="db-0"}', values: 100x5100}
      - {series: 'tandem_rocksdb_errors_total{instance="db-0"}', values: 0x59 1+1x4319 4320x720}
      - {series: 'tandem_view_changes_total{job="tandem-gateway",reason="takeover"}', values: 0x59 24+24x4319 103680x720}
      - {series: 'tandem_clock_seconds{instance="db-0"}', values: 0+60x59 3000+60x4319 262800+60x720}
      - {series: 'tandem_panics_total', values: 0x59 1+1x4319 4320x720}
    promql_expr_test:
      - expr: *hours
        eval_time: 84h
        exp_samples:
          - {labels: '{alertname="TandemReplicasDiffer"}', value: 72}
          - {labels: '{alertname="TandemWritesLost"}', value: 72}
          - {labels: '{alertname="TandemUniqueConflicts"}', value: 72}
          - {labels: '{alertname="TandemAnswersUnread"}', value: 72}
          - {labels: '{alertname="TandemStorageErrors"}', value: 72}
          - {labels: '{alertname="TandemLeadersUnsteady"}', value: 72}
          - {labels: '{alertname="TandemBug"}', value: 72}
          - {labels: '{alertname="TandemClockSkew"}', value: 72}

  - name: the backup hangs for a day, and is then dead for two
    interval: 1m
    input_series:
      - {series: 'up{job="tandem-gateway"}', values: 1x5100}
      - {series: tandem_backup_restorable_timestamp_seconds, values: 0+60x59 3540x1439 _x2880 262800+60x720}
    promql_expr_test:
      - expr: *hours
        eval_time: 84h
        exp_samples:
          - {labels: '{alertname="TandemBackupStale"}', value: 24}
          - {labels: '{alertname="TandemNoBackup"}', value: 48}

  - name: off-site copies fail from the first attempt on
    interval: 1m
    input_series:
      - *backup
      - {series: 'up{job="tandem-gateway"}', values: 1x5100}
      - {series: tandem_backup_offsite_timestamp_seconds, values: _x240 0x4319 273600+60x540}
    promql_expr_test:
      - expr: *hours
        eval_time: 84h
        exp_samples:
          - {labels: '{alertname="TandemOffsiteCopyOld"}', value: 71} # it waits for an hour

  - name: one gateway's HTTPS certificate is renewed with 27 days left
    interval: 1m
    input_series:
      - *backup
      - {series: 'up{job="tandem-gateway"}', values: 1x5100}
      - {series: 'tandem_certificate_expires_seconds{instance="a"}', values: 31536000x5100}
      - {series: 'tandem_other_certificate_expires_seconds{instance="a",certificate="https"}', values: 2595000x4379 31536000x720}
      - {series: 'tandem_other_certificate_expires_seconds{instance="b",certificate="https"}', values: 31536000x5100}
    promql_expr_test:
      - expr: *hours
        eval_time: 84h
        exp_samples:
          - {labels: '{alertname="TandemCertificateExpires"}', value: 72}
    alert_rule_test:
      - alertname: TandemCertificateExpires
        eval_time: 24h50m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, certificate: https}
            exp_annotations:
              summary: the https certificate at a has 29d 0h 0m 0s left
              action: Run tandem-node certs renew, or ask the certificate's issuer, and distribute the files. To replace the CA, see SECURITY.md.

  - name: a gateway's token file stays invalid for three days
    interval: 1m
    input_series:
      - *backup
      - {series: 'up{job="tandem-gateway"}', values: 1x5100}
      - {series: 'tandem_token_file_invalid{instance="a"}', values: 0x59 1x4319 0x720}
    promql_expr_test:
      - expr: *hours
        eval_time: 84h
        exp_samples:
          - {labels: '{alertname="TandemTokenFileInvalid"}', value: 72}
