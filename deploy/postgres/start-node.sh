#!/bin/sh
# start-node.sh NAME ETCD: runs Patroni and its guard (scripts/cluster/guard) in a container. ETCD is the HOST:PORT of
# the node of etcd that this guard looks after.
set -eu
cd /etc/armazem

# The kernel holds this lock until the container has ended. The guards of the other nodes look at it.
exec 9>>"/locks/$1"
flock --wait 60 9
# After a crash, another process may have the number that is in PostgreSQL's lock file.
rm -f /data/data/postmaster.pid

setsid python3 patroni_node.py patroni.yml &
patroni=$!
stopping=""
trap 'stopping=yes; kill "$patroni" 2>/dev/null || true' TERM INT

until python3 -B -m guard patroni.yml --patroni-pid "$patroni" --own-etcd "$2" --locks /locks; do
  kill -0 "$patroni" 2>/dev/null || break
  echo "The guard has ended. Starting it again."
  sleep 1
done &
guard=$!

# A signal also ends 'wait'.
while true; do
  wait "$patroni" && code=0 || code=$?
  kill -0 "$patroni" 2>/dev/null || break
done
# In a clean stop, Patroni gives up its lease itself. After a crash, the guard does.
[ -n "$stopping" ] || wait "$guard"
exit "$code"
