# Added to compose.yaml by ./start.sh --docker --redis-port N.
services:
  haproxy:
    ports: ["${FRONT_ADDRESS}:${REDIS_PROTOCOL_PORT}:6379"]
