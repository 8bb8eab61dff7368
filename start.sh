#!/usr/bin/env bash
# From a fresh clone to a running server: installs what is missing, builds what is not built, serves in the foreground.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
. scripts/options.sh

usage() {
  cat <<'EOT'
Usage: ./start.sh [--port N] [--redis-port N] [--listen ADDRESS] [--data DIR] [more 'armazem serve' options]
       ./start.sh --cluster [its own options: ./start.sh --cluster --help]
       ./start.sh --docker  [its own options: ./start.sh --docker --help]

Installs missing packages (Debian), builds Armazém if needed, and serves the REST API in the foreground until Ctrl-C.
The build needs GCC 16 and CMake 4.4. scripts/toolchain.sh installs them.

  --port N          port to listen on (default 8000)
  --redis-port N    also speak the Redis protocol, on this port (usually 6379)
  --listen ADDRESS  IP address to listen on (default 127.0.0.1)
  --data DIR        data directory (default ./data)
  --rebuild         build even if no source file has changed
  --cluster         start a whole cluster in the background instead: NGINX, API processes, Redis Cluster, RabbitMQ,
                    workers, PostgreSQL on three nodes. ./stop.sh stops it.
  --docker          start the same system in containers, with Docker Compose. ./stop.sh --docker stops it.
  --help            this text

All other options go to 'armazem serve'. docs/reference/configuration.md lists them.
EOT
}

binary=build/release/bin/armazem
# True if the program is newer than every source. It contains the documentation.
is_fresh() { [ -x "$binary" ] && [ -z "$(find CMakeLists.txt CMakePresets.json cmake src web docs bench/load -newer "$binary" -type f -print -quit)" ]; }

build() {
  . scripts/packages.sh
  . scripts/build.sh
  need_packages build
  build_program build/release
  touch "$binary"
}

# The manual calls ./armazem. The program may also be fresh because ./test.sh has built it.
need_program() {
  if [ -n "$rebuild" ] || ! is_fresh; then build; fi
  [ ! -w . ] || [ armazem -ef "$binary" ] || ln -sfn "$binary" armazem
}

# scripts/cluster does the work; this only installs and builds what it needs.
cluster_program() { PYTHONPATH=scripts PYTHONDONTWRITEBYTECODE=1 /usr/bin/python3 -m cluster start "$@"; }

start_cluster() {
  local rebuild="" only="" quick="" arguments=() previous="" argument
  for argument in "$@"; do
    case $argument in
      --cluster) continue ;;
      --rebuild) rebuild=1; continue ;;
      --status|--backup|--backup=*|-h|--help) quick=1 ;;
      --only=*) only=${argument#*=} ;;
    esac
    [ "$previous" = --only ] && only=$argument
    previous=$argument
    arguments+=("$argument")
  done
  . scripts/packages.sh
  [ -x /usr/bin/python3 ] || need_packages python3  # which judges the options
  if [ -z "$quick" ]; then
    cluster_program --check-options "${arguments[@]}" || exit
    need_packages cluster
    # Redis, RabbitMQ and the other tiers need no program of ours.
    case ",${only:-api}" in *,api*|*,worker*) need_program ;; esac
  fi
  cluster_program "${arguments[@]}"
  exit
}

# scripts/containers does the work.
start_docker() {
  . scripts/packages.sh
  command -v python3 >/dev/null || need_packages python3
  local arguments=() argument
  for argument in "$@"; do [ "$argument" = --docker ] || arguments+=("$argument"); done
  # For the bash of macOS, an empty array is an unset variable.
  PYTHONPATH=scripts PYTHONDONTWRITEBYTECODE=1 exec python3 -m containers start ${arguments[@]+"${arguments[@]}"}
}

if [ "$(uname -s 2>/dev/null || echo Linux)" != Linux ] && [[ " $* " != *" --docker "* && " $* " != *" --help "* && " $* " != *" -h "* ]]; then
  cat >&2 <<'EOT'
