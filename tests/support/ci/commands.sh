# shellcheck shell=bash disable=SC2154
# Runs the commands of a step, and counts what they report. test.sh sources it, and runner.sh has its variables.

say() { printf '\n== %s\n' "$*"; }

# bounded COMMAND…: at `limit`, it is interrupted as by Ctrl-C, with all its processes, so that tests stop their servers.
bounded() {
  if [ -z "$limit" ]; then "$@"; return; fi
  local left=$((limit - SECONDS))
  # The inner timeout leaves the terminal's process group, so the outer one passes Ctrl-C on to it.
  timeout --foreground 0 timeout --signal=INT --kill-after=60 $((left > 1 ? left : 1)) "$@"
}

# logged LOG COMMAND…: as with tee, but a process that the command leaves behind holds no pipe for which we would wait.
logged() (
  local own_pid=$BASHPID
  tail -n +1 -f -s 0.05 --pid="$own_pid" "$1" &
  bounded "${@:2}" >>"$1" 2>&1
)

# shown KIND: CTest prints two lines for each test, and Ninja one for each file. The screen gets only the others.
shown() {
  case $1 in
    ctest) grep --line-buffered -vE '^ +Start +[0-9]+: |^ *[0-9]+/[0-9]+ Test .* Passed' ;;
    build) grep --line-buffered -vE '^\[[0-9]+/[0-9]+\] |^-- ' ;;
    *) cat ;;
  esac
}

# counts KIND LOG STATUS: prints how many tests have passed, failed and skipped.
counts() {
  local p=0 f=0 s=0 line
  case $1 in
    ctest)
      line='^ *[0-9]+/[0-9]+ Test .*'
      p=$(grep -cE "$line Passed" "$2") s=$(grep -cE "$line\*\*\*Skipped" "$2")
      f=$(grep -cE "$line\*\*\*(Failed|Timeout|Exception|Not Run)" "$2") ;;
    pytest)
      line=$(grep -E '(passed|failed|error|skipped|no tests ran).* in [0-9.]+s' "$2" | tail -n 1)
      number_of() { [[ $line =~ ([0-9]+)\ $1 ]] && echo "${BASH_REMATCH[1]}" || echo 0; }
      p=$(number_of passed) f=$(($(number_of failed) + $(number_of error))) s=$(number_of skipped) ;;
    *) case $3 in 0) p=1 ;; 77) echo 0 0 1; return ;; esac ;;  # With 77, a program has said why it cannot run.
  esac
  # A command that fails without counts, or that finds no test, is one failure.
  ((f > 0 || ($3 == 0 && p + s > 0))) || f=1
  echo "$p $f $s"
}

# failures_in KIND LOG: prints the output of the failed tests.
failures_in() {
  case $1 in
    ctest) awk '/^ *[0-9]+\/[0-9]+ Test / { wanted = /\*\*\*(Failed|Timeout|Exception|Not Run)/; lines = 0 }
                /^ +Start +[0-9]+: / { next } /^[0-9]+% tests passed/ { wanted = 0 }
                wanted && lines++ < 80' "$2" ;;
    pytest) sed -n '/^=\+ \(FAILURES\|ERRORS\)/,$p' "$2" | head -n 200 ;;
    *) shown "$1" <"$2" | tail -n 60 ;;
  esac
}

# run NAME KIND COMMAND…: KIND is pytest, ctest, program or build. A failed build ends the step.
# A test that fails only sometimes may have found a race, so nothing gets a second attempt.
run() {
  local name=$1 kind=$2 since=$SECONDS log status p f s
  log=$(mktemp -p "$notes")
  say "$name"
  logged "$log" "${@:3}" | shown "$kind"
  status=${PIPESTATUS[0]}
  read -r p f s < <(counts "$kind" "$log" "$status")
  echo "$p $f $s $((SECONDS - since)) $name" >>"$notes/commands"
  [ "$f" -eq 0 ] || { say "failed in: $name"; failures_in "$kind" "$log"; } >>"$notes/failures"
  [ "$f" -eq 0 ] || { [ -z "$fail_fast" ] && [ "$kind" != build ]; } || exit 1
  [ -z "$limit" ] || [ "$SECONDS" -lt "$limit" ] || exit 1
  [ "$p" -gt 0 ] && [ "$f" -eq 0 ]
}

packages() { need_packages "$@" || exit 1; }  # packages PURPOSE…

# build PRESET TARGETS [CMAKE OPTION…]
build() {
  # shellcheck disable=SC2016
  run "build ($1)" build sh -c 'preset=$0 targets=$1; shift
    cmake --preset "$preset" "$@" && cmake --build --preset "$preset" --target $targets' "$@"
}

with_tests=(-DARMAZEM_TESTS=ON -DARMAZEM_BENCH=OFF)
build_release() { packages build test cluster "$@"; build release all "${with_tests[@]}" -DARMAZEM_WERROR=ON; }

preset=release       # The tests use this build.
marks="not repeats"  # These tests of pytest run.

# Tests on real servers wait more than they compute. Under a sanitizer they compute, and ten at once miss their deadlines.
ctests() {
  local jobs=10
  [ "$preset" = release ] || jobs=$(($(nproc) + 1))
  run "ctest $*" ctest ctest --test-dir "build/$preset" --output-on-failure -j "$jobs" "$@"
  # CTest does not say why a test was skipped, but its log does.
  awk '/: Skipped$/ { getline reason } /^\[  SKIPPED \] [^ ]+ \(/ { print "skipped: " $4 ": " reason }' \
    "build/$preset/Testing/Temporary/LastTest.log"
}

python=(/usr/bin/python3 -B)

# pytests NAME PROCESSES ARGUMENT…: each process takes whole files.
pytests() {
  run "$1" pytest env ARMAZEM_BIN="$PWD/build/$preset/bin/armazem" PYTHONDONTWRITEBYTECODE=1 "${python[@]}" -m pytest -q \
    -c tests/pytest.ini -m "$marks" --durations 5 --dist loadfile -n $(($2 > 1 ? $2 : 0)) "${@:3}"
}

# script NAME ARGUMENT…: it runs a Python program of the tests.
script() { run "$1" program env ARMAZEM_BIN="$PWD/build/release/bin/armazem" "${python[@]}" "${@:2}"; }

# The cluster has real servers, and runs until the end of the step.
start_cluster() {
  cluster_directory=$(mktemp -d)
  trap stop_cluster EXIT
  say "a cluster for the tests"
  bounded "${python[@]}" tests/support/whole_cluster.py start "$cluster_directory" >"$cluster_directory/variables" || exit 1
  # shellcheck disable=SC1091
  . "$cluster_directory/variables"
}
stop_cluster() {
  trap - EXIT
  "${python[@]}" tests/support/whole_cluster.py stop "$cluster_directory"
  rm -rf "$cluster_directory"
  unset ARMAZEM_CLUSTER ARMAZEM_CLUSTER_{URL,REDIS_URL} ARMAZEM_TEST_{POSTGRES,REDIS,AMQP,AMQP_APP}
}

# on_the_cluster NAME ARGUMENT…: the tests reach it through NGINX and HAProxy.
on_the_cluster() {
  ARMAZEM_URL=$ARMAZEM_CLUSTER_URL ARMAZEM_REDIS_URL=$ARMAZEM_CLUSTER_REDIS_URL ARMAZEM_URL_VIA_PROXY=1 pytests "$1" 6 "${@:2}"
}
