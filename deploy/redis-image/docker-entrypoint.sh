#!/bin/sh
# The entry point of the image armazem-redis. It takes the same commands as the images of Redis and Valkey.
set -eu

case ${1:-} in ""|-*|*.conf) set -- redis-server "$@" ;; esac
case $1 in redis-server|valkey-server) ;; *) exec "$@" ;; esac

# The image of Redis Stack reads this file unasked, and it may have the password.
if [ $# -eq 1 ] && [ -e /redis-stack.conf ]; then set -- "$1" /redis-stack.conf; fi

as_redis="setpriv --reuid redis --regid redis --clear-groups"
if [ "$(id -u)" != 0 ] || [ -n "${SKIP_DROP_PRIVS:-}" ] || ! $as_redis true 2>/dev/null; then exec "$@"; fi

# A file may be mounted read-only. If the server needs it, it says so itself.
if [ -z "${SKIP_FIX_PERMS:-}" ]; then
  find . ! -user redis -exec chown --no-dereference redis {} + || true
  [ ! -d "${ARMAZEM_ARCHIVE:-}" ] || chown redis "$ARMAZEM_ARCHIVE" || true
fi
exec $as_redis "$@"
