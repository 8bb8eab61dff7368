# The whole system: `docker compose up` serves it on http://127.0.0.1:8000. It needs Compose 2.24.4 or later.
# docs/cluster/containers.md has the variables, and the way to CockroachDB.
#
# The service `setup` writes the passwords and each service's configuration into volumes. ./start.sh --docker writes them
# into a folder instead, and sets DATA_PREFIX and CONFIG_PREFIX, which turn the name of each volume into a path.
#
# Some addresses are fixed: Redis Cluster needs them to form again after a restart, and some clients of HAProxy resolve
# names only once.
#
# A tmpfs may only replace a directory that exists in the image and is writable for every user. From the second start of
# a container, it takes over the mode of this directory, whatever 'mode' says. Health checks have long timeouts, because
# a busy machine is not a broken container, and `up` gives up on one that is unhealthy.

# No project of ./start.sh --docker has this name, so neither replaces the other's containers.
name: armazem_cluster

x-service: &service
  extends: {file: deploy/compose/confined.yaml, service: server}

x-one-shot: &one-shot
  extends: {file: deploy/compose/confined.yaml, service: one-shot}

x-after-setup: &after-setup
  setup: {condition: service_completed_successfully}

x-setup: &setup
  <<: *one-shot
  image: "${COMPOSE_PROJECT_NAME}-setup"
  pull_policy: never
  # Only root can give new volumes to the user of the other services.
  user: "0:0"
  cap_add: [CHOWN, DAC_OVERRIDE, FOWNER]
  network_mode: none
  environment: {STORE: patroni, NET: "${ARMAZEM_NET:-10.213.63}"}
  volumes:
    - setup:/armazem
    - config-nginx:/armazem/config/nginx
    - config-api:/armazem/config/api
    - config-worker:/armazem/config/worker
    - config-migrate:/armazem/config/migrate
    - config-haproxy:/armazem/config/haproxy
    - config-redis-1:/armazem/config/redis-1
    - config-redis-2:/armazem/config/redis-2
    - config-redis-3:/armazem/config/redis-3
    - config-redis-4:/armazem/config/redis-4
    - config-redis-5:/armazem/config/redis-5
    - config-redis-6:/armazem/config/redis-6
    - config-redis-cluster:/armazem/config/redis-cluster
    - config-rabbitmq-1:/armazem/config/rabbitmq-1
    - config-rabbitmq-2:/armazem/config/rabbitmq-2
    - config-rabbitmq-3:/armazem/config/rabbitmq-3
    - config-etcd:/armazem/config/etcd
    - config-etcd-password:/armazem/config/etcd-password
    - config-postgres-1:/armazem/config/postgres-1
    - config-postgres-2:/armazem/config/postgres-2
    - config-postgres-3:/armazem/config/postgres-3
    - config-postgres:/armazem/config/postgres
    - nginx:/armazem/nginx
    - redis-1:/armazem/redis-1
    - redis-2:/armazem/redis-2
    - redis-3:/armazem/redis-3
    - redis-4:/armazem/redis-4
    - redis-5:/armazem/redis-5
    - redis-6:/armazem/redis-6
    - rabbitmq-1:/armazem/rabbitmq-1
    - rabbitmq-2:/armazem/rabbitmq-2
    - rabbitmq-3:/armazem/rabbitmq-3
    - etcd-1:/armazem/etcd-1
    - etcd-2:/armazem/etcd-2
    - etcd-3:/armazem/etcd-3
    - postgres-1:/armazem/postgres-1
    - postgres-2:/armazem/postgres-2
    - postgres-3:/armazem/postgres-3
    - postgres-locks:/armazem/postgres-locks

x-armazem-image: &armazem-image
  image: "${ARMAZEM_IMAGE:-${COMPOSE_PROJECT_NAME}-server}"
  pull_policy: never

x-armazem: &armazem
  <<: [*service, *armazem-image]
  healthcheck: {test: [CMD, armazem, health, --config, /etc/armazem/armazem.toml], interval: 5s, timeout: 20s, retries: 6, start_period: 120s}
  # More than --drain, --grace and --store-timeout together.
  stop_grace_period: 40s
  cpus: 2
  depends_on:
    migrate: {condition: service_completed_successfully}
    redis-cluster: {condition: service_completed_successfully}

