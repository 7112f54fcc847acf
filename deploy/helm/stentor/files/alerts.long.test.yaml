# Unit tests of the alerts that take hours to fire. promtool evaluates every rule at each interval, and a file has one
# interval: with that of `alerts.test.yaml`, they would take ten times as long.
rule_files:
  - alerts.yaml
evaluation_interval: 5m

tests:
  - name: backups have stopped
    interval: 30s
    input_series:
      - {series: 'stentor_broker_last_backup_timestamp_seconds{namespace="chat",job="broker",instance="b1"}', values: "60x6000"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 49h, exp_samples: [{labels: '{alertname="StentorBackupTooOld"}', value: 1}]}

  - name: backups have never worked
    interval: 1m
    input_series:
      - {series: 'stentor_build_info{namespace="chat",job="broker",instance="b1"}', values: "1x600"}
      - {series: 'kube_cronjob_created{namespace="chat",cronjob="chat-stentor-backup"}', values: "0x600"}
      - {series: 'kube_cronjob_status_last_schedule_time{namespace="chat",cronjob="chat-stentor-backup"}', values: "_x59 3600x239 18000x300"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 6h, exp_samples: [{labels: '{alertname="StentorBackupFailing"}', value: 1}]}

  - name: drills fail after one that worked
    interval: 1m
    input_series:
      - {series: 'stentor_build_info{namespace="chat",job="broker",instance="b1"}', values: "1x600"}
      - {series: 'kube_cronjob_created{namespace="chat",cronjob="chat-stentor-drill"}', values: "0x600"}
      - {series: 'kube_cronjob_status_last_schedule_time{namespace="chat",cronjob="chat-stentor-drill"}', values: "3600x299 18000x300"}
      - {series: 'kube_cronjob_status_last_successful_time{namespace="chat",cronjob="chat-stentor-drill"}', values: "4000x600"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 3h, exp_samples: []}
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 9h, exp_samples: [{labels: '{alertname="StentorBackupFailing"}', value: 1}]}

  - name: a disk will be full tomorrow
    interval: 30s
    input_series:
      - {series: 'stentor_store_disk_free_bytes{namespace="chat",job="broker",instance="b1"}', values: "450-0.2x400"}
      - {series: 'stentor_store_disk_size_bytes{namespace="chat",job="broker",instance="b1"}', values: "1000x400"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 3h, exp_samples: [{labels: '{alertname="StentorDiskFilling"}', value: 1}]}

  - name: the sweeper fails
    interval: 30s
    input_series:
      - {series: 'stentor_gateway_file_sweep_failing{namespace="chat",job="gateway",instance="g1"}', values: "1x900"}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 430m, exp_samples: [{labels: '{alertname="StentorFileSweepFailing"}', value: 1}]}
