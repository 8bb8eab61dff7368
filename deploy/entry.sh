#!/bin/sh
# The image's entry point. Arguments go to the program. Without any, it starts one server with both protocols.
set -eu
[ $# -eq 0 ] || exec armazem "$@"

# A container that has its own place for the data gets exactly its own settings.
if [ -n "${ARMAZEM_CONFIG:-}${ARMAZEM_STORE:-}${ARMAZEM_DATA:-}${ARMAZEM_KEYS:-}" ] || [ -e data/CURRENT ]; then
  exec armazem serve
fi
if [ -n "${ARMAZEM_LISTEN:-}" ] && { [ -w . ] || [ -w data ]; }; then exec armazem serve; fi

# Kubernetes sets this variable to a URL if a service is called armazem-redis.
case ${ARMAZEM_REDIS_PORT:-} in ""|tcp://*) export ARMAZEM_REDIS_PORT=6379 ;; esac
exec armazem-single
