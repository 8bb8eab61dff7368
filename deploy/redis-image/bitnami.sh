#!/bin/sh
# It stands where Bitnami's images have their scripts, so that a service which calls them learns what to do.
cat >&2 <<'END'
armazem: this image has neither the scripts nor the variables of Bitnami. No file was changed.
Give the settings as a command instead, with your own folder, password and choice of appendonly:
  command: sh -c 'exec redis-server --dir /bitnami/redis/data --appendonly yes --requirepass "$$REDIS_PASSWORD"'
END
exit 2
