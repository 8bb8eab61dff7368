# For each alert of deploy/prometheus/armazem.rules.yaml series under which it fires at the time `at`, and some under which
# it is quiet though not all is at rest. Values in promtool's notation, one each minute: start, step and count (0+6x10 is
# 0, 6, … 60), or values by themselves. test_prometheus.py makes unit tests for promtool from it.
ArmazemApiDown:
  at: 5m
  fires: {'up{job="armazem-api",instance="a"}': 1 1 0x8, 'up{job="armazem-api",instance="b"}': 1x10}
  quiet: {'up{job="armazem-api",instance="a"}': 1 1 1 1 0 1x5, 'up{job="armazem-worker",instance="b"}': 0x10}
ArmazemNoApi:
  at: 5m
  fires: {'up{job="armazem-api",instance="a"}': 1 0x9}
  quiet: {'up{job="armazem-api",instance="a"}': 0x10, 'up{job="armazem-api",instance="b"}': 1x10}
ArmazemWorkerDown:
  at: 5m
  fires: {'up{job="armazem-worker",instance="a"}': 1 1 0x8}
  quiet: {'up{job="armazem-worker",instance="a"}': 1 1 1 1 0 1x5}
ArmazemNoWorker:
  at: 5m
  fires: {'up{job="armazem-worker",instance="a"}': 0x10, 'armazem_enqueuer_messages_total{job="armazem-api"}': 0x10}
  quiet: {'up{job="armazem-api",instance="a"}': 1x10}   # an API with a RocksDB of its own
ArmazemRestarting:
  at: 15m
  fires: {'process_start_time_seconds{job="armazem-api",instance="a"}': 100x4 400x3 700x3 900x10}
  quiet: {'process_start_time_seconds{job="armazem-api",instance="a"}': 100x10 400x10}
ArmazemFileDescriptors:
  at: 10m
  fires: {'process_open_fds{job="armazem-api",instance="a"}': 900x20, 'process_max_fds{job="armazem-api",instance="a"}': 1000x20}
  quiet: {'process_open_fds{job="armazem-api",instance="a"}': 700x20, 'process_max_fds{job="armazem-api",instance="a"}': 1000x20}
ArmazemVersionsDiffer:
  at: 70m
  fires: {'armazem_build_info{instance="a",version="1",commit="x"}': 1x80, 'armazem_build_info{instance="b",version="2",commit="y"}': 1x80}
  quiet: {'armazem_build_info{instance="a",version="1",commit="x"}': 1x80, 'armazem_build_info{instance="b",version="1",commit="x"}': 1x80}
ArmazemClockSkew:
  at: 5m
  fires: {'armazem_clock_skew_seconds{instance="a"}': 0.4x10}
  quiet: {'armazem_clock_skew_seconds{instance="a"}': 0.01x3 0.4 0.01x6}
ArmazemClockWrong:
  at: 5m
  fires: {'armazem_clock_difference_seconds{instance="a"}': -3600x10}
  quiet: {'armazem_clock_difference_seconds{instance="a"}': 0x3 5 0x6}
ArmazemCertificateEnds:
  at: 70m
  fires: {'armazem_tls_certificate_expires_seconds{instance="a"}': 1000000x80}
  quiet: {'armazem_tls_certificate_expires_seconds{instance="a"}': 1300000x80}
ArmazemFileBroken:
  at: 10m
  fires: {'armazem_keys_file_broken{instance="a"}': 0 1x20}
  quiet: {'armazem_tls_file_broken{instance="a"}': 0x6 1 1 0x20}
ArmazemErrors:
  at: 10m
  fires: {'armazem_http_requests_total{job="armazem-api",status="504"}': 0+60x20, 'armazem_http_requests_total{job="armazem-api",status="200"}': 0+6000x20}
  quiet: {'armazem_http_requests_total{job="armazem-api",status="503"}': 0+600x20, 'armazem_http_requests_total{job="armazem-api",status="200"}': 0+6000x20}
