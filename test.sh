#!/usr/bin/env bash
# Installs what the tests need, builds, runs them, and ends with the time of each stage and one line of counts.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
. scripts/options.sh

usage() {
  cat <<'EOT'
Usage: ./test.sh [STAGE] [OPTIONS]

  (no STAGE)    shows that the product works: unit tests, both protocols, the command line, kill -9, data of released
                versions, and a short run of a real cluster
  check         linters and type checkers on what has changed since the last commit that passed them. It builds
                nothing, so run it after each commit. --since COMMIT, --fix
  ci            what CI runs, until the first failure: a fixed list of steps, with check, the run without STAGE and
                everything that we ship. ARMAZEM_CI_MINUTES is accepted, and has no effect
  all           every stage except fuzz, ageing and soak, without the cases that only repeat others. Run it before a
                release or after a large change. It runs steps side by side on a copy of the sources in build/sources, and
                keeps their output in build/steps. --continue leaves out the steps that have passed on the same sources
  step NAME     one step of ci or all; without NAME, it lists them. --built takes build/release as it is

In these three, a step fails if all tests of one of its commands skip. --absent NAME allows that for one step, and may
be repeated.

Single stages:

  linters       the checks of 'check' on all files
  hygiene       another name for linters
  unit          unit, property and contract tests; the contract tests also use real servers
  http          the HTTP contract against a single server
  resp          the Redis protocol against a single server, and beside Debian's Redis and Redis 7.2
  web           OpenAPI document and web pages, in a headless browser
  cli           client commands
  clients       client libraries
  scripts       the start scripts, the files that the image is built from, and the tools of these tests
  compatibility data of released versions opens whole
  crash         kill -9 and power loss, and the differential test with --commit-pipeline always

  archive       the second copy of one server, in a directory and on MinIO: lost disks, outages, kills and restores
  asan          unit tests and parts of http, built by Clang with AddressSanitizer and UndefinedBehaviorSanitizer
  tsan          the same with ThreadSanitizer, and parts of resp, crash and archive with --commit-pipeline always
  simulation    our code with simulated servers, time and crashes, and planted bugs that it must find.
                --seeds N (default 100000)
  cluster       the servers of a cluster, the HTTP contract through NGINX, and the Redis protocol through HAProxy
  applications  clients, libraries and job queues for Redis, unchanged, on a single server and on a cluster.
                ARMAZEM_JOBS=100000 gives the tests that kill servers under job queues that many jobs
  backlogs      long scripts, large requests and large values of job libraries, also with 1 GiB of memory and on PostgreSQL
  weekend       six job libraries add, inspect, retry, promote and remove 100,000 jobs, or ARMAZEM_JOBS
  weekend_1gib  the same on a server with 1 GiB of memory
  failover      a cluster under load loses a tier or a node, or is restarted
  workers       the workers of five job libraries, idle and busy, through each kind of failover
  machines      three machines in namespaces: the guide's commands, and the loss of each machine under load
  current       contract tests, HTTP contract and the loss of each tier on RabbitMQ 4, Valkey and PostgreSQL 18
  released      the programs of earlier releases beside today's
  deploy        Kubernetes manifests, alert rules and dashboards
  docker        the system in containers
  distributions ./start.sh in a newly installed Debian 12 and 13
  packages      the Debian package and the tarball in a newly installed Debian 12 and 13
  faults        one random fault after another on a whole cluster; armazem-check judges what clients saw.
                --minutes N (default 3), --seed S, --report FILE, --only WORD…, --once, --list
  operator      the manual's commands on a cluster under load: repeated, interrupted, with an option fewer, on a copy.
                --minutes N (default 20), --seed S, --site native|docker|machines, --only WORD…, --once
  one_server    job queues and large clients on one server with little memory, under random faults that overlap.
                --minutes N (default 3), --memory MIB (default 256), --seed S, --seeds S…, --program FILE
  extras        http over TLS, the examples, the JMeter plan, tests that install packages, and the benchmarks compile

  fuzz          each libFuzzer target. --minutes N (default 1)
  ageing        a cluster under a steady load, with short retention times; fails if disk use, memory, sessions or open
                files of a process do not level off. --minutes N (default 15)
  soak          200 rounds of kill -9 with 32 writers

ARMAZEM_SKIP_INSTALL=1 installs no packages.
EOT
}

