#!/bin/sh
# Starts one node of RabbitMQ, in a container or in the native cluster.
#
# A node that has lost its disk must not simply return: the others would count on votes and messages that it no longer
# has. So they forget it first. Then it joins as a new node, and every queue gets a member on it.
#
# The file `peers` beside the configuration names the other nodes. It is empty until the cluster has been founded.
set -eu

config=$(dirname "$RABBITMQ_CONFIG_FILE")
base=${RABBITMQ_MNESIA_BASE:-/var/lib/rabbitmq/mnesia}
node=$RABBITMQ_NODENAME
peers=$(cat "$config/peers")
peer=${peers%% *}
# One of these exists until the node is complete. Health checks look for them, and an interrupted return continues.
joining=$base/returning.joins
copying=$base/returning.copies
seconds=300
export RABBITMQ_CTL_ERL_ARGS="+S 1:1"

# Prints the members of each quorum queue, one queue a line.
members() {
  listed=$(rabbitmqctl -n "$peer" --silent --timeout 20 list_queues --vhost armazem type members) || return 1
  echo "$listed" | grep '^quorum' || true
}

is_forgotten() {
  # Only both others together can change the members.
  for other in $peers; do rabbitmqctl -n "$other" --silent --timeout 60 await_startup || return 1; done
  if ! said=$(rabbitmqctl -n "$peer" forget_cluster_node "$node" 2>&1); then
    case $said in *not_a_cluster_node* | *"not in the cluster"*) ;; *) echo "$said"; return 1 ;; esac
  fi
  queues=$(members) || return 1
  echo "$queues" | grep -qF "$node" || return 0
  rabbitmq-queues -n "$peer" shrink "$node"  # A queue was electing its leader.
  return 1
}

has_all_queues() {
  rabbitmq-queues -n "$peer" grow "$node" all
  queues=$(members) || return 1
  [ -z "$queues" ] || ! echo "$queues" | grep -qvF "$node" || return 1
  # From RabbitMQ 4 on, a new member votes only when it has all messages. 64 means that the command is unknown.
  rabbitmq-queues -n "$node" --silent check_if_new_quorum_queue_replicas_have_finished_initial_sync >/dev/null 2>&1 ||
    [ $? -eq 64 ]
}

# Runs beside the server, whose pid is $$.
complete_return() {
  if [ -e "$joining" ]; then
    if ! rabbitmqctl -n "$peer" --silent --timeout $seconds await_online_nodes 3; then
      echo "$node has not joined $peers within $seconds s. It stops, so that it founds no cluster of its own."
      kill $$
      return
    fi
    mv "$joining" "$copying"
  fi
  while kill -0 $$ 2>/dev/null; do
    if rabbitmqctl -n "$node" --silent --timeout $seconds await_startup && has_all_queues; then
      rm "$copying"
      echo "$node has a member of every queue again."
      return
    fi
    sleep 2
  done
}

if [ ! -e "$HOME/.erlang.cookie" ]; then
  install -m 400 "$config/erlang.cookie" "$HOME/.erlang.cookie"
fi

has_no_data() { [ -z "$(ls -A "$base/$node" 2>/dev/null)" ]; }

# Compose starts all nodes together. If others join RabbitMQ 3.10 while it boots, it may never enable quorum queues.
if [ -z "$peers" ] && [ -n "${FOUNDER:-}" ] && has_no_data; then
  until bash -c ": </dev/tcp/$FOUNDER/5672" 2>/dev/null; do sleep 1; done
fi

if [ -n "$peers" ] && { [ -e "$joining" ] || has_no_data; }; then
  echo "$node has no data. It joins $peers as a new node."
  mkdir -p "$base"
  touch "$joining"
  end=$(($(date +%s) + seconds))
  until is_forgotten; do
    if [ "$(date +%s)" -ge $end ]; then
      echo "$node cannot join: $peers must both run. Start them, and then this node."
      exit 1
    fi
    sleep 2
  done
  rm -rf "${base:?}/$node" "$copying"  # Of an interrupted attempt. No queue has a member there.
fi

if [ -n "$peers" ] && { [ -e "$joining" ] || [ -e "$copying" ]; }; then
  complete_return &
fi

# RabbitMQ boots only after fail_stop.erl is installed. Its start script splits these arguments at spaces.
install='{ok,M,B}=compile:file(os:getenv("FAIL_STOP"),[binary,report]),code:load_binary(M,"",B),M:install()'
export FAIL_STOP="$config/fail_stop.erl" RABBITMQ_NODE_ONLY=1
export RABBITMQ_SERVER_START_ARGS="-eval $install -s rabbit boot ${RABBITMQ_SERVER_START_ARGS:-}"
exec rabbitmq-server
