# The whole system in containers. ./start.sh --docker writes the configuration and secrets that this file mounts, and
# sets its variables. docs/cluster/containers.md explains how to call Compose by hand. It needs Compose 2 or later.
#
# Every container runs as the unprivileged user who owns the data directory. Some addresses are fixed: Redis Cluster
# needs them to form again after a restart, and some clients of HAProxy resolve names only once.
#
# A tmpfs may only replace a directory that exists in the image and is writable for every user. From the second start of
# a container, it takes over the mode of this directory, whatever 'mode' says. Health checks have long timeouts, because
# a busy machine is not a broken container.

x-service: &service
  user: "${ARMAZEM_USER:?start with ./start.sh --docker}"
  init: true
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  pids_limit: 512  # Compose refuses it together with limits under 'deploy'.
  logging: {driver: json-file, options: {max-size: 10m, max-file: "3"}}

x-armazem: &armazem
  <<: *service
  image: "${ARMAZEM_IMAGE}"
  healthcheck: {test: ["CMD", "armazem", "health", "--config", /etc/armazem/armazem.toml], interval: 5s, timeout: 20s, retries: 6}
  cpus: 2
  mem_limit: 256M
  depends_on:
    migrate: {condition: service_completed_successfully}
    redis-cluster: {condition: service_completed_successfully}

x-redis: &redis
  <<: *service
  image: "${REDIS_IMAGE}"
  command: [redis-server, /etc/armazem/redis.conf]
  healthcheck: {test: [CMD-SHELL, "redis-cli ping 2>&1 | grep -q -e PONG -e NOAUTH -e NOPERM"], interval: 5s, timeout: 20s, retries: 6}
  cpus: 1
  mem_limit: 384M
  stop_grace_period: 15s

x-rabbitmq: &rabbitmq
  <<: *service
  image: "${RABBITMQ_IMAGE}"
  command: [sh, /etc/armazem/start-node.sh]
  healthcheck: {test: [CMD-SHELL, "! ls /var/lib/rabbitmq/mnesia/returning.* 2>/dev/null && health.sh 5672"], interval: 5s, timeout: 20s, retries: 12, start_period: 60s}
  cpus: 2
  mem_limit: 1G
  stop_grace_period: 60s
  tmpfs: ["/tmp:mode=1777", "/var/log/rabbitmq:mode=1777"]
  environment: &rabbitmq-environment
    HOME: /var/lib/rabbitmq
    RABBITMQ_CONFIG_FILE: /etc/armazem/rabbitmq.conf
    RABBITMQ_ADVANCED_CONFIG_FILE: /etc/armazem/advanced.config
    RABBITMQ_ENABLED_PLUGINS_FILE: /etc/armazem/enabled_plugins
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: "${RABBITMQ_ERL_ARGS}"
    ERL_CRASH_DUMP: /tmp/erl_crash.dump

x-cockroach: &cockroach
  <<: *service
  image: "${COCKROACH_IMAGE}"
  profiles: [cockroach]
  stop_grace_period: 60s
  environment: {HOME: /tmp}
  tmpfs: ["/tmp:mode=1777"]
  cpus: 2
  mem_limit: 1500M
  healthcheck: {test: [CMD, /cockroach/cockroach, sql, --certs-dir=/certs, "--host=localhost:26257", -e, SELECT 1], interval: 10s, timeout: 30s, retries: 12}
  depends_on:
    cockroach-certificates: {condition: service_completed_successfully}

x-etcd: &etcd
  <<: *service
  image: "${PATRONI_IMAGE}"
  profiles: [patroni]
  environment:
    ETCD_DATA_DIR: /data
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_INITIAL_CLUSTER: "etcd-1=http://${ARMAZEM_NET}.181:2380,etcd-2=http://${ARMAZEM_NET}.182:2380,etcd-3=http://${ARMAZEM_NET}.183:2380"
    # scripts/cluster/patroni.py has the reasons.
    ETCD_HEARTBEAT_INTERVAL: "250"
    ETCD_ELECTION_TIMEOUT: "2500"
    ETCD_PRE_VOTE: "true"
    ETCD_AUTO_COMPACTION_MODE: revision
    ETCD_AUTO_COMPACTION_RETENTION: "1000"
    ETCD_SNAPSHOT_COUNT: "5000"
    ETCD_BCRYPT_COST: "4"
    ETCD_LOGGER: zap
    ETCD_LOG_LEVEL: error
  healthcheck: {test: [CMD, health.sh, "2379", /health], interval: 5s, timeout: 20s, retries: 6}
  cpus: 1
  mem_limit: 512M  # A node of an earlier version must load its whole history before it can be compacted.

x-patroni: &patroni
  <<: *service
  image: "${PATRONI_IMAGE}"
  profiles: [patroni]
  stop_grace_period: 60s
  tmpfs: ["/tmp:mode=1777"]
  healthcheck: {test: [CMD, health.sh, "8008", /health], interval: 5s, timeout: 20s, retries: 12, start_period: 60s}
  cpus: 2
  mem_limit: 640M
  depends_on:
    etcd-password: {condition: service_completed_successfully}

x-one-shot: &one-shot
  <<: *service
  restart: "no"
  cpus: 1
  mem_limit: 128M

services:
  nginx:
    <<: *service
    image: "${NGINX_IMAGE}"
    entrypoint: [nginx, -e, stderr, -c, /etc/armazem/nginx.conf]
    stop_signal: SIGQUIT
    stop_grace_period: 15s
    ports: ["${FRONT_ADDRESS:-127.0.0.1}:${ARMAZEM_PORT}:8000"]
    networks: {edge: {}, app: {}}
    tmpfs: ["/tmp:mode=1777,size=16m"]
    volumes:
      - "${ARMAZEM_DATA}/config/nginx:/etc/armazem:ro"
      # Request bodies and answers. In a tmpfs, they would count as the container's memory.
      - "${ARMAZEM_DATA}/nginx:/var/cache/nginx"
      - "./health.sh:/usr/local/bin/health.sh:ro"
    healthcheck: {test: [CMD, health.sh, "8000", /health/ready], interval: 5s, timeout: 20s, retries: 6}
    cpus: 2
    mem_limit: 256M
    depends_on: [haproxy]

  api:
    <<: *armazem
    command: [serve, --config, /etc/armazem/armazem.toml]
    # Half of this is the memory budget, which allows values of 64 MiB. An idle API uses a hundredth of it.
    mem_limit: "${API_MEMORY:-3072M}"
    # More than --drain, --grace and --store-timeout together.
    stop_grace_period: 40s
    networks: {app: {}, data: {}}
    volumes: ["${ARMAZEM_DATA}/config/api:/etc/armazem:ro", "${ARMAZEM_DATA}/cockroach/ca:/etc/cockroach:ro"]

  worker:
    <<: *armazem
    command: [worker, --config, /etc/armazem/armazem.toml]
    stop_grace_period: 40s
    networks: {data: {}}
    volumes: ["${ARMAZEM_DATA}/config/worker:/etc/armazem:ro", "${ARMAZEM_DATA}/cockroach/ca:/etc/cockroach:ro"]

  # Creates tables and queues. The store belongs to one of three profiles, so 'depends_on' cannot name it. Retry until it
  # answers.
  migrate:
    <<: *one-shot
    image: "${ARMAZEM_IMAGE}"
    entrypoint: [sh, -c, "for i in $$(seq 60); do armazem migrate --config /etc/armazem/armazem.toml && exit; sleep 2; done; exit 1"]
    networks: {data: {}}
    volumes: ["${ARMAZEM_DATA}/config/migrate:/etc/armazem:ro", "${ARMAZEM_DATA}/cockroach/ca:/etc/cockroach:ro"]
    depends_on:
      # All three, otherwise a queue would get fewer replicas.
      rabbitmq-1: {condition: service_healthy}
      rabbitmq-2: {condition: service_healthy}
      rabbitmq-3: {condition: service_healthy}
      haproxy: {condition: service_started}

  haproxy:
    <<: *service
    image: "${HAPROXY_IMAGE}"
    command: [haproxy, -db, -f, /etc/armazem/haproxy.cfg]
    stop_signal: SIGTERM
    ports: ["127.0.0.1:${RABBITMQ_CONSOLE_PORT}:15672"]
    networks:
      edge: {}
      app: {ipv4_address: "${ARMAZEM_NET}.5"}
      data: {ipv4_address: "${ARMAZEM_NET}.133"}
    volumes:
      - "${ARMAZEM_DATA}/config/haproxy:/etc/armazem:ro"
      - "${ARMAZEM_DATA}/cockroach/ca:/etc/cockroach:ro"
      - "./health.sh:/usr/local/bin/health.sh:ro"
    healthcheck: {test: [CMD, health.sh, "8404", /], interval: 5s, timeout: 20s, retries: 6}
    cpus: 1
    mem_limit: 256M

  redis-1:
    <<: *redis
    networks: {data: {ipv4_address: "${ARMAZEM_NET}.141"}}
    volumes: ["${ARMAZEM_DATA}/config/redis-1:/etc/armazem:ro", "${ARMAZEM_DATA}/redis-1:/data"]
  redis-2:
    <<: *redis
    networks: {data: {ipv4_address: "${ARMAZEM_NET}.142"}}
    volumes: ["${ARMAZEM_DATA}/config/redis-2:/etc/armazem:ro", "${ARMAZEM_DATA}/redis-2:/data"]
  redis-3:
    <<: *redis
    networks: {data: {ipv4_address: "${ARMAZEM_NET}.143"}}
    volumes: ["${ARMAZEM_DATA}/config/redis-3:/etc/armazem:ro", "${ARMAZEM_DATA}/redis-3:/data"]
  redis-4:
    <<: *redis
    networks: {data: {ipv4_address: "${ARMAZEM_NET}.144"}}
    volumes: ["${ARMAZEM_DATA}/config/redis-4:/etc/armazem:ro", "${ARMAZEM_DATA}/redis-4:/data"]
  redis-5:
    <<: *redis
    networks: {data: {ipv4_address: "${ARMAZEM_NET}.145"}}
    volumes: ["${ARMAZEM_DATA}/config/redis-5:/etc/armazem:ro", "${ARMAZEM_DATA}/redis-5:/data"]
  redis-6:
    <<: *redis
    networks: {data: {ipv4_address: "${ARMAZEM_NET}.146"}}
    volumes: ["${ARMAZEM_DATA}/config/redis-6:/etc/armazem:ro", "${ARMAZEM_DATA}/redis-6:/data"]

  redis-cluster:
    <<: *one-shot
    image: "${REDIS_IMAGE}"
    command: [sh, /form-cluster.sh, "${ARMAZEM_NET}.141", "${ARMAZEM_NET}.142", "${ARMAZEM_NET}.143", "${ARMAZEM_NET}.144", "${ARMAZEM_NET}.145", "${ARMAZEM_NET}.146"]
    networks: {data: {}}
    tmpfs: ["/data:mode=1777"]
    secrets: [redis-operator]
    volumes: ["./redis/form-cluster.sh:/form-cluster.sh:ro"]
    depends_on: [redis-1, redis-2, redis-3, redis-4, redis-5, redis-6]

  rabbitmq-1:
    <<: *rabbitmq
    hostname: rabbitmq-1
    environment: {<<: *rabbitmq-environment, RABBITMQ_NODENAME: rabbit@rabbitmq-1}
    networks: {data: {ipv4_address: "${ARMAZEM_NET}.151"}}
    volumes: ["${ARMAZEM_DATA}/config/rabbitmq-1:/etc/armazem:ro", "${ARMAZEM_DATA}/rabbitmq-1:/var/lib/rabbitmq", "./health.sh:/usr/local/bin/health.sh:ro"]
  rabbitmq-2:
    <<: *rabbitmq
    hostname: rabbitmq-2
    environment: {<<: *rabbitmq-environment, RABBITMQ_NODENAME: rabbit@rabbitmq-2}
    networks: {data: {ipv4_address: "${ARMAZEM_NET}.152"}}
    volumes: ["${ARMAZEM_DATA}/config/rabbitmq-2:/etc/armazem:ro", "${ARMAZEM_DATA}/rabbitmq-2:/var/lib/rabbitmq", "./health.sh:/usr/local/bin/health.sh:ro"]
  rabbitmq-3:
    <<: *rabbitmq
    hostname: rabbitmq-3
    environment: {<<: *rabbitmq-environment, RABBITMQ_NODENAME: rabbit@rabbitmq-3}
    networks: {data: {ipv4_address: "${ARMAZEM_NET}.153"}}
    volumes: ["${ARMAZEM_DATA}/config/rabbitmq-3:/etc/armazem:ro", "${ARMAZEM_DATA}/rabbitmq-3:/var/lib/rabbitmq", "./health.sh:/usr/local/bin/health.sh:ro"]

  postgres:
    <<: *service
    image: "${POSTGRES_IMAGE}"
    profiles: [postgres]
    # The image needs the socket for its initialisation.
    command: [postgres, -c, config_file=/etc/armazem/postgresql.conf, -c, unix_socket_directories=/var/run/postgresql]
    environment:
      PGDATA: /var/lib/postgresql/data
      POSTGRES_USER: operator
      POSTGRES_DB: postgres
      POSTGRES_PASSWORD_FILE: /run/secrets/postgres-operator
      POSTGRES_INITDB_ARGS: "--encoding=UTF8 --locale=C --auth=scram-sha-256 --wal-segsize=2 --data-checksums"
    secrets: [postgres-operator]
    stop_signal: SIGINT
    stop_grace_period: 60s
    tmpfs: ["/tmp:mode=1777", "/var/run/postgresql:mode=1777"]
    networks: {data: {ipv4_address: "${ARMAZEM_NET}.161"}}
    volumes: ["${ARMAZEM_DATA}/config/postgres:/etc/armazem:ro", "${ARMAZEM_DATA}/postgres:/var/lib/postgresql/data"]
    healthcheck: {test: [CMD, pg_isready, -q, -h, 127.0.0.1, -U, haproxy], interval: 5s, timeout: 20s, retries: 12}
    cpus: 2
    mem_limit: 512M

  postgres-roles:
    <<: *one-shot
    image: "${POSTGRES_IMAGE}"
    profiles: [postgres]
    entrypoint: [sh, -c, 'PGPASSWORD=$$(cat /run/secrets/postgres-operator) psql -X -q -v ON_ERROR_STOP=1 -h postgres -U operator -d postgres -f /etc/armazem/roles.sql']
    secrets: [postgres-operator]
    networks: {data: {}}
    tmpfs: ["/var/lib/postgresql/data:mode=1777"]
    volumes: ["${ARMAZEM_DATA}/config/postgres:/etc/armazem:ro"]
    depends_on: {postgres: {condition: service_healthy}}

  etcd-1:
    <<: *etcd
    command: [etcd, --name=etcd-1, "--advertise-client-urls=http://${ARMAZEM_NET}.181:2379", "--initial-advertise-peer-urls=http://${ARMAZEM_NET}.181:2380"]
    networks: {data: {ipv4_address: "${ARMAZEM_NET}.181"}}
    volumes: ["${ARMAZEM_DATA}/etcd-1:/data", "./health.sh:/usr/local/bin/health.sh:ro"]
  etcd-2:
    <<: *etcd
    command: [etcd, --name=etcd-2, "--advertise-client-urls=http://${ARMAZEM_NET}.182:2379", "--initial-advertise-peer-urls=http://${ARMAZEM_NET}.182:2380"]
    networks: {data: {ipv4_address: "${ARMAZEM_NET}.182"}}
    volumes: ["${ARMAZEM_DATA}/etcd-2:/data", "./health.sh:/usr/local/bin/health.sh:ro"]
  etcd-3:
    <<: *etcd
    command: [etcd, --name=etcd-3, "--advertise-client-urls=http://${ARMAZEM_NET}.183:2379", "--initial-advertise-peer-urls=http://${ARMAZEM_NET}.183:2380"]
    networks: {data: {ipv4_address: "${ARMAZEM_NET}.183"}}
    volumes: ["${ARMAZEM_DATA}/etcd-3:/data", "./health.sh:/usr/local/bin/health.sh:ro"]

  etcd-password:
    <<: *one-shot
    image: "${PATRONI_IMAGE}"
    profiles: [patroni]
    command: [sh, /prepare.sh, etcd]
    environment: {ETCDCTL_ENDPOINTS: "${ARMAZEM_NET}.181:2379,${ARMAZEM_NET}.182:2379,${ARMAZEM_NET}.183:2379"}
    secrets: [etcd]
    networks: {data: {}}
    volumes: ["${ARMAZEM_DATA}/config/postgres-1/guard:/etc/armazem/guard:ro", "./postgres/prepare.sh:/prepare.sh:ro"]
    depends_on: [etcd-1, etcd-2, etcd-3]

  postgres-1:
    <<: *patroni
    command: [sh, /etc/armazem/start-node.sh, postgres-1, "${ARMAZEM_NET}.181:2379"]
    networks: {data: {ipv4_address: "${ARMAZEM_NET}.161"}}
    volumes: ["${ARMAZEM_DATA}/config/postgres-1:/etc/armazem:ro", "${ARMAZEM_DATA}/config/postgres/passwd:/etc/passwd:ro", "${ARMAZEM_DATA}/postgres-1:/data", "${ARMAZEM_DATA}/postgres-locks:/locks", "./health.sh:/usr/local/bin/health.sh:ro"]
  postgres-2:
    <<: *patroni
    command: [sh, /etc/armazem/start-node.sh, postgres-2, "${ARMAZEM_NET}.182:2379"]
    networks: {data: {ipv4_address: "${ARMAZEM_NET}.162"}}
    volumes: ["${ARMAZEM_DATA}/config/postgres-2:/etc/armazem:ro", "${ARMAZEM_DATA}/config/postgres/passwd:/etc/passwd:ro", "${ARMAZEM_DATA}/postgres-2:/data", "${ARMAZEM_DATA}/postgres-locks:/locks", "./health.sh:/usr/local/bin/health.sh:ro"]
  postgres-3:
    <<: *patroni
    command: [sh, /etc/armazem/start-node.sh, postgres-3, "${ARMAZEM_NET}.183:2379"]
    networks: {data: {ipv4_address: "${ARMAZEM_NET}.163"}}
    volumes: ["${ARMAZEM_DATA}/config/postgres-3:/etc/armazem:ro", "${ARMAZEM_DATA}/config/postgres/passwd:/etc/passwd:ro", "${ARMAZEM_DATA}/postgres-3:/data", "${ARMAZEM_DATA}/postgres-locks:/locks", "./health.sh:/usr/local/bin/health.sh:ro"]

  patroni-roles:
    <<: *one-shot
    image: "${PATRONI_IMAGE}"
    profiles: [patroni]
    command: [sh, /prepare.sh, roles]
    environment: {PGHOST: "${ARMAZEM_NET}.161,${ARMAZEM_NET}.162,${ARMAZEM_NET}.163"}
    secrets: [postgres-operator]
    networks: {data: {}}
    volumes: ["${ARMAZEM_DATA}/config/postgres:/etc/armazem:ro", "./postgres/prepare.sh:/prepare.sh:ro"]
    depends_on: [postgres-1, postgres-2, postgres-3]

  cockroach-certificates:
    <<: *cockroach
    restart: "no"
    entrypoint: [sh, -c, 'PATH=$$PATH:/cockroach exec sh /certificates.sh "$$0"', "${ARMAZEM_NET}.133"]
    networks: {data: {}}
    healthcheck: {disable: true}
    volumes: ["${ARMAZEM_DATA}/cockroach/certs:/certs", "${ARMAZEM_DATA}/cockroach/ca:/ca", "./cockroach/certificates.sh:/certificates.sh:ro"]
    depends_on: []

  cockroach-cluster:
    <<: *cockroach
    restart: "no"
    entrypoint: [sh, -c, "PATH=$$PATH:/cockroach exec sh /initialise.sh"]
    networks: {data: {}}
    healthcheck: {disable: true}
    volumes: ["${ARMAZEM_DATA}/cockroach/certs:/certs:ro", "${ARMAZEM_DATA}/config/cockroach:/etc/armazem:ro", "./cockroach/initialise.sh:/initialise.sh:ro"]
    depends_on: [cockroach-1, cockroach-2, cockroach-3]

  cockroach-1:
    <<: *cockroach
    entrypoint: [/cockroach/cockroach, start, --certs-dir=/certs, --store=/data, "--listen-addr=:26257", "--advertise-addr=cockroach-1:26257", "--http-addr=:8080", "--join=cockroach-1:26257,cockroach-2:26257,cockroach-3:26257", --cache=256MiB, --max-sql-memory=256MiB, --logtostderr=WARNING]
    ports: ["127.0.0.1:${COCKROACH_CONSOLE_PORT}:8080"]
    # edge: the free licence requires telemetry.
    networks: {edge: {}, data: {ipv4_address: "${ARMAZEM_NET}.171"}}
    volumes: ["${ARMAZEM_DATA}/cockroach/certs:/certs:ro", "${ARMAZEM_DATA}/cockroach-1:/data"]
  cockroach-2:
    <<: *cockroach
    entrypoint: [/cockroach/cockroach, start, --certs-dir=/certs, --store=/data, "--listen-addr=:26257", "--advertise-addr=cockroach-2:26257", "--http-addr=:8080", "--join=cockroach-1:26257,cockroach-2:26257,cockroach-3:26257", --cache=256MiB, --max-sql-memory=256MiB, --logtostderr=WARNING]
    # edge: the free licence requires telemetry.
    networks: {edge: {}, data: {ipv4_address: "${ARMAZEM_NET}.172"}}
    volumes: ["${ARMAZEM_DATA}/cockroach/certs:/certs:ro", "${ARMAZEM_DATA}/cockroach-2:/data"]
  cockroach-3:
    <<: *cockroach
    entrypoint: [/cockroach/cockroach, start, --certs-dir=/certs, --store=/data, "--listen-addr=:26257", "--advertise-addr=cockroach-3:26257", "--http-addr=:8080", "--join=cockroach-1:26257,cockroach-2:26257,cockroach-3:26257", --cache=256MiB, --max-sql-memory=256MiB, --logtostderr=WARNING]
    # edge: the free licence requires telemetry.
    networks: {edge: {}, data: {ipv4_address: "${ARMAZEM_NET}.173"}}
    volumes: ["${ARMAZEM_DATA}/cockroach/certs:/certs:ro", "${ARMAZEM_DATA}/cockroach-3:/data"]

# Names and fixed addresses never collide with those that are given out: ip_range.
networks:
  edge: {}
  app:
    internal: true
    ipam: {config: [{subnet: "${ARMAZEM_NET}.0/25", ip_range: "${ARMAZEM_NET}.64/26"}]}
  data:
    internal: true
    ipam: {config: [{subnet: "${ARMAZEM_NET}.128/25", ip_range: "${ARMAZEM_NET}.192/26"}]}

secrets:
  redis-operator: {file: "${ARMAZEM_DATA}/secrets/redis-operator"}
  postgres-operator: {file: "${ARMAZEM_DATA}/secrets/postgres-operator"}
  etcd: {file: "${ARMAZEM_DATA}/secrets/etcd"}