stage=${1:-quick}
[ $# -eq 0 ] || shift
[ "${1:-}" != --help ] || [ "$stage" = faults ] || { usage; exit 0; }
stages=(check all ci step linters hygiene unit http resp web cli clients scripts compatibility crash archive asan tsan simulation
  cluster applications backlogs weekend weekend_1gib failover workers machines current released deploy docker
  distributions packages faults operator one_server extras fuzz ageing soak)
case $stage in
  -h|--help) usage; exit 0 ;;
  quick) ;;
  *) [[ " ${stages[*]} " == *" $stage "* ]] || unknown_option ./test.sh "$stage" "${stages[@]}" ;;
esac
case $stage in
  all|ci|step|check|simulation|fuzz|faults|operator|one_server|ageing) ;;
  *) [ $# -eq 0 ] || unknown_option "./test.sh $stage" "$1" ;;
esac
trap 'exit 130' INT  # otherwise Ctrl-C would end one stage and start the next

. tests/support/stages.sh
. tests/support/ci/steps.sh
. tests/support/ci/plans.sh
. scripts/packages.sh
. scripts/source_copy.sh

# whole_number OPTION VALUE
whole_number() { [[ $2 =~ ^[0-9]+$ ]] || { echo "test.sh: $1 needs a whole number" >&2; exit 2; }; }

# One cluster with real servers serves several stages. It starts in the background. A stage that needs it calls wait_for_cluster.
start_cluster() {
  [ -z "${cluster_directory:-}" ] || return 0
  cluster_directory=$(mktemp -d)
  trap stop_cluster EXIT
  bounded /usr/bin/python3 tests/support/whole_cluster.py start "$cluster_directory" >"$cluster_directory/variables" &
  cluster_starter=$!
}
wait_for_cluster() {
  start_cluster
  [ -n "$cluster_starter" ] || return 0
  local since=$SECONDS
  say "a cluster for the tests"
  wait "$cluster_starter" || { failed=$((failed + 1)); failures+=("starting a cluster"); finish; }
  cluster_starter=""
  . "$cluster_directory/variables"
  echo "${ARMAZEM_CLUSTER_URL:-}"
  took "$since" "waiting for a cluster"
}
stop_cluster() {
  [ -n "${cluster_directory:-}" ] || return 0
  [ -z "$cluster_starter" ] || wait "$cluster_starter"
  /usr/bin/python3 tests/support/whole_cluster.py stop "$cluster_directory"
  rm -rf "$cluster_directory"
  cluster_directory=""
  unset ARMAZEM_CLUSTER ARMAZEM_CLUSTER_{URL,REDIS_URL} ARMAZEM_TEST_{POSTGRES,REDIS,AMQP,AMQP_APP}
}

with_tests=(-DARMAZEM_TESTS=ON -DARMAZEM_BENCH=OFF)
build_release() {
  [ -z "${release_is_built:-}" ] || return 0
  packages build test cluster
  build release "${with_tests[@]}" -DARMAZEM_WERROR=ON
  release_is_built=1
}
# Tests on real servers wait more than they compute. Under a sanitizer they compute, and ten at once miss their deadlines.
ctests() {
  local status=0 jobs=10
  [ "$1" = release ] || jobs=$(($(nproc) + 1))
  run "ctest ${*:2} ($1)" ctest ctest --test-dir "build/$1" --output-on-failure -j "$jobs" "${@:2}" || status=$?
  # CTest does not say why a test was skipped, but its log does.
  awk '/: Skipped$/ { getline reason } /^\[  SKIPPED \] [^ ]+ \(/ { print "skipped: " $4 ": " reason }' \
    "build/$1/Testing/Temporary/LastTest.log"
  return "$status"
}
without_repeats=  # not empty: the stages leave out the cases that only repeat others
pytests() {  # pytests NAME PRESET PATH…
  run "$1" pytest env ARMAZEM_BIN="$PWD/build/$2/bin/armazem" PYTHONDONTWRITEBYTECODE=1 \
    /usr/bin/python3 -m pytest -q -c tests/pytest.ini ${without_repeats:+-m "not repeats"} "${@:3}"
}
# For files whose tests start their own servers: they wait more than they compute.
side_by_side=(-n 6 --dist loadfile)
through_nginx() {  # through_nginx NAME PATH…
  ARMAZEM_URL="$ARMAZEM_CLUSTER_URL" ARMAZEM_REDIS_URL="$ARMAZEM_CLUSTER_REDIS_URL" ARMAZEM_URL_VIA_PROXY=1 \
    pytests "$1" release "${@:2}" "${side_by_side[@]}"
}

# Random histories and power cuts are fewer here than in 'simulation'. The argument is a further label to leave out.
tests_without_servers() { ARMAZEM_PROPERTY_SEQUENCES=20000 ARMAZEM_SEEDS=30 ctests release -LE "contract|cluster${1:+|$1}"; }
contract_tests() { wait_for_cluster; ctests release -L 'contract|cluster'; }
stage_unit() { build_release; start_cluster; tests_without_servers; contract_tests; }
stage_http() { build_release; pytests "HTTP contract" release tests/api/http "${side_by_side[@]}"; }
beside_redis_7_2() {
  ARMAZEM_REDIS_PEER=7.2 pytests "beside Redis 7.2" release \
    tests/api/resp/test_{differential*,*_differential,rare_commands,script_codecs}.py "${side_by_side[@]}"
}
stage_resp() { build_release; pytests "Redis protocol" release tests/{api/resp,api/drop_in} "${side_by_side[@]}"; beside_redis_7_2; }
stage_web() { build_release; pytests "documents and pages" release tests/api/web "${side_by_side[@]}"; }
stage_cli() { build_release; pytests "client commands" release tests/api/cli "${side_by_side[@]}"; }
stage_clients() { build_release; pytests "client libraries" release tests/api/clients "${side_by_side[@]}"; }
stage_scripts() { packages lint; build_release; pytests "scripts" release tests/{shipped/build,shipped/start,support/ci,lint} "${side_by_side[@]}"; }
released_data() {  # released_data PYTEST_OPTION…
  wait_for_cluster
  pytests "data and names of released versions" release tests/store/compatibility -n 6 "$@"
}
stage_compatibility() { build_release; released_data; }
stage_released() { build_release; wait_for_cluster; pytests "tests of earlier releases" release tests/cluster/released; }
with_the_pipeline_forced() {
  ARMAZEM_TEST_COMMIT_PIPELINE=always ARMAZEM_CRASH_ROUNDS=5 pytests "with --commit-pipeline always" release \
    tests/store/crash tests/api/resp/test_differential.py "${side_by_side[@]}" -m "not slow"
}
stage_crash() { build_release; ctests release -L crash; pytests "kill -9" release tests/store/crash; with_the_pipeline_forced; }
stage_archive() { build_release; pytests "the archive" release tests/store/archive -n 4; }

lint() { packages lint; run "$1" step /usr/bin/python3 -B tests/lint/lint.py ${fail_fast:+--fail-fast} "${@:2}"; }  # lint NAME OPTION…
own_rules() {
  run "names in unity builds" step /usr/bin/python3 tests/lint/unique_names.py
  run "strings that keep their memory" step /usr/bin/python3 tests/lint/kept_buffers.py
}
stage_check() { lint "linters and type checkers on the change" --changed "$@"; own_rules; }
stage_linters() { lint "linters and type checkers on all files"; own_rules; }
stage_hygiene() { stage_linters; }

both_protocols_in_short() {
  through_nginx "$1" tests/api/http/test_{store_basics,conditional_writes,read_levels,async_writes}.py tests/api/resp/test_{both_protocols,exec}.py
}
quick_folders=(tests/{api/drop_in,api/resp,api/http,api/cli,store/crash,api/defaults})  # The long files come first, so that none is left alone at the end.
# stage_quick [CMAKE OPTION…]: it leaves ARMAZEM_WERROR as it is, so the program that ./start.sh built is not built again.
stage_quick() {
  cat <<'EOT'

This installs missing packages, and builds the program and its unit tests. It then tests HTTP, the Redis protocol, the
command line, kill -9, the data of released versions, and a real cluster on free ports.
On two cores it takes 6 to 15 minutes, or about 4 once it is built. ./test.sh --help lists the other tests.
EOT
  if [ -z "${release_is_built:-}" ]; then
    packages build quick-test
    configure release "${with_tests[@]}" "$@"
    compile release armazem unit_tests
  fi
  ctests release -L unit
  ARMAZEM_CRASH_ROUNDS=5 pytests "both protocols, the command line, kill -9" release "${quick_folders[@]}" \
    "${side_by_side[@]}" -m "not slow and not installs"
  released_data -m "not slow"
  both_protocols_in_short "the cluster in short: both protocols"
}

# The code that parses or shares memory between threads. The rest of tests/api/http gains nothing from a sanitizer.
sanitized_http=(tests/api/http/test_{smuggling,chunked,bad_bodies,connection,slow_clients,shutdown,batch,list_stream,watch,ranges,gzip,tls,backup}.py)
export TSAN_OPTIONS="halt_on_error=1 suppressions=$PWD/tests/tsan.supp" ASAN_OPTIONS="detect_leaks=1" UBSAN_OPTIONS="print_stacktrace=1"
sanitized() {  # sanitized PRESET CTEST_OPTION…
  packages build test sanitizers; build "$1"
  # A history or a simulated month takes 50 times as long here.
  ARMAZEM_SLOW=1 ARMAZEM_PROPERTY_SEQUENCES=2000 ARMAZEM_ARCHIVE_SEEDS=1 ctests "$@"
  ARMAZEM_SLOW=1 pytests "HTTP contract ($1)" "$1" "${sanitized_http[@]}" "${side_by_side[@]}"
}
stage_asan() {
  build_release; wait_for_cluster
  # The excluded test only counts what 20,000 random histories contain, which is the same in every build.
  sanitized asan -LE 'crash|cluster' -E TheHistoriesReachEveryRule
  # The simulation's arena replaces the allocator that AddressSanitizer would watch.
  run "simulation of 2000 seeds (asan)" step env ASAN_OPTIONS=alloc_dealloc_mismatch=0:detect_leaks=0 build/asan/bin/simulation --seeds 2000 --no-progress
}
# The distribution's RocksDB is not instrumented, and property tests have one thread.
stage_tsan() { sanitized tsan -L unit; threads_of_one_server; }
threads_of_one_server() {
  ARMAZEM_SEEDS=10 ctests tsan -L crash
  ARMAZEM_SLOW=1 ARMAZEM_TEST_COMMIT_PIPELINE=always pytests "the Redis port and the archive (tsan)" tsan -n 3 -m "not slow" \
    tests/api/resp/test_{commit_pipeline,plain_gets,blocking,push_serves_waiter,pubsub,exec,key_filter,tracking}.py \
    tests/store/archive/test_restore.py
}

stage_simulation() {
  local seeds=100000
  case ${1:-} in
    "") ;;
    --seeds) seeds=${2:-}; whole_number "$1" "$seeds" ;;
    *) unknown_option "./test.sh simulation" "$1" --seeds ;;
  esac
  step_histories
  simulate "$seeds"
}
simulate() {  # simulate SEEDS
  build_release
  run "simulation of $1 seeds" step build/release/bin/simulation --seeds "$1" --jobs 2
  build planted
  run "planted bugs" step build/planted/bin/simulation --planted-bugs tests/random/simulation/planted_bugs.txt --jobs 2
}