Armazém needs Linux. On this system, run it with Docker; the last command shows its password:

  docker build -f deploy/Dockerfile -t armazem .
  docker run -d --name armazem --log-driver local -p 127.0.0.1:8000:8000 -p 127.0.0.1:6379:6379 -v armazem-data:/var/lib/armazem armazem
  docker exec armazem cat /var/lib/armazem/api-key

For a whole cluster: ./start.sh --docker
EOT
  exit 1
fi

for argument in "$@"; do
  [ "$argument" = --cluster ] && start_cluster "$@"
  [ "$argument" = --docker ] && start_docker "$@"
done

# The options of 'armazem serve', from the table in docs/reference/configuration.md, which a test compares with the program.
serve_options() { awk -F ' *[|] *' -v flags="$1" '/^[|] `--/ && ($4 == "flag") == flags { gsub("`", "", $2); printf "%s ", $2 }' docs/reference/configuration.md; }
with_value=" --config $(serve_options 0)"
without_value=" --rebuild --cluster --docker --help $(serve_options 1)"

port=${ARMAZEM_PORT:-} redis_port=${ARMAZEM_REDIS_PORT:-} listen=${ARMAZEM_LISTEN:-} config=${ARMAZEM_CONFIG:-} rebuild=""
arguments=()
while [ $# -gt 0 ]; do
  option=${1%%=*}
  case $option in
    -h|--help) usage; exit 0 ;;
    --rebuild) rebuild=1; shift; continue ;;
    --requirepass|--appendonly|--appendfsync|--save|--bind|--dir|--unixsocket|--databases)
      [ ! -x "$binary" ] || exec "$binary" serve "$option"  # It names the equivalent.
      echo "start.sh: $option belongs to redis-server; docs/use/copy-from-redis.md has the equivalent." >&2
      exit 2 ;;
  esac
  if [[ $with_value == *" $option "* ]]; then
    if [ "$option" = "$1" ]; then
      [ $# -ge 2 ] || { echo "start.sh: $1 needs a value" >&2; exit 2; }
      arguments+=("$1"); shift; value=$1
    else value=${1#*=}; fi
    [ "$option" = --port ] && port=$value
    [ "$option" = --redis-port ] && redis_port=${value:-none}
    [ "$option" = --listen ] && listen=$value
    [ "$option" = --config ] && config=$value
  elif [[ $without_value != *" $option "* ]]; then unknown_option ./start.sh "$option" $with_value $without_value; fi
  arguments+=("$1"); shift
done
. scripts/address.sh
port=${port:-$(setting_in "$config" port 8000)}
listen=${listen:-$(setting_in "$config" listen 127.0.0.1)}
redis_port=${redis_port:-$(setting_in "$config" redis-port none)}
require_port "$listen" "$port" --port
[ "$redis_port" = none ] || require_port "$listen" "$redis_port" --redis-port

need_program

case $listen in
  0.0.0.0) host=127.0.0.1 ;;
  *:*) host="[$listen]" ;;
  *) host=$listen ;;
esac
url="http://$host:$port"
client_options=""
[ "$url" = http://127.0.0.1:8000 ] || client_options=" --url $url"
redis_example=""
if [ "$redis_port" = 0 ]; then
  redis_example=$'\n'"    redis-cli -p PORT get hello    # the log below has the port, after 'Redis protocol'"
elif [ "$redis_port" != none ]; then
  redis_example=$'\n'"    redis-cli -p $redis_port"
  [ "$host" = 127.0.0.1 ] || redis_example+=" -h $listen"
  redis_example+=" get hello"
  command -v redis-cli >/dev/null || redis_example+="    # from the package redis-tools"
fi
cat <<EOT

  Armazém
    API         $url/store
    Swagger UI  $url/swagger-ui/index.html
    Console     $url/

  Try it from another terminal, in this folder:
    curl -X PUT $url/store -H 'Content-Type: application/json' -d '{"key":"hello","value":"world"}'
    curl $url/store/hello
    ./armazem get hello$client_options$redis_example

  Ctrl-C stops it. The data stays.

EOT
unset ARMAZEM_SKIP_INSTALL  # for this script only; the server rejects unknown ARMAZEM_ variables
exec "$binary" serve "${arguments[@]}"