x-redis: &redis
  <<: *service
  image: &redis-image "${REDIS_IMAGE:-redis:7.2-bookworm}"
  command: [redis-server, /etc/armazem/redis.conf]
  healthcheck: {test: [CMD-SHELL, "redis-cli ping 2>&1 | grep -q -e PONG -e NOAUTH -e NOPERM"], interval: 5s, timeout: 20s, retries: 6}
  cpus: 1
  mem_limit: 384M
  stop_grace_period: 15s
  depends_on: *after-setup

x-rabbitmq: &rabbitmq
  <<: *service
  image: "${RABBITMQ_IMAGE:-rabbitmq:4.3-management}"
  command: [sh, /etc/armazem/start-node.sh]
  healthcheck: {test: [CMD-SHELL, "! ls /var/lib/rabbitmq/mnesia/returning.* 2>/dev/null && bash /etc/armazem/health.sh 5672"], interval: 5s, timeout: 20s, retries: 12, start_period: 540s}
  cpus: 2
  mem_limit: 1G
  stop_grace_period: 60s
  tmpfs: ["/tmp:mode=1777", "/var/log/rabbitmq:mode=1777"]
  depends_on: *after-setup
  environment: &rabbitmq-environment
    HOME: /var/lib/rabbitmq
    RABBITMQ_CONFIG_FILE: /etc/armazem/rabbitmq.conf
    RABBITMQ_ADVANCED_CONFIG_FILE: /etc/armazem/advanced.config
    RABBITMQ_ENABLED_PLUGINS_FILE: /etc/armazem/enabled_plugins
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: +S 1:1
    ERL_CRASH_DUMP: /tmp/erl_crash.dump

x-patroni-image: &patroni-image
  image: "${PATRONI_IMAGE:-${COMPOSE_PROJECT_NAME}-patroni}"
  pull_policy: never

x-etcd: &etcd
  <<: [*service, *patroni-image]
  environment:
    ETCD_DATA_DIR: /data
    ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
    ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
    ETCD_INITIAL_CLUSTER: "etcd-1=http://${ARMAZEM_NET:-10.213.63}.181:2380,etcd-2=http://${ARMAZEM_NET:-10.213.63}.182:2380,etcd-3=http://${ARMAZEM_NET:-10.213.63}.183:2380"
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
  healthcheck: {test: [CMD, bash, /etc/armazem/health.sh, "2379", /health], interval: 5s, timeout: 20s, retries: 6, start_period: 120s}
  cpus: 1
  mem_limit: 512M  # A node of an earlier version must load its whole history before it can be compacted.
  depends_on: *after-setup

x-patroni: &patroni
  <<: [*service, *patroni-image]
  stop_grace_period: 60s
  tmpfs: ["/tmp:mode=1777"]
  healthcheck: {test: [CMD, bash, /etc/armazem/health.sh, "8008", /health], interval: 5s, timeout: 20s, retries: 12, start_period: 120s}
  cpus: 2
  mem_limit: 640M
  depends_on:
    etcd-password: {condition: service_completed_successfully}

services:
  setup:
    <<: *setup
    build: {context: ., dockerfile: deploy/setup/Dockerfile, args: {BASE: &base-image "${BASE_IMAGE:-debian:bookworm-slim}"}}

  # This second run notes that the brokers have founded their cluster. From then on, one with an empty disk joins the others.
  setup-brokers:
    <<: *setup
    depends_on:
      rabbitmq-1: {condition: service_healthy}
      rabbitmq-2: {condition: service_healthy}
      rabbitmq-3: {condition: service_healthy}

  nginx:
    <<: *service
    image: "${NGINX_IMAGE:-nginx:1.30}"
    entrypoint: [nginx, -e, stderr, -c, /etc/armazem/nginx.conf]
    stop_signal: SIGQUIT
    stop_grace_period: 15s
    ports: ["127.0.0.1:${ARMAZEM_PORT:-8000}:8000"]
    networks: {edge: {}, app: {}}
    tmpfs: ["/tmp:mode=1777,size=16m"]
    # The second is for request bodies and answers. In a tmpfs, they would count as the container's memory.
    volumes: ["${CONFIG_PREFIX:-config-}nginx:/etc/armazem:ro", "${DATA_PREFIX:-}nginx:/var/cache/nginx"]
    healthcheck: {test: [CMD, bash, /etc/armazem/health.sh, "8000", /health/ready], interval: 5s, timeout: 20s, retries: 6, start_period: 600s}
    cpus: 2
    mem_limit: 256M
    depends_on: [haproxy]

  api:
    <<: *armazem
    build:
      context: .
      dockerfile: deploy/Dockerfile
      args: {BASE: *base-image, MICROMAMBA: "${MICROMAMBA_IMAGE:-mambaorg/micromamba:2.9.0}"}
    command: [serve, --config, /etc/armazem/armazem.toml]
    scale: ${APIS:-3}
    # Half of this is the memory budget, which allows values of 64 MiB. An idle API uses a hundredth of it.
    mem_limit: "${API_MEMORY:-3072M}"
    networks: {app: {}, data: {}}
    volumes: ["${CONFIG_PREFIX:-config-}api:/etc/armazem:ro"]

  worker:
    <<: *armazem
    command: [worker, --config, /etc/armazem/armazem.toml]
    scale: ${WORKERS:-3}
    mem_limit: 256M
    networks: {data: {}}
    volumes: ["${CONFIG_PREFIX:-config-}worker:/etc/armazem:ro"]

  # Creates tables and queues. It retries until HAProxy has found the store.
  migrate:
    <<: [*one-shot, *armazem-image]
    entrypoint: [sh, -c, "for i in $$(seq 60); do armazem migrate --config /etc/armazem/armazem.toml && exit; sleep 2; done; exit 1"]
    networks: {data: {}}
    volumes: ["${CONFIG_PREFIX:-config-}migrate:/etc/armazem:ro"]
    depends_on:
      # That needs all three brokers. Otherwise a queue would get fewer replicas.
      setup-brokers: {condition: service_completed_successfully}
      patroni-roles: {condition: service_completed_successfully}
      haproxy: {condition: service_started}

  haproxy:
    <<: *service
    image: "${HAPROXY_IMAGE:-haproxy:2.8-trixie}"
    command: [haproxy, -W, -db, -f, /etc/armazem/haproxy.cfg]
    stop_signal: SIGTERM
    ports: ["127.0.0.1:${RABBITMQ_CONSOLE_PORT:-15672}:15672", "127.0.0.1:${REDIS_PROTOCOL_PORT:-6379}:6379"]
    networks:
      edge: {}
      app: {ipv4_address: "${ARMAZEM_NET:-10.213.63}.5"}
      data: {ipv4_address: "${ARMAZEM_NET:-10.213.63}.133"}
    volumes: ["${CONFIG_PREFIX:-config-}haproxy:/etc/armazem:ro"]
    healthcheck: {test: [CMD, bash, /etc/armazem/health.sh, "8404", /], interval: 5s, timeout: 20s, retries: 6}
    cpus: 1
    mem_limit: 256M
    depends_on: *after-setup

  redis-1:
    <<: *redis
    networks: {data: {ipv4_address: "${ARMAZEM_NET:-10.213.63}.141"}}
    volumes: ["${CONFIG_PREFIX:-config-}redis-1:/etc/armazem:ro", "${DATA_PREFIX:-}redis-1:/data"]
  redis-2:
    <<: *redis
    networks: {data: {ipv4_address: "${ARMAZEM_NET:-10.213.63}.142"}}
    volumes: ["${CONFIG_PREFIX:-config-}redis-2:/etc/armazem:ro", "${DATA_PREFIX:-}redis-2:/data"]
  redis-3:
    <<: *redis
    networks: {data: {ipv4_address: "${ARMAZEM_NET:-10.213.63}.143"}}
    volumes: ["${CONFIG_PREFIX:-config-}redis-3:/etc/armazem:ro", "${DATA_PREFIX:-}redis-3:/data"]
  redis-4:
    <<: *redis
    networks: {data: {ipv4_address: "${ARMAZEM_NET:-10.213.63}.144"}}
    volumes: ["${CONFIG_PREFIX:-config-}redis-4:/etc/armazem:ro", "${DATA_PREFIX:-}redis-4:/data"]
  redis-5:
    <<: *redis
    networks: {data: {ipv4_address: "${ARMAZEM_NET:-10.213.63}.145"}}
    volumes: ["${CONFIG_PREFIX:-config-}redis-5:/etc/armazem:ro", "${DATA_PREFIX:-}redis-5:/data"]
  redis-6:
    <<: *redis
    networks: {data: {ipv4_address: "${ARMAZEM_NET:-10.213.63}.146"}}
    volumes: ["${CONFIG_PREFIX:-config-}redis-6:/etc/armazem:ro", "${DATA_PREFIX:-}redis-6:/data"]

  redis-cluster:
    <<: *one-shot
    image: *redis-image
    command: [sh, /etc/armazem/form-cluster.sh, "${ARMAZEM_NET:-10.213.63}.141", "${ARMAZEM_NET:-10.213.63}.142", "${ARMAZEM_NET:-10.213.63}.143", "${ARMAZEM_NET:-10.213.63}.144", "${ARMAZEM_NET:-10.213.63}.145", "${ARMAZEM_NET:-10.213.63}.146"]
    environment: {PASSWORD_FILE: /etc/armazem/password}
    networks: {data: {}}
    tmpfs: ["/data:mode=1777"]
    volumes: ["${CONFIG_PREFIX:-config-}redis-cluster:/etc/armazem:ro"]
    depends_on: [redis-1, redis-2, redis-3, redis-4, redis-5, redis-6]

  rabbitmq-1:
    <<: *rabbitmq
    hostname: rabbitmq-1
    environment: {<<: *rabbitmq-environment, RABBITMQ_NODENAME: rabbit@rabbitmq-1}
    networks: {data: {ipv4_address: "${ARMAZEM_NET:-10.213.63}.151"}}
    volumes: ["${CONFIG_PREFIX:-config-}rabbitmq-1:/etc/armazem:ro", "${DATA_PREFIX:-}rabbitmq-1:/var/lib/rabbitmq"]
  rabbitmq-2:
    <<: *rabbitmq
    hostname: rabbitmq-2
    environment: {<<: *rabbitmq-environment, RABBITMQ_NODENAME: rabbit@rabbitmq-2, FOUNDER: rabbitmq-1}
    networks: {data: {ipv4_address: "${ARMAZEM_NET:-10.213.63}.152"}}
    volumes: ["${CONFIG_PREFIX:-config-}rabbitmq-2:/etc/armazem:ro", "${DATA_PREFIX:-}rabbitmq-2:/var/lib/rabbitmq"]
  rabbitmq-3:
    <<: *rabbitmq
    hostname: rabbitmq-3
    environment: {<<: *rabbitmq-environment, RABBITMQ_NODENAME: rabbit@rabbitmq-3, FOUNDER: rabbitmq-1}
    networks: {data: {ipv4_address: "${ARMAZEM_NET:-10.213.63}.153"}}
    volumes: ["${CONFIG_PREFIX:-config-}rabbitmq-3:/etc/armazem:ro", "${DATA_PREFIX:-}rabbitmq-3:/var/lib/rabbitmq"]

  etcd-1:
    <<: *etcd
    build: {context: deploy/postgres, args: {BASE: *base-image}}
    command: [etcd, --name=etcd-1, "--advertise-client-urls=http://${ARMAZEM_NET:-10.213.63}.181:2379", "--initial-advertise-peer-urls=http://${ARMAZEM_NET:-10.213.63}.181:2380"]
    networks: {data: {ipv4_address: "${ARMAZEM_NET:-10.213.63}.181"}}
    volumes: ["${CONFIG_PREFIX:-config-}etcd:/etc/armazem:ro", "${DATA_PREFIX:-}etcd-1:/data"]
  etcd-2:
    <<: *etcd
    command: [etcd, --name=etcd-2, "--advertise-client-urls=http://${ARMAZEM_NET:-10.213.63}.182:2379", "--initial-advertise-peer-urls=http://${ARMAZEM_NET:-10.213.63}.182:2380"]
    networks: {data: {ipv4_address: "${ARMAZEM_NET:-10.213.63}.182"}}
    volumes: ["${CONFIG_PREFIX:-config-}etcd:/etc/armazem:ro", "${DATA_PREFIX:-}etcd-2:/data"]
  etcd-3:
    <<: *etcd
    command: [etcd, --name=etcd-3, "--advertise-client-urls=http://${ARMAZEM_NET:-10.213.63}.183:2379", "--initial-advertise-peer-urls=http://${ARMAZEM_NET:-10.213.63}.183:2380"]
    networks: {data: {ipv4_address: "${ARMAZEM_NET:-10.213.63}.183"}}
    volumes: ["${CONFIG_PREFIX:-config-}etcd:/etc/armazem:ro", "${DATA_PREFIX:-}etcd-3:/data"]

  etcd-password:
    <<: [*one-shot, *patroni-image]
    command: [sh, /etc/armazem/prepare.sh, etcd]
    environment: {ETCDCTL_ENDPOINTS: "${ARMAZEM_NET:-10.213.63}.181:2379,${ARMAZEM_NET:-10.213.63}.182:2379,${ARMAZEM_NET:-10.213.63}.183:2379"}
    networks: {data: {}}
    volumes: ["${CONFIG_PREFIX:-config-}etcd-password:/etc/armazem:ro"]
    depends_on: [etcd-1, etcd-2, etcd-3]

  postgres-1:
    <<: *patroni
    command: [sh, /etc/armazem/start-node.sh, postgres-1, "${ARMAZEM_NET:-10.213.63}.181:2379"]
    networks: {data: {ipv4_address: "${ARMAZEM_NET:-10.213.63}.161"}}
    volumes: ["${CONFIG_PREFIX:-config-}postgres-1:/etc/armazem:ro", "${DATA_PREFIX:-}postgres-1:/data", "${DATA_PREFIX:-}postgres-locks:/locks"]
  postgres-2:
    <<: *patroni
    command: [sh, /etc/armazem/start-node.sh, postgres-2, "${ARMAZEM_NET:-10.213.63}.182:2379"]
    networks: {data: {ipv4_address: "${ARMAZEM_NET:-10.213.63}.162"}}
    volumes: ["${CONFIG_PREFIX:-config-}postgres-2:/etc/armazem:ro", "${DATA_PREFIX:-}postgres-2:/data", "${DATA_PREFIX:-}postgres-locks:/locks"]
  postgres-3:
    <<: *patroni
    command: [sh, /etc/armazem/start-node.sh, postgres-3, "${ARMAZEM_NET:-10.213.63}.183:2379"]
    networks: {data: {ipv4_address: "${ARMAZEM_NET:-10.213.63}.163"}}
    volumes: ["${CONFIG_PREFIX:-config-}postgres-3:/etc/armazem:ro", "${DATA_PREFIX:-}postgres-3:/data", "${DATA_PREFIX:-}postgres-locks:/locks"]

  patroni-roles:
    <<: [*one-shot, *patroni-image]
    command: [sh, /etc/armazem/prepare.sh, roles]
    environment: {PGHOST: "${ARMAZEM_NET:-10.213.63}.161,${ARMAZEM_NET:-10.213.63}.162,${ARMAZEM_NET:-10.213.63}.163"}
    networks: {data: {}}
    volumes: ["${CONFIG_PREFIX:-config-}postgres:/etc/armazem:ro"]
    depends_on: [postgres-1, postgres-2, postgres-3]