stage_cluster() {
  build_release; wait_for_cluster
  pytests "the cluster's servers" release tests/cluster/servers -n 3 --dist loadfile
  through_nginx "HTTP contract through NGINX" tests/api/http
  through_nginx "Redis protocol through HAProxy" tests/api/resp
}
backlog_tests() {  # backlog_tests NAME PYTEST_OPTION…
  packages php-cli php-redis php-laravel-framework ruby-sidekiq
  build_release
  pytests "$1" release tests/applications/backlogs -n 2 "${@:2}"
}
stage_backlogs() {
  backlog_tests "large calls of job libraries" -k "large_calls and (armazem or 1gib or postgres and not slow)"
}
stage_weekend() { backlog_tests "the long weekend" -k "long_weekend and armazem and not tenth"; }
stage_weekend_1gib() { backlog_tests "the long weekend with 1 GiB" -k "long_weekend and 1gib and not tenth"; }
software_for_redis=(load php-cli php-redis php-symfony-cache php-laravel-framework ruby-sidekiq ruby-webrick
  prometheus-redis-exporter rspamd nginx-light libnginx-mod-nchan)
stage_applications() {
  local software=(tests/applications --ignore=tests/applications/{backlogs,test_workers_live.py,test_one_address.py})
  # Without Java, Maven, PHP, Ruby or Go their tests are skipped, with the reason.
  need_packages "${software_for_redis[@]}" || true
  build_release
  pytests "software for Redis" release "${software[@]}" -n 2 --dist loadfile
  [ -z "$without_repeats" ] || return 0
  wait_for_cluster
  ARMAZEM_URL="$ARMAZEM_CLUSTER_URL" ARMAZEM_REDIS_URL="$ARMAZEM_CLUSTER_REDIS_URL" \
    pytests "software for Redis on a cluster" release "${software[@]}" -k "not with-key and not two-apis and not kill_9"
}
stage_failover() { build_release; wait_for_cluster; pytests "the cluster loses tiers and nodes" release tests/cluster/e2e; }
stage_workers() {
  packages ruby-sidekiq; build_release; stop_cluster
  pytests "workers through failovers" release tests/applications/test_workers_live.py
}
stage_machines() {
  need_packages machines; build_release; stop_cluster
  pytests "several machines" release tests/cluster/machines tests/applications/test_one_address.py
}
stage_current() {
  local servers status=0
  build_release; stop_cluster
  say "current servers from conda-forge"
  servers=$(bounded /usr/bin/python3 tests/support/current_servers.py) || status=$?
  [ "$status" -eq 0 ] || { count "installing the current servers" /dev/null optional_step "$status"; return; }
  local -x CLUSTER_SERVER_PATH PATH=$PATH  # later stages get Debian's servers again
  eval "$servers"
  wait_for_cluster
  if pytests "versions of the current servers" release tests/cluster/current; then
    contract_tests
    if [ -n "$without_repeats" ]; then
      both_protocols_in_short "both protocols on the current servers, in short"
      pytests "the current servers lose RabbitMQ" release "tests/cluster/e2e/test_tiers_away.py::test_one_tier_away[rabbitmq-stopped]"
    else
      through_nginx "HTTP contract on the current servers" tests/api/http
      through_nginx "Redis protocol on the current servers" tests/api/resp
      pytests "the current servers lose each tier" release tests/cluster/e2e/test_tiers_away.py
    fi
    stop_cluster
    pytests "lost and full disks of the current brokers, and doctor" release tests/cluster/servers/test_{{lost,full}_broker_disk,doctor_*}.py \
      -n 3 --dist loadfile
  fi
  stop_cluster
}
stage_deploy() { need_packages deploy; build_release; wait_for_cluster; pytests "deployment" release tests/shipped/deploy "${side_by_side[@]}"; }
docker_tests() {  # docker_tests NAME PATH…
  # Without Docker the tests are skipped, with the reason.
  need_packages docker || true
  pytests "$1" release "${@:2}"
}
stage_docker() { build_release; stop_cluster; docker_tests "the system in containers" tests/shipped/docker; }
fresh_system_tests() {  # fresh_system_tests NAME PYTEST_ARGUMENT…
  # Without debootstrap or lintian their tests are skipped, with the reason.
  need_packages package-test || true
  pytests "$1" release "${@:2}"
}
stage_distributions() {
  build_release; stop_cluster
  fresh_system_tests "fresh systems" tests/shipped/packages/test_artifacts.py::test_{start_installs_builds_and_serves,the_runtime_packages_are_enough}
}
stage_packages() { build_release; stop_cluster; fresh_system_tests "Debian packages" tests/shipped/packages -k "not test_start"; }
stage_faults() {
  [ -x /usr/bin/python3 ] || need_packages python3
  case " $* " in *" --list "*|*" --help "*|*" -h "*) /usr/bin/python3 tests/random/faults/campaign.py "$@"; exit ;; esac
  /usr/bin/python3 tests/random/faults/campaign.py "$@" --list >/dev/null || exit 2
  need_packages faults; build_release; stop_cluster
  pytests "checker and fault campaign" release tests/random/checker tests/random/faults
  [ $# -gt 0 ] || set -- --minutes 3 --rate 300 ${ARMAZEM_TEST_SEED:+--seed "$ARMAZEM_TEST_SEED"}
  run "faults on a whole cluster" step env ARMAZEM_BIN="$PWD/build/release/bin/armazem" PYTHONDONTWRITEBYTECODE=1 \
    /usr/bin/python3 tests/random/faults/campaign.py "$@"
}
stage_operator() {
  need_packages faults; build_release; stop_cluster
  [ $# -gt 0 ] || set -- ${ARMAZEM_TEST_SEED:+--seed "$ARMAZEM_TEST_SEED"}
  run "an operator on a whole cluster" step env ARMAZEM_BIN="$PWD/build/release/bin/armazem" \
    /usr/bin/python3 -B tests/random/faults/operator_campaign.py "$@"
}
stage_one_server() {
  packages faults ruby-sidekiq e2fsprogs; build_release; stop_cluster
  run "faults on one server${*:+ ($*)}" optional_step /usr/bin/python3 -B tests/random/faults/one_server.py \
    --program build/release/bin/armazem "$@"
}
stage_extras() {
  # Without Java or Maven the JMeter tests are skipped, with the reason.
  need_packages load || true
  build_release
  ARMAZEM_TEST_TLS=1 pytests "HTTP over TLS" release tests/api/http/test_{store_basics,batch,list,list_stream,ranges,gzip,conditional_writes,shutdown}.py "${side_by_side[@]}"
  pytests "examples, the JMeter plan and the benchmark" release tests/api/examples tests/shipped/load
  pytests "packages of clients, and tools that read the OpenAPI document" release tests/{api/web,api/clients,api/http} -m installs "${side_by_side[@]}"
  build release -DARMAZEM_BENCH=ON
}

stage_fuzz() {
  local minutes=1
  case ${1:-} in
    "") ;;
    --minutes) minutes=${2:-}; whole_number "$1" "$minutes" ;;
    *) unknown_option "./test.sh fuzz" "$1" --minutes ;;
  esac
  packages build sanitizers
  run "fuzzing, $minutes min each" step env ARMAZEM_FUZZ_SECONDS=$((minutes * 60)) tests/random/fuzz/run.sh
}
stage_ageing() {
  local minutes=15
  case ${1:-} in
    "") ;;
    --minutes) minutes=${2:-}; whole_number "$1" "$minutes" ;;
    *) unknown_option "./test.sh ageing" "$1" --minutes ;;
  esac
  build_release
  run "ageing, $minutes min" step env ARMAZEM_BIN="$PWD/build/release/bin/armazem" PYTHONDONTWRITEBYTECODE=1 \
    PYTHONPATH=tests:tests/cluster:tests/random:scripts /usr/bin/python3 -m ageing.run --minutes "$minutes"
}
stage_soak() { build_release; run "kill -9, 200 rounds" step /usr/bin/python3 tests/store/crash/test_kill9.py --rounds 200 --writers 32; }