ArmazemRefusals:
  at: 15m
  fires: {'armazem_http_requests_total{job="armazem-api",route="/store",status="503"}': 0+120x20, 'armazem_http_requests_total{job="armazem-api",route="/store",status="200"}': 0+6000x20}
  # Readiness says 503 while a process stops: no refusal.
  quiet: {'armazem_http_requests_total{job="armazem-api",route="/health/ready",status="503"}': 0+1200x20, 'armazem_http_requests_total{job="armazem-api",route="/store",status="503"}': 0+10x20, 'armazem_http_requests_total{job="armazem-api",route="/store",status="200"}': 0+6000x20}
ArmazemSlowReads:
  at: 20m
  fires: {'armazem_http_request_duration_seconds_bucket{job="armazem-api",method="GET",route="/store/{key}",le="0.25"}': 0+950x30, 'armazem_http_request_duration_seconds_bucket{job="armazem-api",method="GET",route="/store/{key}",le="0.5"}': 0+1000x30, 'armazem_http_request_duration_seconds_bucket{job="armazem-api",method="GET",route="/store/{key}",le="+Inf"}': 0+1000x30}
  quiet: {'armazem_http_request_duration_seconds_bucket{job="armazem-api",method="GET",route="/store/{key}",le="0.25"}': 0+998x30, 'armazem_http_request_duration_seconds_bucket{job="armazem-api",method="GET",route="/store/{key}",le="0.5"}': 0+1000x30, 'armazem_http_request_duration_seconds_bucket{job="armazem-api",method="GET",route="/store/{key}",le="+Inf"}': 0+1000x30}
ArmazemSlowWrites:
  at: 20m
  fires: {'armazem_http_request_duration_seconds_bucket{job="armazem-api",method="PUT",route="/store",le="1.0"}': 0+950x30, 'armazem_http_request_duration_seconds_bucket{job="armazem-api",method="PUT",route="/store",le="2.5"}': 0+1000x30, 'armazem_http_request_duration_seconds_bucket{job="armazem-api",method="PUT",route="/store",le="+Inf"}': 0+1000x30}
  # Slow reads are none of its business.
  quiet: {'armazem_http_request_duration_seconds_bucket{job="armazem-api",method="GET",route="/store/{key}",le="1.0"}': 0+950x30, 'armazem_http_request_duration_seconds_bucket{job="armazem-api",method="GET",route="/store/{key}",le="2.5"}': 0+1000x30, 'armazem_http_request_duration_seconds_bucket{job="armazem-api",method="GET",route="/store/{key}",le="+Inf"}': 0+1000x30}
ArmazemQueueBacklog:
  at: 10m
  fires: {'armazem_queue_depth{instance="a"}': 500 2000x20}
  quiet: {'armazem_queue_depth{instance="a"}': 500x6 2000 500x20}
ArmazemApplyDelay:
  at: 15m
  fires: {'armazem_worker_delay_seconds_bucket{instance="a",le="5"}': 0+900x20, 'armazem_worker_delay_seconds_bucket{instance="a",le="10"}': 0+1000x20, 'armazem_worker_delay_seconds_bucket{instance="a",le="+Inf"}': 0+1000x20}
  quiet: {'armazem_worker_delay_seconds_bucket{instance="a",le="5"}': 0+1000x20, 'armazem_worker_delay_seconds_bucket{instance="a",le="10"}': 0+1000x20, 'armazem_worker_delay_seconds_bucket{instance="a",le="+Inf"}': 0+1000x20}
ArmazemDeadLetters:
  at: 10m
  fires: {'armazem_queue_set_aside_total{instance="a"}': 0x5 1x10}
  quiet: {'armazem_queue_set_aside_total{instance="a"}': 7x20}
ArmazemDeadLettersWait:
  at: 70m
  fires: {'armazem_queue_dead_letters{instance="a"}': 3x80}
  quiet: {'armazem_queue_dead_letters{instance="a"}': 3x20 0x60}
ArmazemQueueBypassed:
  at: 15m
  fires: {'armazem_enqueuer_turned_away_total{instance="a"}': 0+5x20}
  quiet: {'armazem_enqueuer_turned_away_total{instance="a"}': 0x5 9x15}
ArmazemBrokerBlocked:
  at: 10m
  fires: {'armazem_queue_blocked_total{instance="a"}': 0x5 1x10}
  quiet: {'armazem_queue_blocked_total{instance="a"}': 1x20}
