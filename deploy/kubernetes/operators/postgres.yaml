# For CloudNativePG 1.28 or later: one primary and two standbys. One standby has every commit before it is acknowledged.
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata:
  name: armazem-postgres
spec:
  instances: 3
  bootstrap:
    initdb:
      database: armazem
      owner: armazem  # the operator creates its password, in the Secret armazem-postgres-app
      dataChecksums: true
      walSegmentSize: 2  # writes wait while PostgreSQL creates a log file; larger ones take longer
  storage:
    size: 100Gi
  walStorage:
    size: 20Gi
  resources:
    requests: {cpu: "2", memory: 4Gi}
    limits: {memory: 4Gi}
  postgresql:
    synchronous:
      method: any
      number: 1
      # 'preferred' would continue without a standby, and a failover could then lose acknowledged writes.
      dataDurability: required
      # No failover while the only standby with the last commits may be unreachable.
      failoverQuorum: true
    # deploy/postgres/postgresql.conf.in has the reasons.
    parameters:
      max_connections: "200"
      shared_buffers: 1GB
      idle_in_transaction_session_timeout: 60s
      log_min_error_statement: panic
      # Half of walStorage. Without a limit, the slot of an absent standby would fill that volume and stop the primary.
      max_slot_wal_keep_size: 10GB
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: armazem-postgres
spec:
  selector:
    matchLabels: {cnpg.io/cluster: armazem-postgres}
  podMetricsEndpoints:
    - port: metrics
