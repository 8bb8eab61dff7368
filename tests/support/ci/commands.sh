# Runs commands for test.sh, counts what they report, and sums up at the end. Sourced by test.sh.

passed=0 failed=0 skipped=0
failures=()
untested=()        # commands whose tests all skipped
times=()           # seconds and name of each command
reports=$(mktemp)  # the output of failed tests, shown again at the end, where readers of a long log look first
limit=             # seconds after which nothing may run any more; empty: no limit
fail_fast=         # not empty: the first failure ends the run
must_test=         # not empty: a command whose tests all skip has failed
summary=           # lines for the end
times_file=        # not empty: this file keeps the times and those lines

say() { printf '\n== %s\n' "$*"; }
took() { times+=("$(printf '%5d s  %s' $((SECONDS - $1)) "$2")"); }  # took SINCE NAME

# bounded COMMAND…: interrupted at `limit`, as by Ctrl-C, with all its processes, so that tests stop their servers.
bounded() {
  if [ -z "$limit" ]; then "$@"; return; fi
  local left=$((limit - SECONDS))
  # The inner timeout leaves the terminal's process group, so the outer one passes Ctrl-C on to it.
  timeout --foreground 0 timeout --signal=INT --kill-after=60 $((left > 1 ? left : 1)) "$@"
}

# shown KIND: what the screen shows of a test runner's output. CTest prints two lines per test, most of them about success.
shown() {
  [ "$1" = ctest ] || { cat; return; }
  awk '/^ +Start +[0-9]+: /{ next }
       /^ *[0-9]+\/[0-9]+ Test .* Passed /{ if (++passed % 100 == 0) { print "  " passed " passed"; fflush() } next }
       { print; fflush() }'
}

# count NAME LOG KIND STATUS: adds the counts that a test runner printed. A runner that failed without counts is one failure.
count() {
  local name=$1 log=$2 kind=$3 status=$4 p=0 f=0 s=0
  case $kind in
    ctest)
      p=$(grep -cE '^ *[0-9]+/[0-9]+ Test .* Passed' "$log"); s=$(grep -cE '^ *[0-9]+/[0-9]+ Test .*\*\*\*Skipped' "$log")
      f=$(grep -cE '^ *[0-9]+/[0-9]+ Test .*\*\*\*(Failed|Timeout|Exception|Not Run)' "$log") ;;
    pytest)
      local line; line=$(grep -E '(passed|failed|error|skipped|no tests ran).* in [0-9.]+s' "$log" | tail -n 1)
      p=$(sed -nE 's/.*[^0-9]([0-9]+) passed.*/\1/p' <<<" $line"); f=$(sed -nE 's/.*[^0-9]([0-9]+) failed.*/\1/p' <<<" $line")
      s=$(sed -nE 's/.*[^0-9]([0-9]+) skipped.*/\1/p' <<<" $line")
      local errors; errors=$(sed -nE 's/.*[^0-9]([0-9]+) error.*/\1/p' <<<" $line"); f=$(( ${f:-0} + ${errors:-0} )) ;;
    step) [ "$status" -eq 0 ] && p=1 || f=1 ;;
    optional_step) case $status in 0) p=1 ;; 77) s=1 status=0 ;; esac ;;  # With 77, it has said why it cannot run.
  esac
  p=${p:-0} f=${f:-0} s=${s:-0}
  [ "$status" -ne 0 ] && [ "$f" -eq 0 ] && f=1
  [ "$kind" != step ] && [ $((p + f + s)) -eq 0 ] && f=1
  [ $((p + f)) -eq 0 ] && untested+=("$name") && [ -n "$must_test" ] && f=1
  passed=$((passed + p)) failed=$((failed + f)) skipped=$((skipped + s))
  [ "$f" -gt 0 ] && failures+=("$name")
  return 0
}

# report NAME LOG KIND: the output of the failed tests only.
report() {
  printf '\n== failed in: %s\n' "$1"
  case $3 in
    ctest) awk '/^ *[0-9]+\/[0-9]+ Test / { wanted = /\*\*\*(Failed|Timeout|Exception|Not Run)/; lines = 0 }
                /^ +Start +[0-9]+: / { next } /^[0-9]+% tests passed/ { wanted = 0 }
                wanted && lines++ < 80' "$2" ;;
    pytest) sed -n '/^=\+ \(FAILURES\|ERRORS\)/,$p' "$2" | head -n 200 ;;
    *) tail -n 60 "$2" ;;
  esac
}

# logged LOG COMMAND…: as with tee, but a process that the command leaves behind holds no pipe for which we would wait.
logged() (
  local own_pid=$BASHPID
  tail -n +1 -f -s 0.05 --pid="$own_pid" "$1" &
  bounded "${@:2}" >>"$1" 2>&1
)

# run NAME KIND COMMAND…: once. A test that fails only sometimes may have found a race, so it gets no second attempt.
run() {
  local name=$1 kind=$2 since=$SECONDS failed_before=$failed log status; shift 2
  log=$(mktemp)
  say "$name"
  logged "$log" "$@" | shown "$kind"
  status=${PIPESTATUS[0]}
  count "$name" "$log" "$kind" "$status"
  [ "$failed" -eq "$failed_before" ] || report "$name" "$log" "$kind" >>"$reports"
  took "$since" "$name"
  rm -f "$log"
  [ -z "$fail_fast" ] || [ "$failed" -eq 0 ] || finish
  return "$status"
}

packages() {  # packages PURPOSE…: ends the run if they cannot be installed
  local since=$SECONDS
  need_packages "$@" || { failed=$((failed + 1)); failures+=("installing packages"); finish; }
  [ $((SECONDS - since)) -lt 5 ] || took "$since" "installing packages"
}

configure() { quietly "configure ($1)" cmake --preset "$@"; }  # configure PRESET [CMAKE OPTION…]
compile() { quietly "build ($*)" cmake --build --preset "$1" ${2:+--target "${@:2}"}; }  # compile PRESET [TARGET…]
build() { configure "$@"; compile "$1"; }  # build PRESET [CMAKE OPTION…]

quietly() {  # quietly NAME COMMAND…: shows the output only if the command fails, which ends the run
  local name=$1 since=$SECONDS log; shift
  log=$(mktemp)
  say "$name"
  if bounded "$@" >"$log" 2>&1; then
    tail -n 1 "$log"; rm -f "$log"; took "$since" "$name"
  else
    grep -v '^\[[0-9]*/[0-9]*\]' "$log" | tail -n 60; rm -f "$log"; failed=$((failed + 1)); failures+=("$name"); finish
  fi
}

finish() {
  cat "$reports"; rm -f "$reports"
  echo
  {
    [ ${#times[@]} -gt 1 ] && printf '%s\n' "${times[@]}" "$(printf '%5d s  total' $SECONDS)" ""
    [ -n "$summary" ] && printf '%s\n' "$summary" ""
  } | tee ${times_file:+"$times_file"}
  [ ${#untested[@]} -gt 0 ] && printf 'not tested, because all tests skipped: %s\n' "${untested[@]}"
  [ ${#failures[@]} -gt 0 ] && printf 'failed in: %s\n' "${failures[@]}"
  echo "$passed passed, $failed failed, $skipped skipped"
  [ "$failed" -eq 0 ] && [ $((passed + skipped)) -gt 0 ]
  exit
}