ArmazemWorkersSuspended:
  at: 5m
  fires: {'armazem_worker_suspended{instance="a"}': 0 1x10, 'armazem_worker_suspended{instance="b"}': 0x10}
  quiet: {'armazem_worker_suspended{instance="a"}': 0 0 0 0 1 0x10}
ArmazemKeyLocked:
  at: 10m
  fires: {'armazem_worker_locked{instance="a"}': 0 1x15, 'armazem_worker_locked{instance="b"}': 0x15}
  quiet: {'armazem_worker_locked{instance="a"}': 0 1 1 1 0x15}
ArmazemSqlConnectFailures:
  at: 10m
  fires: {'armazem_sql_connects_total{instance="a",result="failed"}': 0+2x20}
  quiet: {'armazem_sql_connects_total{instance="a",result="connected"}': 0+2x20, 'armazem_sql_connects_total{instance="a",result="failed"}': 4x20}
ArmazemSqlSaturated:
  at: 10m
  fires: {'armazem_sql_refused_total{instance="a"}': 0+2x20}
  quiet: {'armazem_sql_refused_total{instance="a"}': 12x20}
ArmazemOldSnapshot:
  at: 5m
  fires: {'armazem_sql_snapshot_age_transactions{instance="a"}': 0+6000x10}
  quiet: {'armazem_sql_snapshot_age_transactions{instance="a"}': 3 3 3 3 20000 20000 3}
ArmazemStoreUnhealthy:
  at: 5m
  fires: {'armazem_store_healthy{instance="a"}': 1 0x10}
  quiet: {'armazem_store_healthy{instance="a"}': 1 1 1 1 0 1x10}
ArmazemDiskFull:
  at: 5m
  fires: {'armazem_store_free_bytes{instance="a"}': 900000000x10}
  quiet: {'armazem_store_free_bytes{instance="a"}': 9000000000x10}
ArmazemPopsPaused:
  at: 5m
  fires: {'armazem_store_paused_pops_total{instance="a"}': 0+20x10}
  quiet: {'armazem_store_paused_pops_total{instance="a"}': 7x10}
ArmazemArchiveBehind:
  at: 5m
  fires: {'armazem_archive_lag_seconds{instance="a"}': 1+60x10}
  quiet: {'armazem_archive_lag_seconds{instance="a"}': 31x10}
ArmazemArchiveGap:
  at: 5m
  fires: {'armazem_archive_gaps_total{instance="a"}': 0 0 1x10}
  quiet: {'armazem_archive_gaps_total{instance="a"}': 1x10}
ArmazemDiskFilling:
  at: 8h
  fires: {'armazem_store_free_bytes{instance="a"}': 60000000000-60000000x600}
  quiet: {'armazem_store_free_bytes{instance="a"}': 60000000000-6000000x600}
ArmazemDegraded:
  at: 10m
  fires: {'armazem_redundancy_degraded{instance="a",check="etcd"}': 0 1x15, 'armazem_redundancy_degraded{instance="a",check="quorum"}': 0x15}
  quiet: {'armazem_redundancy_degraded{instance="a",check="standbys"}': 0x7 1x7}   # a restart of a node
ArmazemRedundancyUnknown:
  at: 10m
  fires: {'armazem_redundancy_unknown{instance="a",check="etcd"}': 0 1x15}
  quiet: {'armazem_redundancy_unknown{instance="a",check="etcd"}': 1x15, 'armazem_redundancy_unknown{instance="b",check="etcd"}': 0x15}
ArmazemJobQueueGrowing:
  at: 30m
  fires: {'armazem_key_length{instance="a",db="0",key="jobs"}': 0+50x35}
  quiet: {'armazem_key_length{instance="a",db="0",key="jobs"}': 0x9 9000-100x25}
ArmazemCacheAway:
  at: 5m
  fires: {'armazem_cache_off{instance="a"}': 0 1x10}
  quiet: {'armazem_cache_off{instance="a"}': 0 0 0 0 1 0x10}
ArmazemCacheWriteFailures:
  at: 15m
  fires: {'armazem_cache_write_failures_total{instance="a"}': 0+2x20}
  quiet: {'armazem_cache_write_failures_total{instance="a"}': 0x5 9x15}
