# CockroachDB in the place of PostgreSQL: docker compose -f compose.yaml -f deploy/compose/cockroach.yaml up
# docs/cluster/cockroachdb.md has its conditions.

x-setup: &setup
  environment: {STORE: cockroach, COCKROACH_LICENSE: "${COCKROACH_LICENSE:-}"}
  volumes:
    - config-cockroach:/armazem/config/cockroach
    - cockroach-ca:/armazem/cockroach/ca
    - cockroach-certs:/armazem/cockroach/certs
    - cockroach-1:/armazem/cockroach-1
    - cockroach-2:/armazem/cockroach-2
    - cockroach-3:/armazem/cockroach-3

x-cockroach: &cockroach
  image: "${COCKROACH_IMAGE:-cockroachdb/cockroach:latest-v25.4}"
  environment: {HOME: /tmp}
  tmpfs: ["/tmp:mode=1777"]
  cpus: 2
  mem_limit: 1500M

x-node: &node
  <<: *cockroach
  extends: {file: deploy/compose/confined.yaml, service: server}
  stop_grace_period: 60s
  healthcheck: {test: [CMD, /cockroach/cockroach, sql, --certs-dir=/certs, "--host=localhost:26257", -e, SELECT 1], interval: 10s, timeout: 30s, retries: 12}
  depends_on:
    cockroach-certificates: {condition: service_completed_successfully}

x-step: &step
  <<: *cockroach
  extends: {file: deploy/compose/confined.yaml, service: one-shot}
  networks: {data: {}}
  healthcheck: {disable: true}

services:
  setup: *setup
  setup-brokers: *setup

  etcd-1: &unused {profiles: [unused]}
  etcd-2: *unused
  etcd-3: *unused
  etcd-password: *unused
  postgres-1: *unused
  postgres-2: *unused
  postgres-3: *unused
  patroni-roles: *unused

  api: {volumes: [&authority "${COCKROACH_PREFIX:-cockroach-}ca:/etc/cockroach:ro"]}
  worker: {volumes: [*authority]}
  migrate:
    volumes: [*authority]
    depends_on:
      patroni-roles: !reset null
      cockroach-cluster: {condition: service_completed_successfully}
  haproxy:
    volumes: [*authority]
    depends_on:
      cockroach-certificates: {condition: service_completed_successfully}

  cockroach-certificates:
    <<: *step
    entrypoint: [sh, -c, 'PATH=$$PATH:/cockroach exec sh /etc/armazem/certificates.sh "$$0"', "${ARMAZEM_NET:-10.213.63}.133"]
    volumes: ["${CONFIG_PREFIX:-config-}cockroach:/etc/armazem:ro", "${COCKROACH_PREFIX:-cockroach-}certs:/certs", "${COCKROACH_PREFIX:-cockroach-}ca:/ca"]
    depends_on:
      setup: {condition: service_completed_successfully}

  cockroach-cluster:
    <<: *step
    entrypoint: [sh, -c, "PATH=$$PATH:/cockroach exec sh /etc/armazem/initialise.sh"]
    volumes: ["${CONFIG_PREFIX:-config-}cockroach:/etc/armazem:ro", &certificates "${COCKROACH_PREFIX:-cockroach-}certs:/certs:ro"]
    depends_on: [cockroach-1, cockroach-2, cockroach-3]

  # The nodes are in the network `edge`, because the free licence requires telemetry.
  cockroach-1:
    <<: *node
    entrypoint: [/cockroach/cockroach, start, --certs-dir=/certs, --store=/data, "--listen-addr=:26257", "--advertise-addr=cockroach-1:26257", "--http-addr=:8080", "--join=cockroach-1:26257,cockroach-2:26257,cockroach-3:26257", --cache=256MiB, --max-sql-memory=256MiB, --logtostderr=WARNING]
    ports: ["127.0.0.1:${COCKROACH_CONSOLE_PORT:-8080}:8080"]
    networks: {edge: {}, data: {ipv4_address: "${ARMAZEM_NET:-10.213.63}.171"}}
    volumes: [*certificates, "${DATA_PREFIX:-}cockroach-1:/data"]
  cockroach-2:
    <<: *node
    entrypoint: [/cockroach/cockroach, start, --certs-dir=/certs, --store=/data, "--listen-addr=:26257", "--advertise-addr=cockroach-2:26257", "--http-addr=:8080", "--join=cockroach-1:26257,cockroach-2:26257,cockroach-3:26257", --cache=256MiB, --max-sql-memory=256MiB, --logtostderr=WARNING]
    networks: {edge: {}, data: {ipv4_address: "${ARMAZEM_NET:-10.213.63}.172"}}
    volumes: [*certificates, "${DATA_PREFIX:-}cockroach-2:/data"]
  cockroach-3:
    <<: *node
    entrypoint: [/cockroach/cockroach, start, --certs-dir=/certs, --store=/data, "--listen-addr=:26257", "--advertise-addr=cockroach-3:26257", "--http-addr=:8080", "--join=cockroach-1:26257,cockroach-2:26257,cockroach-3:26257", --cache=256MiB, --max-sql-memory=256MiB, --logtostderr=WARNING]
    networks: {edge: {}, data: {ipv4_address: "${ARMAZEM_NET:-10.213.63}.173"}}
    volumes: [*certificates, "${DATA_PREFIX:-}cockroach-3:/data"]

volumes:
  config-cockroach:
  cockroach-ca:
  cockroach-certs:
  cockroach-1:
  cockroach-2:
  cockroach-3:
