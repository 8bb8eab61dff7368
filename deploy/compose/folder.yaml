# ./start.sh --docker always adds this file to compose.yaml. It has done the work of `setup` itself, in its folder.
services:
  setup:
    image: "${ARMAZEM_IMAGE}"
    build: !reset null
    entrypoint: ["true"]
    user: "${ARMAZEM_USER}"
    cap_add: !reset []
    environment: !reset {}
    volumes: !reset []
  setup-brokers:
    image: "${ARMAZEM_IMAGE}"
    entrypoint: ["true"]
    user: "${ARMAZEM_USER}"
    cap_add: !reset []
    environment: !reset {}
    volumes: !reset []

  # Only the script can publish another address than loopback, because it first checks for API keys.
  nginx:
    ports: !override ["${FRONT_ADDRESS}:${ARMAZEM_PORT}:8000"]
  haproxy:
    ports: !override ["127.0.0.1:${RABBITMQ_CONSOLE_PORT}:15672"]

  # PostgreSQL needs a name for its user, who owns the folder and is not in the image.
  postgres-1: &node
    volumes: ["${CONFIG_PREFIX}postgres/passwd:/etc/passwd:ro"]
  postgres-2: *node
  postgres-3: *node
