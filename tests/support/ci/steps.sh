# shellcheck shell=bash disable=SC2034,SC2154
# The steps of test.sh. The step FOLDER/NAME is the function step_FOLDER_NAME, and commands.sh has what they call.

folders=(api store cluster applications random shipped lint support)
steps_of_ci=(check build product web faults image package)
steps_of_all=(
  api/http api/resp api/cli api/clients api/asan api/tsan
  store/contract store/crash store/archive store/compatibility
  cluster/protocols cluster/servers cluster/restores cluster/e2e cluster/machines cluster/current cluster/released
  applications/libraries applications/backlogs applications/workers
  random/simulation random/faults random/operator random/one_server
  shipped/scripts shipped/deploy shipped/load shipped/optimised
  shipped/images shipped/compose shipped/packages shipped/first_start
  lint/program lint/others support/tools
)
steps_by_hand=(random/fuzz cluster/ageing store/soak)
steps_with_options=(random/{simulation,faults,operator,one_server,fuzz} cluster/ageing)
minutes_max=30 # A step of ci or all fails after this time.

# number_option NAME DEFAULT [WORD…]: sets `number`.
number_option() {
  [ $# -eq 2 ] || [ "$3" = "$1" ] || unknown_option ./test.sh "$3" "$1"
  number=$2
  [ $# -eq 2 ] || number=${4:-}
  [[ $number =~ ^[0-9]+$ && $# -le 4 ]] || { echo "test.sh: $1 needs a whole number" >&2; exit 2; }
}

# ./test.sh, and ./test.sh check

one_server_in_short() {
  ctests -L unit
  # The long files come first, so that none is left alone at the end.
  ARMAZEM_CRASH_ROUNDS=5 pytests "both protocols, the command line, kill -9" 6 \
    tests/api/{drop_in,resp,http,cli,defaults} tests/store/crash
}
released_data() { pytests "the data of earlier releases" 6 tests/store/compatibility --dist load; }
cluster_in_short() {
  on_the_cluster "both protocols on the cluster, in short" tests/api/resp/test_{both_protocols,exec}.py \
    tests/api/http/test_{store_basics,conditional_writes,read_levels,async_writes}.py
}

# It leaves ARMAZEM_WERROR as it is, so the program that ./start.sh has built is not built again.
step_quick() {
  echo "On two cores this takes 6 to 15 minutes, or about 4 once it is built. ./test.sh --help lists the other tests."
  marks="not slow and not repeats"
  packages build quick-test
  build release "armazem unit_tests" "${with_tests[@]}"
  one_server_in_short
  start_cluster
  released_data
  cluster_in_short
}

lint() { packages lint; script "$1" tests/lint/lint.py ${fail_fast:+--fail-fast} "${@:2}"; }  # lint NAME OPTION…
own_rules() {
  script "names in unity builds" tests/lint/unique_names.py
  script "strings that keep their memory" tests/lint/kept_buffers.py
}
step_check() { lint "linters on the change" --changed "$@"; own_rules; }

# CI leaves out the tests with the mark `slow`. Its steps are parts of those below.

artifacts=tests/shipped/packages/test_artifacts.py

step_build() { build_release; }
step_product() {
  build_release
  one_server_in_short
  ARMAZEM_PROPERTY_SEQUENCES=20000 ARMAZEM_SEEDS=30 ctests -LE 'unit|contract|cluster'
  start_cluster
  ctests -L 'contract|cluster'
  released_data
  cluster_in_short
  pytests "plain clients through faults" 1 tests/cluster/e2e/test_tiers_away.py -k "short_pause or worker-stopped or prefix"
}
step_web() {
  build_release
  pytests "pages, libraries and the last release's manual" 6 tests/api/{web,clients} tests/api/examples/test_last_manual.py
}
step_faults() {
  step_random_one_server --seeds 2
  pytests "a killed primary under real workers" 1 "tests/applications/test_workers_live.py::test_through[killed-primary]"
}
step_image() { docker_tests "the image, and the cluster of Compose" tests/shipped/docker/test_{shipped_containers,one_line}.py; }
step_package() {
  fresh_system_tests "the package under systemd, and the tarball" "$artifacts::test_the_package_under_systemd[bookworm]" \
    "$artifacts::test_the_tarball_needs_neither_packages_nor_root[bookworm-on-trixie]"
}

# api

step_api_http() {
  build_release
  pytests "HTTP" 6 tests/api/{http,defaults}
  ARMAZEM_TEST_TLS=1 pytests "HTTP over TLS" 6 \
    tests/api/http/test_{store_basics,batch,list,list_stream,ranges,gzip,conditional_writes,shutdown}.py
}
step_api_resp() {
  build_release
  pytests "the Redis protocol" 6 tests/api/{drop_in,resp}
  run "micromamba, which installs Redis 7.2" program sh -c 'micromamba --version || exit 77' &&
    ARMAZEM_REDIS_PEER=7.2 pytests "beside Redis 7.2" 6 \
      tests/api/resp/test_{differential*,*_differential,rare_commands,script_codecs}.py
}
step_api_cli() { build_release; pytests "client commands" 6 tests/api/cli; }
step_api_clients() { build_release; pytests "pages, libraries and examples" 6 tests/api/{web,clients,examples}; }

export TSAN_OPTIONS="halt_on_error=1 suppressions=$PWD/tests/tsan.supp" ASAN_OPTIONS="detect_leaks=1" UBSAN_OPTIONS="print_stacktrace=1"
# sanitize PRESET: a history or a simulated month takes 50 times as long there.
sanitize() {
  preset=$1
  export ARMAZEM_SLOW=1 ARMAZEM_PROPERTY_SEQUENCES=2000 ARMAZEM_ARCHIVE_SEEDS=1 ARMAZEM_SEEDS=10
  packages build test
  build "$preset" all
  # These files test the code that parses, or that shares memory between threads.
  pytests "HTTP ($preset)" 6 \
    tests/api/http/test_{smuggling,chunked,bad_bodies,connection,slow_clients,shutdown,batch,list_stream,watch,ranges,gzip,tls,backup}.py
}
step_api_asan() {
  build_release
  sanitize asan
  # The simulation's arena replaces the allocator that AddressSanitizer would watch.
  run "simulation of 2000 seeds (asan)" program env ASAN_OPTIONS=alloc_dealloc_mismatch=0:detect_leaks=0 \
    build/asan/bin/simulation --seeds 2000 --no-progress
  start_cluster
  # The excluded test only counts what 20,000 random histories contain, which is the same in every build.
  ctests -LE 'crash|cluster' -E TheHistoriesReachEveryRule
}
# The distribution's RocksDB is not instrumented, and property tests have one thread.
step_api_tsan() {
  sanitize tsan
  ctests -L 'unit|crash'
  ARMAZEM_TEST_COMMIT_PIPELINE=always marks="not slow" pytests "the Redis port and the archive (tsan)" 3 \
    tests/api/resp/test_{commit_pipeline,plain_gets,blocking,push_serves_waiter,pubsub,exec,key_filter,tracking}.py \
    tests/store/archive/test_restore.py
}

# store

step_store_contract() {
  build_release
  ctests -LE 'crash|contract|cluster'
  start_cluster
  ctests -L 'contract|cluster'
}
step_store_crash() {
  build_release
  ctests -L crash
  pytests "kill -9" 3 tests/store/crash
  ARMAZEM_TEST_COMMIT_PIPELINE=always ARMAZEM_CRASH_ROUNDS=5 marks="not slow" pytests "with --commit-pipeline always" 6 \
    tests/store/crash tests/api/resp/test_differential.py
}
step_store_archive() { build_release; pytests "the archive" 4 tests/store/archive --dist load; }
step_store_compatibility() { build_release iproute2; start_cluster; released_data; }
step_store_soak() { build_release; script "kill -9, 200 rounds" tests/store/crash/test_kill9.py --rounds 200 --writers 32; }

# cluster

restores=(tests/cluster/servers/test_{slips_of_a_restore,standby_backup,cluster_archive,released_archive,checksums,copied_folder}.py)
needs_a_database=tests/cluster/servers/test_try_cockroach.py

step_cluster_protocols() {
  build_release
  start_cluster
  on_the_cluster "HTTP through NGINX" tests/api/http
  on_the_cluster "the Redis protocol through HAProxy" tests/api/resp
  marks="not slow" on_the_cluster "the libraries on the cluster" tests/api/clients
  pytests "the script that tries CockroachDB" 1 "$needs_a_database"
}
step_cluster_servers() {
  build_release
  pytests "the cluster's servers" 4 tests/cluster/servers "${restores[@]/#/--ignore=}" --ignore="$needs_a_database"
}
step_cluster_restores() { build_release; pytests "backups, archives and copies" 4 "${restores[@]}"; }
# Each process has a cluster of its own.
step_cluster_e2e() { build_release; pytests "the cluster loses tiers and nodes" 2 tests/cluster/e2e; }
step_cluster_machines() {
  build_release machines
  pytests "several machines" 1 tests/cluster/machines tests/applications/test_one_address.py
}
step_cluster_current() {
  build_release
  # shellcheck disable=SC2016
  run "current servers from conda-forge" program sh -c '"$@" >"$0"' "$notes/servers" \
    "${python[@]}" tests/support/current_servers.py || return
  # shellcheck disable=SC1091
  . "$notes/servers"
  start_cluster
  pytests "versions of the current servers" 1 tests/cluster/current || return
  ctests -L 'contract|cluster'
  cluster_in_short
  pytests "the current servers lose RabbitMQ" 1 "tests/cluster/e2e/test_tiers_away.py::test_no_request_fails_without[rabbitmq-stopped]"
  stop_cluster
  pytests "lost and full disks of the current brokers, and doctor" 3 tests/cluster/servers/test_{{lost,full}_broker_disk,doctor_*}.py
}
step_cluster_released() {
  build_release libexpected-dev  # The last release is built with it.
  start_cluster
  pytests "the last release beside today's program" 2 tests/cluster/released --ignore=tests/cluster/released/test_upgrade.py
  stop_cluster
  pytests "upgrades" 2 tests/cluster/released/test_upgrade.py --dist load
}
step_cluster_ageing() {
  number_option --minutes 15 "$@"
  build_release
  PYTHONPATH=tests:tests/cluster:scripts script "ageing, $number min" -m ageing.run --minutes "$number"
}

# applications

php=(php-cli php-redis php-laravel-framework)

step_applications_libraries() {
  # Without Java, Maven, PHP, Ruby or Go their tests are skipped, with the reason.
  need_packages load "${php[@]}" php-symfony-cache ruby-sidekiq ruby-webrick prometheus-redis-exporter rspamd nginx-light \
    libnginx-mod-nchan
  build_release
  pytests "software for Redis" 3 tests/applications --ignore=tests/applications/{backlogs,test_workers_live.py,test_one_address.py}
}
step_applications_backlogs() {
  build_release "${php[@]}" ruby-sidekiq
  pytests "large calls and the long weekend" 2 tests/applications/backlogs --dist load
}
step_applications_workers() {
  build_release ruby-sidekiq
  pytests "workers through failovers" 2 tests/applications/test_workers_live.py --dist load
}

# random

step_random_simulation() {
  number_option --seeds 100000 "$@"
  build_release
  # It also fails if a path is too rare, so these seeds are fixed. The next ones change with each commit.
  run "simulation of $number seeds" program build/release/bin/simulation --seeds "$number" --jobs 2
  run "simulation of 10000 new seeds" program build/release/bin/simulation \
    --first $((number + 1 + ${ARMAZEM_TEST_SEED:-0})) --seeds 10000 --jobs 2 --no-progress
  build planted simulation
  run "planted bugs" program build/planted/bin/simulation --planted-bugs tests/random/simulation/planted_bugs.txt --jobs 2
}
step_random_faults() {
  packages python3
  "${python[@]}" tests/random/faults/campaign.py "$@" --list >/dev/null || exit 2
  if is_among --list "$@" || is_among --help "$@"; then script "the campaign" tests/random/faults/campaign.py "$@"; return; fi
  build_release faults
  if [ $# -eq 0 ]; then
    pytests "the checker and the clients of the campaign" 2 tests/random/{checker,faults}
    set -- --minutes 3 --rate 300 --seed "$ARMAZEM_TEST_SEED"
  fi
  script "faults on a whole cluster" tests/random/faults/campaign.py "$@"
}
step_random_operator() {
  build_release faults
  [ $# -gt 0 ] || set -- --minutes 6 --seed "$ARMAZEM_TEST_SEED"
  script "an operator on a whole cluster" tests/random/faults/operator_campaign.py "$@"
}
step_random_one_server() {
  build_release faults ruby-sidekiq
  if [ $# -eq 0 ]; then
    script "faults on one server with 1 GiB" tests/random/faults/one_server.py --memory 1024 --seeds 3
    set -- --seeds 1 2
  fi
  script "faults on one server" tests/random/faults/one_server.py "$@"
}
step_random_fuzz() {
  number_option --minutes 1 "$@"
  packages build fuzz
  run "fuzzing, $number min each" program env ARMAZEM_FUZZ_SECONDS=$((number * 60)) tests/random/fuzz/run.sh
}

# shipped

# Without Docker, debootstrap or lintian, their tests are skipped, with the reason.
docker_tests() { need_packages docker; build_release; pytests "$1" 1 "${@:2}"; }
fresh_system_tests() { need_packages package-test; build_release; pytests "$1" 1 "${@:2}"; }
one_container=(tests/shipped/docker/test_{one_line,replace_redis,single_server}.py)

step_shipped_scripts() { build_release; pytests "the start scripts and the build" 6 tests/shipped/{build,start}; }
step_shipped_deploy() { build_release deploy; start_cluster; pytests "manifests, alerts and dashboards" 6 tests/shipped/deploy; }
step_shipped_load() {
  need_packages load
  build_release
  pytests "the JMeter plan and the benchmark" 1 tests/shipped/load
  build release all -DARMAZEM_BENCH=ON
}
step_shipped_optimised() {
  preset=package marks="not slow and not repeats"
  packages build test make
  build package armazem
  pytests "both protocols on the program of the package" 6 tests/api/{resp,http} tests/shipped/build/test_replaced_checksum.py
}
step_shipped_images() { docker_tests "one server in a container" "${one_container[@]}"; }
step_shipped_compose() { docker_tests "the cluster of Compose" tests/shipped/docker "${one_container[@]/#/--ignore=}"; }
step_shipped_packages() { fresh_system_tests "the package and the tarball" tests/shipped/packages -k "not test_start_installs"; }
# Only this step compiles with the headers of Debian 13.
step_shipped_first_start() { fresh_system_tests "./start.sh on Debian 12 and 13" tests/shipped/packages -k test_start_installs; }

# lint and support

step_lint_program() { lint "linters on the program" src; own_rules; }
step_lint_others() {
  local others
  mapfile -t others < <(git ls-files | cut -d/ -f1 | sort -u | grep -vx src)
  lint "linters on the other files" "${others[@]}"
  build_release
  pytests "the linters' own tests" 6 tests/lint
}
step_support_tools() { build_release; pytests "the tools of the tests" 6 tests/support; }
