#!/bin/sh
# The image's entry point. Arguments go to the program. Without any, it starts one server with both protocols.
set -eu
# This image has neither the volume nor the user of Redis, so such a server would not find its data.
if [ "${1:-}" = redis-server ]; then
  echo "armazem: this image needs no command. To keep the arguments and the data of Redis, use the image armazem-redis." >&2
  exit 2
fi
[ $# -eq 0 ] || exec armazem "$@"

# A container that has its own place for the data gets exactly its own settings.
if [ -n "${ARMAZEM_CONFIG:-}${ARMAZEM_STORE:-}${ARMAZEM_DATA:-}${ARMAZEM_KEYS:-}" ] || [ -e data/CURRENT ]; then
  exec armazem serve
fi
if [ -n "${ARMAZEM_LISTEN:-}" ] && { [ -w . ] || [ -w data ]; }; then exec armazem serve; fi

# Kubernetes sets this variable to a URL if a service is called armazem-redis.
case ${ARMAZEM_REDIS_PORT:-} in ""|tcp://*) export ARMAZEM_REDIS_PORT=6379 ;; esac
exec armazem-single
