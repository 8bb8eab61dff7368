# Alerts with severity 'critical' need a person now; 'warning' can wait until the next day. docs/reference/operations.md has a
# section with the same name for each alert. `runbook_url` is relative to the repository; replace it if you publish the
# guide elsewhere.
#
# The limits suit a service that usually answers within milliseconds. tests/shipped/deploy/ has a firing and a quiet case for
# each alert.
groups:
  - name: armazem-recorded
    rules:
      - record: armazem:http_requests:rate5m
        expr: sum by (route, method, status) (rate(armazem_http_requests_total{job="armazem-api"}[5m]))
      - record: armazem:http_request_duration_seconds:p50_5m
        expr: histogram_quantile(0.5, sum by (route, method, le) (rate(armazem_http_request_duration_seconds_bucket{job="armazem-api"}[5m])))
      - record: armazem:http_request_duration_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (route, method, le) (rate(armazem_http_request_duration_seconds_bucket{job="armazem-api"}[5m])))
      - record: armazem:apply_delay_seconds:p99_5m
        expr: histogram_quantile(0.99, sum by (le) (rate(armazem_worker_delay_seconds_bucket[5m])))
      - record: armazem:cache_hits:ratio5m
        expr: >-
          sum(rate(armazem_cache_lookups_total{result=~"hit|negative-hit"}[5m]))
          / sum(rate(armazem_cache_lookups_total[5m]))

  - name: armazem-processes
    rules:
      - alert: ArmazemApiDown
        expr: up{job="armazem-api"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: API {{ $labels.instance }} does not answer
          runbook_url: docs/reference/operations.md#armazemapidown
      - alert: ArmazemNoApi
        expr: (sum(up{job="armazem-api"}) or vector(0)) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No API answers; the service is down
          runbook_url: docs/reference/operations.md#armazemnoapi
      - alert: ArmazemWorkerDown
        expr: up{job="armazem-worker"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Worker {{ $labels.instance }} does not answer
          runbook_url: docs/reference/operations.md#armazemworkerdown
      # Only for APIs with a queue. An API with its own RocksDB has no workers.
      - alert: ArmazemNoWorker
        expr: (sum(up{job="armazem-worker"}) or vector(0)) == 0 and on() count(armazem_enqueuer_messages_total) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No worker answers; writes wait in the queue
          runbook_url: docs/reference/operations.md#armazemnoworker
      - alert: ArmazemRestarting
        expr: changes(process_start_time_seconds{job=~"armazem-.*"}[15m]) > 2
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} {{ $labels.instance }} started {{ $value }} times within 15 minutes"
          runbook_url: docs/reference/operations.md#armazemrestarting
      - alert: ArmazemFileDescriptors
        expr: process_open_fds{job=~"armazem-.*"} / process_max_fds > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its file descriptors"
          runbook_url: docs/reference/operations.md#armazemfiledescriptors
      - alert: ArmazemVersionsDiffer
        expr: count(count by (version, commit) (armazem_build_info)) > 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} different versions have run for an hour"
          runbook_url: docs/reference/operations.md#armazemversionsdiffer
      - alert: ArmazemClockSkew
        expr: armazem_clock_skew_seconds > 0.25
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The versions of {{ $labels.instance }} are {{ $value | humanizeDuration }} ahead of its time
          runbook_url: docs/reference/operations.md#armazemclockskew
      - alert: ArmazemClockWrong
        expr: armazem_clock_difference_seconds != 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The clock of {{ $labels.instance }} differs from the store's by {{ $value | humanizeDuration }}
          runbook_url: docs/reference/operations.md#armazemclockwrong
      # Only for servers that use TLS themselves. ACME clients renew certificates thirty days before the end.
      - alert: ArmazemCertificateEnds
        expr: armazem_tls_certificate_expires_seconds - time() < 14 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}
          runbook_url: docs/reference/operations.md#armazemcertificateends
      - alert: ArmazemFileBroken
        expr: armazem_tls_file_broken == 1 or armazem_keys_file_broken == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has an invalid new file ({{ $labels.__name__ }}); the old one stays in use"
          runbook_url: docs/reference/operations.md#armazemfilebroken

  - name: armazem-requests
    rules:
      # 503 means 'refused, nothing happened' and has its own alert.
      - alert: ArmazemErrors
        expr: >-
          sum(rate(armazem_http_requests_total{job="armazem-api",status=~"5..",status!="503"}[5m]))
          / sum(rate(armazem_http_requests_total{job="armazem-api"}[5m])) > 0.001
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests end with a server error"
          runbook_url: docs/reference/operations.md#armazemerrors
      - alert: ArmazemRefusals
        expr: >-
          sum(rate(armazem_http_requests_total{job="armazem-api",status="503",route=~"/store.*"}[5m]))
          / sum(rate(armazem_http_requests_total{job="armazem-api",route=~"/store.*"}[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests are refused with 503"
          runbook_url: docs/reference/operations.md#armazemrefusals
      - alert: ArmazemSlowReads
        expr: >-
          histogram_quantile(0.99, sum by (le) (
          rate(armazem_http_request_duration_seconds_bucket{job="armazem-api",method=~"GET|HEAD",route=~"/store.*"}[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: One read in a hundred takes longer than {{ $value | humanizeDuration }}
          runbook_url: docs/reference/operations.md#armazemslowreads
      - alert: ArmazemSlowWrites
        expr: >-
          histogram_quantile(0.99, sum by (le) (
          rate(armazem_http_request_duration_seconds_bucket{job="armazem-api",method=~"PUT|DELETE|POST",route=~"/store.*"}[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: One write in a hundred takes longer than {{ $value | humanizeDuration }}
          runbook_url: docs/reference/operations.md#armazemslowwrites

  - name: armazem-queue
    rules:
      - alert: ArmazemQueueBacklog
        expr: max(armazem_queue_depth) > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} messages wait in the queue"
          runbook_url: docs/reference/operations.md#armazemqueuebacklog
      - alert: ArmazemApplyDelay
        expr: histogram_quantile(0.99, sum by (le) (rate(armazem_worker_delay_seconds_bucket[5m]))) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: One write in a hundred is applied later than {{ $value | humanizeDuration }}
          runbook_url: docs/reference/operations.md#armazemapplydelay
      - alert: ArmazemDeadLetters
        expr: sum(increase(armazem_queue_set_aside_total[15m])) > 0
        labels: {severity: critical}
        annotations:
          summary: Acknowledged writes were moved to the dead letters
          runbook_url: docs/reference/operations.md#armazemdeadletters
      - alert: ArmazemDeadLettersWait
        expr: max(armazem_queue_dead_letters) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} dead letters wait for a decision"
          runbook_url: docs/reference/operations.md#armazemdeadletterswait
      - alert: ArmazemQueueBypassed
        expr: sum(rate(armazem_enqueuer_turned_away_total[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The queue is unavailable or slow; {{ $value | humanize }} writes per second go directly to the store
          runbook_url: docs/reference/operations.md#armazemqueuebypassed
      - alert: ArmazemBrokerBlocked
        expr: sum(increase(armazem_queue_blocked_total[10m])) > 0
        labels: {severity: critical}
        annotations:
          summary: RabbitMQ blocks its publishers; it lacks memory or disk
          runbook_url: docs/reference/operations.md#armazembrokerblocked

  - name: armazem-store
    rules:
      - alert: ArmazemWorkersSuspended
        expr: max(armazem_worker_suspended) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Workers wait for the SQL store
          runbook_url: docs/reference/operations.md#armazemworkerssuspended
      - alert: ArmazemKeyLocked
        expr: max(armazem_worker_locked) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Another program keeps a row of the SQL store locked
          runbook_url: docs/reference/operations.md#armazemkeylocked
      - alert: ArmazemSqlConnectFailures
        expr: sum by (instance) (rate(armazem_sql_connects_total{result="failed"}[5m])) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot connect to the SQL store"
          runbook_url: docs/reference/operations.md#armazemsqlconnectfailures
      - alert: ArmazemSqlSaturated
        expr: sum(rate(armazem_sql_refused_total[5m])) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Too many calls wait for a connection to the SQL store, so new ones are refused
          runbook_url: docs/reference/operations.md#armazemsqlsaturated
      - alert: ArmazemOldSnapshot
        expr: max(armazem_sql_snapshot_age_transactions) > 10000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: An old snapshot in PostgreSQL slows job queues and other busy keys
          runbook_url: docs/reference/operations.md#armazemoldsnapshot
      # The next four are for APIs with their own RocksDB.
      - alert: ArmazemStoreUnhealthy
        expr: armazem_store_healthy == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The store of {{ $labels.instance }} accepts no writes
          runbook_url: docs/reference/operations.md#armazemstoreunhealthy
      - alert: ArmazemDiskFull
        expr: armazem_store_free_bytes < 1073741824
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left"
          runbook_url: docs/reference/operations.md#armazemdiskfull
      - alert: ArmazemPopsPaused
        expr: increase(armazem_store_paused_pops_total[2m]) > 0
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.instance }} is full, and workers get no jobs
          runbook_url: docs/reference/operations.md#armazempopspaused
      - alert: ArmazemArchiveBehind
        expr: armazem_archive_lag_seconds > 60
        labels: {severity: critical}
        annotations:
          summary: The archive of {{ $labels.instance }} lacks recent writes
          runbook_url: docs/reference/operations.md#armazemarchivebehind
      - alert: ArmazemArchiveGap
        expr: increase(armazem_archive_gaps_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: The archive of {{ $labels.instance }} has a gap
          runbook_url: docs/reference/operations.md#armazemarchivegap
      - alert: ArmazemDiskFilling
        expr: predict_linear(armazem_store_free_bytes[6h], 86400) < 1073741824
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} will be full within a day
          runbook_url: docs/reference/operations.md#armazemdiskfilling

  # Every API runs these checks, so they are joined.
  - name: armazem-redundancy
    rules:
      - alert: ArmazemDegraded
        expr: max by (check) (armazem_redundancy_degraded) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: >-
            Degraded: the loss of one more node would stop writes or lose data.
            {{ if eq $labels.check "standbys" }}The store has no spare standby that streams; start or repair it.
            {{- else if eq $labels.check "patroni" }}Patroni is paused, or a node cannot take over; resume or start it.
            {{- else if eq $labels.check "etcd" }}etcd has an alarm or no spare member; clear the alarm, or start the member.
            {{- else }}A quorum queue has no spare member; start the node of RabbitMQ.{{ end }}
          runbook_url: docs/reference/operations.md#armazemdegraded
      - alert: ArmazemRedundancyUnknown
        expr: min by (check) (armazem_redundancy_unknown) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The check '{{ $labels.check }}' gets no answer, so the cluster may be degraded
          runbook_url: docs/reference/operations.md#armazemredundancyunknown

  # The lowest length in five minutes is compared, so a burst that drains is no alert. Every API reports the same keys.
  - name: armazem-jobs
    rules:
      - alert: ArmazemJobQueueGrowing
        expr: >-
          max by (db, key) (min_over_time(armazem_key_length[5m])) > 100
          > max by (db, key) (min_over_time(armazem_key_length[5m] offset 5m))
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The queue {{ $labels.key }} in database {{ $labels.db }} keeps growing; it has {{ $value }} jobs"
          runbook_url: docs/reference/operations.md#armazemjobqueuegrowing

  - name: armazem-cache
    rules:
      - alert: ArmazemCacheAway
        expr: sum by (instance) (armazem_cache_off) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The cache is off for {{ $labels.instance }}; it reads from the store instead"
          runbook_url: docs/reference/operations.md#armazemcacheaway
      - alert: ArmazemCacheWriteFailures
        expr: sum(rate(armazem_cache_write_failures_total[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Writes keep failing to update the cache, and wait each time until it is turned off
          runbook_url: docs/reference/operations.md#armazemcachewritefailures
