# Unit tests of the alerts: `promtool test rules alerts.test.yaml`. The first test is a healthy cluster, in which none may
# fire. Each of the others changes one thing, and the alert for it must fire. Tests of hours are in `alerts.long.test.yaml`.
rule_files:
  - alerts.yaml
evaluation_interval: 30s

tests:
  - name: nothing fires in a healthy cluster under load
    interval: 30s
    input_series:
      - {series: 'up{namespace="chat",job="broker",instance="b1"}', values: "1x720"}
      - {series: 'up{namespace="chat",job="gateway",instance="g1"}', values: "1x720"}
      # A node that was taken away on purpose, and another program that is down.
      - {series: 'up{namespace="chat",job="other",instance="o1"}', values: "0x720"}
      - {series: 'stentor_build_info{namespace="chat",job="broker",instance="b1"}', values: "1x720"}
      - {series: 'stentor_build_info{namespace="chat",job="gateway",instance="g1"}', values: "1x720"}
      # An upgrade restarts each node once.
      - {series: 'process_start_time_seconds{namespace="chat",job="broker",instance="b1"}', values: "1000x300 9000x420"}
      - {series: 'process_open_fds{namespace="chat",job="gateway",instance="g1"}', values: "500x720"}
      - {series: 'process_max_fds{namespace="chat",job="gateway",instance="g1"}', values: "20000x720"}
      # One request to the file store fails, and one pass of the sweeper.
      - {series: 'stentor_gateway_file_store_errors_total{namespace="chat",job="gateway",instance="g1"}', values: "0x100 1x619"}
      - {series: 'stentor_gateway_file_sweep_failing{namespace="chat",job="gateway",instance="g1"}', values: "0x100 1x20 0x598"}
      # A large index takes a minute to open.
      - {series: 'stentor_worker_search_available{namespace="chat",job="gateway",instance="g1"}', values: "1x300 0x2 1x416"}
      # Elections are over before they count.
      - {series: 'stentor_broker_shards_without_quorum{namespace="chat",job="broker",instance="b1"}', values: "0x100 5 0x619"}
      - {series: 'stentor_gateway_shards_without_quorum{namespace="chat",job="gateway",instance="g1"}', values: "0x720"}
      - {series: 'stentor_broker_unreachable_brokers{namespace="chat",job="broker",instance="b1"}', values: "0x300 1x2 0x417"}
      - {series: 'stentor_broker_under_replicated_shards{namespace="chat",job="broker",instance="b1"}', values: "0x300 8x20 0x399"}
      - {series: 'stentor_broker_clock_offset_seconds{namespace="chat",job="broker",instance="b1"}', values: "-0.004x720"}
      # Deleted content waits for its batch.
      - {series: 'stentor_broker_erase_backlog_age_seconds{namespace="chat",job="broker",instance="b1"}', values: "0+30x720"}
      # A consumer is away for 10 minutes.
      - {series: 'stentor_broker_feed_lag_seconds{namespace="chat",job="broker",instance="b1",app="demo",consumer="search"}', values: "5x100 30+30x19 5x600"}
      - {series: 'stentor_broker_feed_expired_shards{namespace="chat",job="broker",instance="b1",app="demo",consumer="search"}', values: "0x720"}
      - {series: 'stentor_broker_erase_within_seconds{namespace="chat",job="broker",instance="b1"}', values: "86400x720"}
      # 90 days, and daily backups.
      - {series: 'stentor_certificate_expiry_timestamp_seconds{namespace="chat",job="broker",instance="b1",certificate="node"}', values: "7776000x720"}
      - {series: 'stentor_broker_last_backup_timestamp_seconds{namespace="chat",job="broker",instance="b1"}', values: "0x300 9000x420"}
      # Backups take half an hour. Another program's fail.
      - {series: 'kube_cronjob_created{namespace="chat",cronjob="chat-stentor-backup"}', values: "0x720"}
      - {series: 'kube_cronjob_status_last_schedule_time{namespace="chat",cronjob="chat-stentor-backup"}', values: "0x60 1800x480 16200x180"}
      - {series: 'kube_cronjob_status_last_successful_time{namespace="chat",cronjob="chat-stentor-backup"}', values: "_x120 3600x480 18000x120"}
      - {series: 'kube_cronjob_created{namespace="other",cronjob="other-backup"}', values: "0x720"}
      - {series: 'kube_cronjob_status_last_schedule_time{namespace="other",cronjob="other-backup"}', values: "1800x720"}
      # Checkpoints and merges move it up and down.
      - {series: 'stentor_store_disk_free_bytes{namespace="chat",job="broker",instance="b1"}', values: "600 590 610 580 600x716"}
      - {series: 'stentor_store_disk_size_bytes{namespace="chat",job="broker",instance="b1"}', values: "1000x720"}
      - {series: 'stentor_store_fsync_seconds_bucket{namespace="chat",job="broker",instance="b1",le="0.005"}', values: "0+990x720"}
      - {series: 'stentor_store_fsync_seconds_bucket{namespace="chat",job="broker",instance="b1",le="0.25"}', values: "0+1000x720"}
      - {series: 'stentor_store_fsync_seconds_bucket{namespace="chat",job="broker",instance="b1",le="+Inf"}', values: "0+1000x720"}
      - {series: 'stentor_gateway_send_seconds_bucket{namespace="chat",job="gateway",instance="g1",le="0.025"}', values: "0+9000x720"}
      - {series: 'stentor_gateway_send_seconds_bucket{namespace="chat",job="gateway",instance="g1",le="+Inf"}', values: "0+9001x720"}
      - {series: 'stentor_broker_overloads_total{namespace="chat",job="broker",instance="b1"}', values: "7x720"}
      - {series: 'stentor_broker_queue_bytes{namespace="chat",job="broker",instance="b1",queue="dirty_rows"}', values: "250x720"}
      - {series: 'stentor_broker_queue_limit_bytes{namespace="chat",job="broker",instance="b1",queue="dirty_rows"}', values: "1000x720"}
      - {series: 'stentor_broker_queue_commands{namespace="chat",job="broker",instance="b1"}', values: "100x720"}
      - {series: 'stentor_broker_queue_limit_commands{namespace="chat",job="broker",instance="b1"}', values: "1000x720"}
      - {series: 'stentor_gateway_queue_bytes{namespace="chat",job="gateway",instance="g1",queue="proposals"}', values: "100x720"}
      - {series: 'stentor_gateway_queue_limit_bytes{namespace="chat",job="gateway",instance="g1",queue="proposals"}', values: "1000x720"}
      - {series: 'stentor_broker_apply_lag_entries{namespace="chat",job="broker",instance="b1"}', values: "3x720"}
      - {series: 'stentor_broker_replication_lag_entries{namespace="chat",job="broker",instance="b1"}', values: "20x720"}
      - {series: 'stentor_gateway_connections{namespace="chat",job="gateway",instance="g1"}', values: "8000x720"}
      - {series: 'stentor_gateway_connections_limit{namespace="chat",job="gateway",instance="g1"}', values: "20000x720"}
      # One message in a hundred fails in an election.
      - {series: 'stentor_canary_messages_total{namespace="chat",job="canary",instance="c1",result="delivered"}', values: "0+6x720"}
      - {series: 'stentor_canary_messages_total{namespace="chat",job="canary",instance="c1",result="not_delivered"}', values: "0x300 1x420"}
      - {series: 'stentor_canary_delivery_seconds_bucket{namespace="chat",job="canary",instance="c1",le="0.025"}', values: "0+6x720"}
      - {series: 'stentor_canary_delivery_seconds_bucket{namespace="chat",job="canary",instance="c1",le="+Inf"}', values: "0+6x720"}
      # The canary moved to another machine.
      - {series: 'stentor_canary_last_delivery_timestamp_seconds{namespace="chat",job="canary",instance="c1"}', values: "0+30x300 stale"}
      - {series: 'stentor_canary_last_delivery_timestamp_seconds{namespace="chat",job="canary",instance="c2"}', values: "_x299 9000+30x420"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 20m, exp_samples: []}
      - {expr: 'count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[6h]))', eval_time: 6h, exp_samples: []}

  - name: shards lose their majority
    interval: 30s
    input_series:
      - {series: 'stentor_broker_shards_without_quorum{namespace="chat",job="broker",instance="b1"}', values: "0 5x20"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 2m, exp_samples: [{labels: '{alertname="StentorShardsWithoutLeader"}', value: 1}]}

  - name: a gateway reaches no majority
    interval: 30s
    input_series:
      - {series: 'stentor_gateway_shards_without_quorum{namespace="chat",job="gateway",instance="g1"}', values: "0 5x20"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 2m, exp_samples: [{labels: '{alertname="StentorShardsWithoutLeader"}', value: 1}]}

  - name: one gateway is cut off while all shards work
    interval: 30s
    input_series:
      - {series: 'stentor_gateway_shards_without_quorum{namespace="chat",instance="g1"}', values: "5x20"}
      - {series: 'stentor_gateway_faults{namespace="chat",instance="g1",kind="cut_off"}', values: "1x20"}
      - {series: 'stentor_gateway_shards_without_quorum{namespace="chat",instance="g2"}', values: "0x20"}
      - {series: 'stentor_broker_led_shards{namespace="chat",instance="b1"}', values: "5x20"}
      - {series: 'stentor_broker_cluster_shards{namespace="chat",instance="b1"}', values: "5x20"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 6m, exp_samples: [{labels: '{alertname="StentorNodeCutOff"}', value: 1}]}

  - name: a link is relayed
    interval: 30s
    input_series:
      - {series: 'stentor_worker_faults{namespace="chat",instance="w1",kind="link_relayed",peer="broker-2"}', values: "1x20"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 6m, exp_samples: [{labels: '{alertname="StentorLinkBad"}', value: 1}]}

  - name: a disk hangs
    interval: 30s
    input_series:
      - {series: 'stentor_broker_faults{namespace="chat",instance="b1",kind="disk_stalled"}', values: "1x20"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 6m, exp_samples: [{labels: '{alertname="StentorDiskStalled"}', value: 1}]}

  - name: a gateway's clock is wrong
    interval: 30s
    input_series:
      - {series: 'stentor_gateway_faults{namespace="chat",instance="g1",kind="clock"}', values: "1x20"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 6m, exp_samples: [{labels: '{alertname="StentorEdgeClockOff"}', value: 1}]}

  - name: a node that was there is gone
    interval: 30s
    input_series:
      - {series: 'up{namespace="chat",job="gateway",instance="g1"}', values: "1x5 0x20"}
      - {series: 'stentor_build_info{namespace="chat",job="gateway",instance="g1"}', values: "1x5 stale"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 10m, exp_samples: [{labels: '{alertname="StentorNodeDown"}', value: 1}]}

  - name: a broker stays away
    interval: 30s
    input_series:
      - {series: 'stentor_broker_unreachable_brokers{namespace="chat",job="broker",instance="b1"}', values: "0x4 1x20"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 10m, exp_samples: [{labels: '{alertname="StentorBrokerMissing"}', value: 1}]}

  - name: shards stay without their third replica
    interval: 30s
    input_series:
      - {series: 'stentor_broker_under_replicated_shards{namespace="chat",job="broker",instance="b1"}', values: "0x4 8x60"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [{labels: '{alertname="StentorShardsUnderReplicated"}', value: 1}]}

  - name: a region holds a majority
    interval: 30s
    input_series:
      - {series: 'stentor_broker_exposed_shards{namespace="chat",job="broker",instance="b1",region="eu"}', values: "0 7x70"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 32m, exp_samples: [{labels: '{alertname="StentorShardsExposed"}', value: 1}]}

  - name: the standby region is behind
    interval: 30s
    input_series:
      - {series: 'stentor_broker_standby_lag_seconds{namespace="chat",job="broker",instance="b1"}', values: "0+30x12"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 2m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 4m, exp_samples: [{labels: '{alertname="StentorStandbyLagging"}', value: 1}]}

  - name: a split does not finish
    interval: 30s
    input_series:
      - {series: 'stentor_broker_splitting_shards{namespace="chat",job="broker",instance="b1"}', values: "0 1x12"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 2m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 6m, exp_samples: [{labels: '{alertname="StentorSplitStuck"}', value: 1}]}

  - name: a node crashes and starts again
    interval: 30s
    input_series:
      - {series: 'process_start_time_seconds{namespace="chat",job="broker",instance="b1"}', values: "0x9 300x9 600x9 900x20"}
      - {series: 'stentor_build_info{namespace="chat",job="broker",instance="b1"}', values: "1x60"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [{labels: '{alertname="StentorRestarting"}', value: 1}]}

  - name: a clock is behind
    interval: 30s
    input_series:
      - {series: 'stentor_broker_clock_offset_seconds{namespace="chat",job="broker",instance="b1"}', values: "0x4 -30x20"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 10m, exp_samples: [{labels: '{alertname="StentorClockOff"}', value: 1}]}

  - name: a certificate was not renewed
    interval: 30s
    input_series:
      - {series: 'stentor_certificate_expiry_timestamp_seconds{namespace="chat",job="broker",instance="b1",certificate="node"}', values: "864000x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 30m, exp_samples: [{labels: '{alertname="StentorCertificateExpiring"}', value: 1}]}

  - name: a certificate ends within the day
    interval: 30s
    input_series:
      - {series: 'stentor_certificate_expiry_timestamp_seconds{namespace="chat",job="broker",instance="b1",certificate="authority"}', values: "7200x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 30m, exp_samples: [{labels: '{alertname="StentorCertificateExpiresToday"}', value: 1}, {labels: '{alertname="StentorCertificateExpiring"}', value: 1}]}

  - name: deleted content misses its deadline
    interval: 30s
    input_series:
      - {series: 'stentor_broker_erase_backlog_age_seconds{namespace="chat",job="broker",instance="b1"}', values: "0+30x40"}
      - {series: 'stentor_broker_erase_within_seconds{namespace="chat",job="broker",instance="b1"}', values: "600x40"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 15m, exp_samples: [{labels: '{alertname="StentorErasureOverdue"}', value: 1}]}

  - name: two stores outgrow their erasure deadline, and one has deletions
    interval: 30s
    input_series:
      - {series: 'stentor_broker_erase_affordable_within_seconds{namespace="chat",job="broker",instance="b1"}', values: "596000x80"}
      - {series: 'stentor_broker_erase_within_seconds{namespace="chat",job="broker",instance="b1"}', values: "86400x80"}
      - {series: 'stentor_broker_erase_written_bytes_total{namespace="chat",job="broker",instance="b1"}', values: "0+1000x80"}
      - {series: 'stentor_broker_erase_affordable_within_seconds{namespace="chat",job="broker",instance="b2"}', values: "596000x80"}
      - {series: 'stentor_broker_erase_within_seconds{namespace="chat",job="broker",instance="b2"}', values: "86400x80"}
      - {series: 'stentor_broker_erase_written_bytes_total{namespace="chat",job="broker",instance="b2"}', values: "0x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 35m, exp_samples: [{labels: '{alertname="StentorErasureOverBudget"}', value: 1}]}

  - name: a consumer of the feed has stopped
    interval: 30s
    input_series:
      - {series: 'stentor_broker_feed_lag_seconds{namespace="chat",job="broker",instance="b1",app="demo",consumer="search"}', values: "0+30x60"}
      - {series: 'stentor_broker_feed_lag_seconds{namespace="chat",job="broker",instance="b2",app="demo",consumer="search"}', values: "0+30x60"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 25m, exp_samples: [{labels: '{alertname="StentorFeedLagging"}', value: 1}]}

  - name: entries of the feed expire unread
    interval: 30s
    input_series:
      - {series: 'stentor_broker_feed_expired_shards{namespace="chat",job="broker",instance="b1",app="demo",consumer="search"}', values: "0x10 3x40"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 15m, exp_samples: [{labels: '{alertname="StentorFeedExpired"}', value: 1}]}

  - name: a broker and a gateway lose audit records
    interval: 1m
    input_series:
      - {series: 'stentor_broker_audit_records_lost_total{namespace="chat",job="broker",instance="b1"}', values: "0x10 3x80"}
      - {series: 'stentor_gateway_audit_records_lost_total{namespace="chat",job="gateway",instance="g1"}', values: "0x10 1x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 5m, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 15m, exp_samples: [{labels: '{alertname="StentorAuditRecordsLost"}', value: 2}]}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 80m, exp_samples: []}

  - name: a log volume has little left, and another broker has none
    interval: 30s
    input_series:
      - {series: 'stentor_store_log_disk_spare_bytes{namespace="chat",job="broker",instance="b1"}', values: "50x40"}
      - {series: 'stentor_store_disk_spare_bytes{namespace="chat",job="broker",instance="b1"}', values: "900x40"}
      - {series: 'stentor_store_log_disk_spare_bytes{namespace="chat",job="broker",instance="b2"}', values: "900x40"}
      - {series: 'stentor_store_disk_spare_bytes{namespace="chat",job="broker",instance="b2"}', values: "900x40"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 18m, exp_samples: [{labels: '{alertname="StentorDiskFilling"}', value: 1}]}

  - name: a disk has little left
    interval: 30s
    input_series:
      - {series: 'stentor_store_disk_free_bytes{namespace="chat",job="broker",instance="b1"}', values: "100x80"}
      - {series: 'stentor_store_disk_size_bytes{namespace="chat",job="broker",instance="b1"}', values: "1000x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 30m, exp_samples: [{labels: '{alertname="StentorDiskFilling"}', value: 1}]}

  - name: a disk is nearly full
    interval: 30s
    input_series:
      - {series: 'stentor_store_disk_free_bytes{namespace="chat",job="broker",instance="b1"}', values: "40x80"}
      - {series: 'stentor_store_disk_size_bytes{namespace="chat",job="broker",instance="b1"}', values: "1000x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 10m, exp_samples: [{labels: '{alertname="StentorDiskNearlyFull"}', value: 1}]}

  - name: a disk has little left for new data, and then nothing
    interval: 30s
    input_series:
      - {series: 'stentor_store_disk_spare_bytes{namespace="chat",job="broker",instance="b1"}', values: "50x40 -5x40"}
      - {series: 'stentor_store_disk_size_bytes{namespace="chat",job="broker",instance="b1"}', values: "1000x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 18m, exp_samples: [{labels: '{alertname="StentorDiskFilling"}', value: 1}]}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing",severity="critical"})', eval_time: 25m, exp_samples: [{labels: '{alertname="StentorDiskFull"}', value: 1}]}

  - name: a disk is slow
    interval: 30s
    input_series:
      - {series: 'stentor_store_fsync_seconds_bucket{namespace="chat",job="broker",instance="b1",le="0.1"}', values: "0+80x80"}
      - {series: 'stentor_store_fsync_seconds_bucket{namespace="chat",job="broker",instance="b1",le="0.5"}', values: "0+100x80"}
      - {series: 'stentor_store_fsync_seconds_bucket{namespace="chat",job="broker",instance="b1",le="+Inf"}', values: "0+100x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 30m, exp_samples: [{labels: '{alertname="StentorFsyncSlow"}', value: 1}]}

  - name: answers take seconds
    interval: 30s
    input_series:
      - {series: 'stentor_gateway_send_seconds_bucket{namespace="chat",job="gateway",instance="g1",le="1.0"}', values: "0+50x80"}
      - {series: 'stentor_gateway_send_seconds_bucket{namespace="chat",job="gateway",instance="g1",le="2.5"}', values: "0+100x80"}
      - {series: 'stentor_gateway_send_seconds_bucket{namespace="chat",job="gateway",instance="g1",le="+Inf"}', values: "0+100x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 30m, exp_samples: [{labels: '{alertname="StentorSendsSlow"}', value: 1}]}

  - name: commands are refused
    interval: 30s
    input_series:
      - {series: 'stentor_broker_overloads_total{namespace="chat",job="broker",instance="b1"}', values: "0+10x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 30m, exp_samples: [{labels: '{alertname="StentorOverloaded"}', value: 1}]}

  - name: a broker's queue fills up
    interval: 30s
    input_series:
      - {series: 'stentor_broker_queue_bytes{namespace="chat",job="broker",instance="b1",queue="log"}', values: "900x80"}
      - {series: 'stentor_broker_queue_limit_bytes{namespace="chat",job="broker",instance="b1",queue="log"}', values: "1000x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 10m, exp_samples: [{labels: '{alertname="StentorQueueNearlyFull"}', value: 1}]}

  - name: too many commands wait in a shard
    interval: 30s
    input_series:
      - {series: 'stentor_broker_queue_commands{namespace="chat",job="broker",instance="b1"}', values: "900x80"}
      - {series: 'stentor_broker_queue_limit_commands{namespace="chat",job="broker",instance="b1"}', values: "1000x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 10m, exp_samples: [{labels: '{alertname="StentorQueueNearlyFull"}', value: 1}]}

  - name: a gateway's queue fills up
    interval: 30s
    input_series:
      - {series: 'stentor_gateway_queue_bytes{namespace="chat",job="gateway",instance="g1",queue="brokers"}', values: "900x80"}
      - {series: 'stentor_gateway_queue_limit_bytes{namespace="chat",job="gateway",instance="g1",queue="brokers"}', values: "1000x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 10m, exp_samples: [{labels: '{alertname="StentorQueueNearlyFull"}', value: 1}]}

  - name: a broker applies too slowly
    interval: 30s
    input_series:
      - {series: 'stentor_broker_apply_lag_entries{namespace="chat",job="broker",instance="b1"}', values: "5000x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [{labels: '{alertname="StentorBrokerLagging"}', value: 1}]}

  - name: a follower falls behind
    interval: 30s
    input_series:
      - {series: 'stentor_broker_replication_lag_entries{namespace="chat",job="broker",instance="b1"}', values: "0+1000x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [{labels: '{alertname="StentorBrokerLagging"}', value: 1}]}

  - name: devices fill a gateway
    interval: 30s
    input_series:
      - {series: 'stentor_gateway_connections{namespace="chat",job="gateway",instance="g1"}', values: "19000x80"}
      - {series: 'stentor_gateway_connections_limit{namespace="chat",job="gateway",instance="g1"}', values: "20000x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [{labels: '{alertname="StentorConnectionsNearLimit"}', value: 1}]}

  - name: files run out
    interval: 30s
    input_series:
      - {series: 'process_open_fds{namespace="chat",job="gateway",instance="g1"}', values: "1000x80"}
      - {series: 'process_max_fds{namespace="chat",job="gateway",instance="g1"}', values: "1024x80"}
      - {series: 'stentor_build_info{namespace="chat",job="gateway",instance="g1"}', values: "1x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [{labels: '{alertname="StentorFilesNearLimit"}', value: 1}]}

  - name: the file store is away
    interval: 30s
    input_series:
      - {series: 'stentor_gateway_file_store_errors_total{namespace="chat",job="gateway",instance="g1"}', values: "0+2x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [{labels: '{alertname="StentorFileStoreFailing"}', value: 1}]}

  - name: a stored file is damaged
    interval: 30s
    input_series:
      - {series: 'stentor_gateway_damaged_file_reads_total{namespace="chat",job="gateway",instance="g1"}', values: "0x10 1x70"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [{labels: '{alertname="StentorStoredFilesDamaged"}', value: 1}]}

  - name: the search index cannot be used
    interval: 30s
    input_series:
      - {series: 'stentor_worker_search_available{namespace="chat",job="gateway",instance="g1"}', values: "0x60"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 15m, exp_samples: [{labels: '{alertname="StentorSearchUnavailable"}', value: 1}]}

  - name: the hook before a send fails
    interval: 30s
    input_series:
      - {series: 'stentor_gateway_send_hook_failures_total{namespace="chat",job="gateway",instance="g1"}', values: "0+30x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [{labels: '{alertname="StentorSendHookFailing"}', value: 1}]}

  - name: a webhook is late
    interval: 30s
    input_series:
      - {series: 'stentor_worker_webhook_late_shards{namespace="chat",job="gateway",instance="g1"}', values: "2x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [{labels: '{alertname="StentorWebhookLate"}', value: 1}]}

  - name: Kafka is away
    interval: 30s
    input_series:
      - {series: 'stentor_worker_kafka_failures_total{namespace="chat",job="gateway",instance="g1"}', values: "0+3x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [{labels: '{alertname="StentorKafkaFailing"}', value: 1}]}

  - name: a webhook has missed entries
    interval: 30s
    input_series:
      - {series: 'stentor_worker_webhook_feed_expired_total{namespace="chat",job="gateway",instance="g1"}', values: "0x10 1x70"}
      - {series: 'stentor_worker_kafka_feed_expired_total{namespace="chat",job="gateway",instance="g1"}', values: "0x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [{labels: '{alertname="StentorDeliveriesMissed"}', value: 1}]}

  - name: messages do not arrive
    interval: 30s
    input_series:
      - {series: 'stentor_canary_messages_total{namespace="chat",job="canary",instance="c1",result="delivered"}', values: "0+3x80"}
      - {series: 'stentor_canary_messages_total{namespace="chat",job="canary",instance="c1",result="unreachable"}', values: "0+3x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 20m, exp_samples: [{labels: '{alertname="StentorCanaryFailing"}', value: 1}]}

  - name: messages arrive late
    interval: 30s
    input_series:
      - {series: 'stentor_canary_delivery_seconds_bucket{namespace="chat",job="canary",instance="c1",le="1.0"}', values: "0+1x80"}
      - {series: 'stentor_canary_delivery_seconds_bucket{namespace="chat",job="canary",instance="c1",le="5.0"}', values: "0+6x80"}
      - {series: 'stentor_canary_delivery_seconds_bucket{namespace="chat",job="canary",instance="c1",le="+Inf"}', values: "0+6x80"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 30m, exp_samples: [{labels: '{alertname="StentorCanarySlow"}', value: 1}]}

  - name: the canary is gone
    interval: 30s
    input_series:
      - {series: 'stentor_canary_last_delivery_timestamp_seconds{namespace="chat",job="canary",instance="c1"}', values: "0+30x20 stale"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 30m, exp_samples: [{labels: '{alertname="StentorCanaryMissing"}', value: 1}]}

  - name: what is told names the node and the figure
    interval: 30s
    input_series:
      - {series: 'stentor_store_disk_free_bytes{namespace="chat",instance="b1"}', values: "40x80"}
      - {series: 'stentor_store_disk_size_bytes{namespace="chat",instance="b1"}', values: "1000x80"}
    alert_rule_test:
      - eval_time: 10m
        alertname: StentorDiskNearlyFull
        exp_alerts:
          - exp_labels: {severity: critical, namespace: chat, instance: b1}
            exp_annotations:
              summary: A broker's disk is nearly full
              description: The disk of b1 has 4% free. The broker refuses new data before it is full.
              runbook_url: docs/operations/runbook.md#stentordisknearlyfull