# step_options OTHER_OPTION STEPS WORD…: reads --absent with one of STEPS. Sets `has_option` if the other one is there.
step_options() {
  local other=$1 steps
  read -ra steps <<<"$2"
  shift 2
  has_option=
  while [ $# -gt 0 ]; do
    case $1 in
      --absent)
        is_among "${2:-}" "${steps[@]}" || unknown_option "./test.sh $stage --absent" "${2:-}" "${steps[@]}"
        absent+=("$2"); shift ;;
      "$other") has_option=1 ;;
      *) unknown_option "./test.sh $stage" "$1" --absent ${other:+"$other"} ;;
    esac
    shift
  done
}

# The commit decides the seeds, so a second attempt meets the failure of the first. It also sets `commit`.
choose_the_seed() {
  commit=$(git rev-parse HEAD) || exit 1
  export ARMAZEM_TEST_SEED=${ARMAZEM_TEST_SEED:-$((16#${commit:0:7}))}
  summary="seed: ARMAZEM_TEST_SEED=$ARMAZEM_TEST_SEED"
}
stage_all() { step_options --continue "${steps_of_all[*]}" "$@"; choose_the_seed; plan_of_all "$has_option"; }
stage_ci() { step_options "" "${steps_of_ci[*]}" "$@"; choose_the_seed; plan_of_ci; }

stage_step() {
  local steps=("${steps_of_ci[@]}" "${steps_of_all[@]}")
  [ $# -gt 0 ] || { printf '%s\n' "ci: ${steps_of_ci[*]}" "all: ${steps_of_all[*]}"; rm -f "$reports"; exit 0; }
  is_among "$1" "${steps[@]}" || unknown_option "./test.sh step" "$1" "${steps[@]}"
  step_options --built "$1" "${@:2}"
  release_is_built=$has_option
  run_step "$1"
}

# Bash reads one line at a time, and this file may be edited during a run.
"stage_$stage" "$@"; finish
