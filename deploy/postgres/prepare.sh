#!/bin/sh
# The steps before and after the start of Patroni in containers. They can run again.
#   prepare.sh etcd    makes etcd require a password, because settings in etcd can make Patroni run commands,
#                      and compacts it
#   prepare.sh roles   waits for a synchronous standby, then creates missing roles and the missing database
#   prepare.sh dump    writes a backup to standard output
set -eu

# wait_for WHAT COMMAND…
wait_for() {
  what=$1; shift
  for _ in $(seq 120); do "$@" && return; sleep 1; done
  echo "Gave up waiting for $what." >&2
  exit 1
}

log_in() {
  PGPASSWORD=$(cat /etc/armazem/password)
  PGUSER=$(cat /etc/armazem/user)
  export PGPASSWORD PGUSER PGDATABASE=postgres PGTARGETSESSIONATTRS=read-write PGCONNECT_TIMEOUT=5
}

has_standby() { [ "$(psql -XAtc "SELECT count(*) > 0 FROM pg_stat_replication WHERE sync_state = 'sync'")" = t ]; }

# An earlier version may have filled etcd's quota, and Patroni cannot start then. A node that fails here must not keep
# the other two from working; its guard tries again.
keep_etcd_small() {
  for address in $(echo "$ETCDCTL_ENDPOINTS" | tr , ' '); do
    PYTHONPATH=/etc/armazem python3 -B -c 'import sys; from guard import calls, etcd_upkeep
etcd_upkeep.keep_up(calls.Etcd(sys.argv[1], sys.stdin.read(), sys.argv[2]))' "$address" "$(cat /etc/armazem/user)" </etc/armazem/password ||
      echo "etcd at $address was not compacted." >&2
  done
}

case $1 in
  etcd)
    ETCDCTL_USER="$(cat /etc/armazem/user):$(cat /etc/armazem/password)"
    export ETCDCTL_USER
    wait_for etcd etcdctl user list
    etcdctl user get root >/dev/null 2>&1 || { cat /etc/armazem/password; echo; } | etcdctl user add root --interactive=false
    etcdctl auth enable
    keep_etcd_small ;;
  dump)
    log_in
    exec pg_dump --format=custom armazem ;;
  roles)
    log_in
    wait_for "a synchronous standby" has_standby
    wait_for "the roles" timeout 30 psql -X -q -v ON_ERROR_STOP=1 -f /etc/armazem/roles.sql ;;
esac
