# One PostgreSQL server in the place of three. ./start.sh --docker --store postgres adds this file to compose.yaml.
services:
  etcd-1: &unused {profiles: [unused]}
  etcd-2: *unused
  etcd-3: *unused
  etcd-password: *unused
  postgres-1: *unused
  postgres-2: *unused
  postgres-3: *unused
  patroni-roles: *unused

  migrate:
    depends_on:
      patroni-roles: !reset null
      postgres-roles: {condition: service_completed_successfully}

  postgres:
    extends: {file: deploy/compose/confined.yaml, service: server}
    image: "${POSTGRES_IMAGE}"
    # The image needs the socket for its initialisation.
    command: [postgres, -c, config_file=/etc/armazem/postgresql.conf, -c, unix_socket_directories=/var/run/postgresql]
    environment:
      PGDATA: /var/lib/postgresql/data
      POSTGRES_USER: operator
      POSTGRES_DB: postgres
      POSTGRES_PASSWORD_FILE: /etc/armazem/password
      POSTGRES_INITDB_ARGS: "--encoding=UTF8 --locale=C --auth=scram-sha-256 --wal-segsize=2 --data-checksums"
    stop_signal: SIGINT
    stop_grace_period: 60s
    tmpfs: ["/tmp:mode=1777", "/var/run/postgresql:mode=1777"]
    networks: {data: {ipv4_address: "${ARMAZEM_NET}.161"}}
    volumes: ["${CONFIG_PREFIX}postgres:/etc/armazem:ro", "${DATA_PREFIX}postgres:/var/lib/postgresql/data"]
    healthcheck: {test: [CMD, pg_isready, -q, -h, 127.0.0.1, -U, haproxy], interval: 5s, timeout: 20s, retries: 12}
    cpus: 2
    mem_limit: 512M

  postgres-roles:
    extends: {file: deploy/compose/confined.yaml, service: one-shot}
    image: "${POSTGRES_IMAGE}"
    entrypoint: [sh, -c, 'PGPASSWORD=$$(cat /etc/armazem/password) psql -X -q -v ON_ERROR_STOP=1 -h postgres -U $$(cat /etc/armazem/user) -d postgres -f /etc/armazem/roles.sql']
    networks: {data: {}}
    tmpfs: ["/var/lib/postgresql/data:mode=1777"]
    volumes: ["${CONFIG_PREFIX}postgres:/etc/armazem:ro"]
    depends_on: {postgres: {condition: service_healthy}}
