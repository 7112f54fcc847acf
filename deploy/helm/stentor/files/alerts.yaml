# Alerts for a cluster. Every one has a section in docs/operations/runbook.md. Clusters are told apart by the label
# `namespace`: Kubernetes sets it, elsewhere the scrape configuration may. `promtool test rules *.test.yaml` tests them.
groups:
  - name: stentor-cluster
    rules:
      - alert: StentorShardsWithoutLeader
        # A node that is cut off does not count while all shards are led and a gateway reaches them.
        expr: >-
          max by (namespace) (stentor_broker_shards_without_quorum or stentor_gateway_shards_without_quorum) > 0
          unless (sum by (namespace) (stentor_broker_led_shards) >= max by (namespace) (stentor_broker_cluster_shards)
            and min by (namespace) (stentor_gateway_shards_without_quorum) == 0)
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: Conversations cannot be written to
          description: "{{ $value }} shards have no leader or no majority of their replicas."
          runbook_url: docs/operations/runbook.md#stentorshardswithoutleader

      - alert: StentorNodeDown
        expr: up == 0 and on (job, instance) present_over_time(stentor_build_info[1d])
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: A node does not answer
          description: "{{ $labels.instance }} has not answered Prometheus for 2 minutes."
          runbook_url: docs/operations/runbook.md#stentornodedown

      - alert: StentorBrokerMissing
        expr: max by (namespace) (stentor_broker_unreachable_brokers) > 0
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: A broker is away
          description: "{{ $value }} brokers have not answered the others for 3 minutes. After the loss of one more, shards may have no majority."
          runbook_url: docs/operations/runbook.md#stentorbrokermissing

      - alert: StentorLinkBad
        expr: >-
          stentor_broker_faults{kind=~"link_relayed|link_slow"} > 0
          or stentor_gateway_faults{kind=~"link_relayed|link_slow"} > 0
          or stentor_worker_faults{kind=~"link_relayed|link_slow"} > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: A link between two nodes is broken or slow
          description: "The link from {{ $labels.instance }} to {{ $labels.peer }} has been {{ $labels.kind }} for 2 minutes."
          runbook_url: docs/operations/runbook.md#stentorlinkbad

      - alert: StentorNodeCutOff
        expr: >-
          stentor_gateway_faults{kind="cut_off"} > 0
          or stentor_worker_faults{kind="cut_off"} > 0
        for: 30s
        labels:
          severity: warning
        annotations:
          summary: A gateway or worker is cut off from brokers
          description: "{{ $labels.instance }} is not ready, and has left its work to the others."
          runbook_url: docs/operations/runbook.md#stentornodecutoff

      - alert: StentorDiskStalled
        expr: stentor_broker_faults{kind="disk_stalled"} > 0
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: A broker's disk does not respond
          description: "A disk operation of {{ $labels.instance }} has missed its deadline. Its shards survive no further fault."
          runbook_url: docs/operations/runbook.md#stentordiskstalled

      - alert: StentorEdgeClockOff
        expr: >-
          stentor_gateway_faults{kind="clock"} > 0
          or stentor_worker_faults{kind="clock"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A gateway's or worker's clock is wrong
          description: "The clock of {{ $labels.instance }} is more than 5 s from the cluster's time."
          runbook_url: docs/operations/runbook.md#stentoredgeclockoff

      - alert: StentorShardsUnderReplicated
        expr: sum by (namespace) (stentor_broker_under_replicated_shards) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Shards lack replicas
          description: "{{ $value }} shards have had too few reachable, up-to-date voters for 15 minutes. They survive the loss of fewer brokers."
          runbook_url: docs/operations/runbook.md#stentorshardsunderreplicated

      - alert: StentorShardsExposed
        expr: max by (namespace, region, zone) (stentor_broker_exposed_shards) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Shards cannot survive the loss of a region or zone
          description: "{{ $value }} shards have no majority without {{ $labels.region }} {{ $labels.zone }}."
          runbook_url: docs/operations/runbook.md#stentorshardsexposed

      - alert: StentorStandbyLagging
        expr: max by (namespace) (stentor_broker_standby_lag_seconds) > 10
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The standby region is behind
          description: "A promotion would lose the changes of the last {{ $value | humanizeDuration }}."
          runbook_url: docs/operations/runbook.md#stentorstandbylagging

      - alert: StentorSplitStuck
        expr: max by (namespace) (stentor_broker_splitting_shards) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A split does not finish
          description: "{{ $value }} shards have been splitting for 5 minutes. Requests for their upper slots may fail."
          runbook_url: docs/operations/runbook.md#stentorsplitstuck

      - alert: StentorRestarting
        expr: changes(process_start_time_seconds[1h]) > 2 and on (job, instance) stentor_build_info
        labels:
          severity: warning
        annotations:
          summary: A node starts again and again
          description: "{{ $labels.instance }} has started {{ $value }} times within an hour."
          runbook_url: docs/operations/runbook.md#stentorrestarting

      - alert: StentorClockOff
        expr: abs(stentor_broker_clock_offset_seconds) > 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: A machine's clock is wrong
          description: "The clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} from those of the other brokers."
          runbook_url: docs/operations/runbook.md#stentorclockoff

      - alert: StentorCertificateExpiring
        expr: stentor_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A certificate ends soon
          description: "The certificate `{{ $labels.certificate }}` of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}."
          runbook_url: docs/operations/runbook.md#stentorcertificateexpiring

      - alert: StentorCertificateExpiresToday
        expr: stentor_certificate_expiry_timestamp_seconds - time() < 86400
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A certificate ends within a day, or has ended
          description: "Nobody can connect once the certificate `{{ $labels.certificate }}` of {{ $labels.instance }} has ended: {{ $value | humanizeDuration }} from now."
          runbook_url: docs/operations/runbook.md#stentorcertificateexpirestoday

      - alert: StentorErasureOverdue
        expr: stentor_broker_erase_backlog_age_seconds > stentor_broker_erase_within_seconds
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: Deleted content has stayed in a broker's files past its deadline
          description: "{{ $labels.instance }} has kept deleted content for {{ $value | humanizeDuration }}."
          runbook_url: docs/operations/runbook.md#stentorerasureoverdue

      - alert: StentorErasureOverBudget
        expr: >-
          stentor_broker_erase_affordable_within_seconds > stentor_broker_erase_within_seconds
          and increase(stentor_broker_erase_written_bytes_total[1d]) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: A broker has too much data for its erasure deadline and I/O budget
          description: "{{ $labels.instance }} needs an `erase_within` of at least {{ $value | humanizeDuration }}."
          runbook_url: docs/operations/runbook.md#stentorerasureoverbudget

      - alert: StentorBackupTooOld
        expr: time() - max by (namespace) (stentor_broker_last_backup_timestamp_seconds > 0) > 2 * 86400
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The last backup is too old
          description: "The last complete backup was made {{ $value | humanizeDuration }} ago."
          runbook_url: docs/operations/runbook.md#stentorbackuptooold

      # The metrics are those of kube-state-metrics. A Job that has never succeeded has no time of success.
      - alert: StentorBackupFailing
        expr: >
          kube_cronjob_status_last_schedule_time{cronjob=~".+-(backup|drill)"}
          > (kube_cronjob_status_last_successful_time or kube_cronjob_created)
          and on (namespace) stentor_build_info
        for: 4h
        labels:
          severity: warning
        annotations:
          summary: Backups or their restoration fail
          description: "The CronJob {{ $labels.cronjob }} has run and has not succeeded since."
          runbook_url: docs/operations/runbook.md#stentorbackupfailing

  - name: stentor-files
    rules:
      - alert: StentorFileStoreFailing
        expr: sum by (namespace) (rate(stentor_gateway_file_store_errors_total[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Uploads and downloads fail
          description: Requests to the file store have been failing for 10 minutes.
          runbook_url: docs/operations/runbook.md#stentorfilestorefailing

      - alert: StentorStoredFilesDamaged
        expr: sum by (namespace) (increase(stentor_gateway_damaged_file_reads_total[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: Stored files are missing or damaged
          description: A download within the last hour found a file missing or altered in the store.
          runbook_url: docs/operations/runbook.md#stentorstoredfilesdamaged

      - alert: StentorSendHookFailing
        expr: >
          sum by (namespace) (rate(stentor_gateway_send_hook_failures_total[5m])) > 0.1
          or sum by (namespace) (rate(stentor_broker_send_hook_failures_total[5m])) > 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: An app's hook before a send fails
          description: Messages are refused, or sent unchecked.
          runbook_url: docs/operations/runbook.md#stentorsendhookfailing

      - alert: StentorSearchUnavailable
        expr: min by (namespace) (stentor_worker_search_available) == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The search index cannot be used
          description: New messages are not indexed, and searches may fail.
          runbook_url: docs/operations/runbook.md#stentorsearchunavailable

      - alert: StentorFileSweepFailing
        expr: max by (namespace) (stentor_gateway_file_sweep_failing) > 0
        for: 7h
        labels:
          severity: warning
        annotations:
          summary: Deleted files stay in the store
          description: The sweeper has not completed a pass for 7 hours.
          runbook_url: docs/operations/runbook.md#stentorfilesweepfailing

  - name: stentor-disk
    rules:
      - alert: StentorDiskFilling
        expr: >
          stentor_store_disk_free_bytes / stentor_store_disk_size_bytes < 0.15
          or stentor_store_disk_spare_bytes / stentor_store_disk_size_bytes < 0.1
          or (stentor_store_log_disk_spare_bytes < 2^30) < stentor_store_disk_spare_bytes
          or (predict_linear(stentor_store_disk_free_bytes[6h], 86400) < 0
          and stentor_store_disk_free_bytes / stentor_store_disk_size_bytes < 0.5)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A broker's disk fills up
          description: "The disk of {{ $labels.instance }} has less than 15 % free or 10 % left for new data, or will be full within a day; or its log volume has less than 1 GiB left."
          runbook_url: docs/operations/runbook.md#stentordiskfilling

      - alert: StentorDiskNearlyFull
        expr: stentor_store_disk_free_bytes / stentor_store_disk_size_bytes < 0.05
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A broker's disk is nearly full
          description: "The disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} free. The broker refuses new data before it is full."
          runbook_url: docs/operations/runbook.md#stentordisknearlyfull

      - alert: StentorDiskFull
        expr: stentor_store_disk_spare_bytes < 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A broker refuses new data for lack of disk space
          description: "All shards with a replica on {{ $labels.instance }} refuse sends with DISK_FULL."
          runbook_url: docs/operations/runbook.md#stentordiskfull

      - alert: StentorFsyncSlow
        expr: histogram_quantile(0.95, rate(stentor_store_fsync_seconds_bucket[5m])) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A broker's disk is slow
          description: "One fsync in 20 of {{ $labels.instance }} takes longer than {{ $value | humanizeDuration }}. Every message waits for a majority of them."
          runbook_url: docs/operations/runbook.md#stentorfsyncslow

  - name: stentor-load
    rules:
      - alert: StentorSendsSlow
        expr: histogram_quantile(0.95, sum by (namespace, le) (rate(stentor_gateway_send_seconds_bucket[5m]))) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Messages are acknowledged late
          description: "One message in 20 waits longer than {{ $value | humanizeDuration }} for its acknowledgement."
          runbook_url: docs/operations/runbook.md#stentorsendsslow

      - alert: StentorOverloaded
        expr: increase(stentor_broker_overloads_total[5m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A broker refuses commands for lack of room
          description: "{{ $labels.instance }} has refused {{ $value | humanize }} commands within 5 minutes. Their senders try again."
          runbook_url: docs/operations/runbook.md#stentoroverloaded

      - alert: StentorQueueNearlyFull
        expr: >
          stentor_broker_queue_bytes / stentor_broker_queue_limit_bytes > 0.8
          or stentor_broker_queue_commands / stentor_broker_queue_limit_commands > 0.8
          or stentor_gateway_queue_bytes / stentor_gateway_queue_limit_bytes > 0.8
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: A queue is nearly full
          description: "The queue `{{ $labels.queue }}` of {{ $labels.instance }} has been filled to {{ $value | humanizePercentage }} for 2 minutes."
          runbook_url: docs/operations/runbook.md#stentorqueuenearlyfull

      - alert: StentorBrokerLagging
        expr: stentor_broker_apply_lag_entries > 1000 or stentor_broker_replication_lag_entries > 10000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A replica cannot keep up
          description: "A replica lacks {{ $value }} entries, as {{ $labels.instance }} sees it."
          runbook_url: docs/operations/runbook.md#stentorbrokerlagging

      - alert: StentorFeedLagging
        expr: max by (namespace, app, consumer) (stentor_broker_feed_lag_seconds) > 900
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A consumer of the change feed is behind
          description: "`{{ $labels.consumer }}` of the app `{{ $labels.app }}` has not acknowledged an entry for {{ $value | humanizeDuration }}."
          runbook_url: docs/operations/runbook.md#stentorfeedlagging

      - alert: StentorFeedExpired
        expr: sum by (namespace, app, consumer) (stentor_broker_feed_expired_shards) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A consumer of the change feed has missed entries
          description: "Entries have expired before `{{ $labels.consumer }}` of the app `{{ $labels.app }}` read them, in {{ $value }} shards."
          runbook_url: docs/operations/runbook.md#stentorfeedexpired

      - alert: StentorAuditRecordsLost
        expr: >
          increase(stentor_broker_audit_records_lost_total[1h]) > 0
          or increase(stentor_gateway_audit_records_lost_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: Acts are missing from the audit log
          description: "{{ $labels.instance }} could not store {{ $value | humanize }} audit records within the last hour."
          runbook_url: docs/operations/runbook.md#stentorauditrecordslost

      - alert: StentorConnectionsNearLimit
        expr: stentor_gateway_connections / stentor_gateway_connections_limit > 0.85
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A gateway has nearly as many connections as it may have
          description: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its connections in use. It refuses devices beyond the limit."
          runbook_url: docs/operations/runbook.md#stentorconnectionsnearlimit

      - alert: StentorFilesNearLimit
        expr: process_open_fds / process_max_fds > 0.85 and on (job, instance) stentor_build_info
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A process has nearly as many files open as it may have
          description: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its file descriptors in use."
          runbook_url: docs/operations/runbook.md#stentorfilesnearlimit

  - name: stentor-webhooks
    rules:
      - alert: StentorWebhookLate
        expr: sum by (namespace) (stentor_worker_webhook_late_shards) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A webhook does not get its events
          description: Events have waited more than 15 minutes for a receiver.
          runbook_url: docs/operations/runbook.md#stentorwebhooklate

      - alert: StentorKafkaFailing
        expr: sum by (namespace) (rate(stentor_worker_kafka_failures_total[2m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A Kafka sink cannot write
          description: Writes to Kafka have been failing for 10 minutes.
          runbook_url: docs/operations/runbook.md#stentorkafkafailing

      - alert: StentorDeliveriesMissed
        expr: >
          sum by (namespace) (increase(stentor_worker_webhook_feed_expired_total[1h])
          + increase(stentor_worker_kafka_feed_expired_total[1h])) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A webhook or Kafka sink has missed events
          description: Entries expired from the feed before they were read.
          runbook_url: docs/operations/runbook.md#stentordeliveriesmissed

  - name: stentor-canary
    rules:
      - alert: StentorCanaryFailing
        expr: >
          sum by (namespace) (rate(stentor_canary_messages_total{result!="delivered"}[5m]))
          / sum by (namespace) (rate(stentor_canary_messages_total[5m])) > 0.2
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Messages do not arrive
          description: "{{ $value | humanizePercentage }} of the canary's messages have not arrived within 5 minutes."
          runbook_url: docs/operations/runbook.md#stentorcanaryfailing

      - alert: StentorCanarySlow
        expr: histogram_quantile(0.9, sum by (namespace, le) (rate(stentor_canary_delivery_seconds_bucket[10m]))) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Messages arrive late
          description: "One of the canary's messages in 10 takes longer than {{ $value | humanizeDuration }} to arrive."
          runbook_url: docs/operations/runbook.md#stentorcanaryslow

      - alert: StentorCanaryMissing
        expr: >
          max by (namespace) (present_over_time(stentor_canary_last_delivery_timestamp_seconds[6h]))
          unless max by (namespace) (stentor_canary_last_delivery_timestamp_seconds)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Nobody measures whether messages arrive
          description: There was a canary within the last 6 hours, and there is none now.
          runbook_url: docs/operations/runbook.md#stentorcanarymissing
