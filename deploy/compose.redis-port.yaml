# Added to compose.yaml by ./start.sh --docker --redis-port N.
services:
  api:
    command: [serve, --config, /etc/armazem/armazem.toml, --redis-port, "6379"]
  haproxy:
    ports: ["${FRONT_ADDRESS:-127.0.0.1}:${REDIS_PROTOCOL_PORT}:6379"]