# Names and fixed addresses never collide with those that are given out: ip_range.
networks:
  edge: {}
  app:
    internal: true
    ipam: {config: [{subnet: "${ARMAZEM_NET:-10.213.63}.0/25", ip_range: "${ARMAZEM_NET:-10.213.63}.64/26"}]}
  data:
    internal: true
    ipam: {config: [{subnet: "${ARMAZEM_NET:-10.213.63}.128/25", ip_range: "${ARMAZEM_NET:-10.213.63}.192/26"}]}

# `setup` has the passwords. A service sees only its own configuration and data.
volumes:
  setup:
  config-nginx:
  config-api:
  config-worker:
  config-migrate:
  config-haproxy:
  config-redis-1:
  config-redis-2:
  config-redis-3:
  config-redis-4:
  config-redis-5:
  config-redis-6:
  config-redis-cluster:
  config-rabbitmq-1:
  config-rabbitmq-2:
  config-rabbitmq-3:
  config-etcd:
  config-etcd-password:
  config-postgres-1:
  config-postgres-2:
  config-postgres-3:
  config-postgres:
  nginx:
  redis-1:
  redis-2:
  redis-3:
  redis-4:
  redis-5:
  redis-6:
  rabbitmq-1:
  rabbitmq-2:
  rabbitmq-3:
  etcd-1:
  etcd-2:
  etcd-3:
  postgres-1:
  postgres-2:
  postgres-3:
  postgres-locks:
