# shellcheck shell=bash disable=SC2034,SC2154
# Runs the steps of 'ci' and 'all'. Sourced by test.sh, after tests/support/stages.sh, whose variables it uses.

absent=()  # The caller has allowed the tests of these steps to skip.

is_among() { [[ " ${*:2} " == *" $1 "* ]]; }  # is_among WORD OTHER…

# run_step STEP: a step without a function of its own is the stage of that name.
run_step() {
  local without_repeats=1 must_test=1
  ! is_among "$1" "${absent[@]}" || must_test=
  if declare -F "step_$1" >/dev/null; then "step_$1"; else "stage_$1"; fi
}

# one_after_another STEP…: the first failure ends the run.
one_after_another() {
  local step since fail_fast=1
  for step; do
    since=$SECONDS
    say "step $step"
    run_step "$step"
    [ "$failed" -eq 0 ] || finish
    summary+=$'\n'$(result_line "$since" passed "$step")
  done
}

result_line() { printf '%5d s  %-8s  %s\n' $((SECONDS - $1)) "$2" "$3"; }  # result_line SINCE RESULT STEP

# lock_record FOLDER: descriptor 9 holds the lock. Close it for any command that may leave a process behind.
lock_record() {
  record=$PWD/$1
  mkdir -p "$record"
  exec 9>"$record.lock"
  flock -n 9 || { echo "test.sh: another run of 'all', or one of its steps, still uses $1" >&2; rm -f "$reports"; exit 1; }
}

# enter_a_copy FOLDER: sets `tree` to the id of the sources that this run tests.
enter_a_copy() {
  local name status
  tree=$(copy_the_sources "$1" "$commit" 9>&-)
  status=$?  # In a condition, the function would not end at its first error.
  [ "$status" -eq 0 ] || { failed=1 failures+=("copying the sources"); finish; }
  for name in ARMAZEM_REDIS_{CASES,SAMPLES} "${!ARMAZEM_RELEASED_@}"; do
    [ -z "${!name:-}" ] || export "$name=$(realpath -ms -- "${!name}")"
  done
  unset GIT_DIR GIT_WORK_TREE GIT_INDEX_FILE
  cd "$1" || exit 1
}

is_committed() { [ "$tree" = "$(git rev-parse "$commit^{tree}")" ]; }

# open_record CONTINUES: the record gets the state, and each step's output and result. If CONTINUES is not empty and the
# state is the same, the steps that have passed do not run again.
open_record() {
  local state="$commit $tree $ARMAZEM_TEST_SEED"
  recorded_steps=()
  if [ -z "$1" ] || ! grep -qsxF "$state" "$record/state"; then
    [ -z "$1" ] || say "No step has passed on these sources yet, so all of them run."
    rm -rf "$record"
    mkdir -p "$record"
    echo "$state" >"$record/state"
  fi
  is_committed || say "The sources differ from the commit, so this run allows no release."
  rm -rf "$record"/{Testing,passed-commit}
  : >"$record/CTestTestfile.cmake"
}

# schedule KIND STEP…: makes the steps tests of CTest, which has five slots. Those that come first begin first.
#   whole  needs the machine, and takes four slots
#   half   takes two
#   idle   takes the fifth, and gets only the CPU time that the others leave. It must not depend on timing, and
#          may take four times as long as the others
schedule() {
  local step niceness=0 seconds_max=$step_seconds_max properties allowance
  case $1 in
    whole) properties="PROCESSORS 4" ;;
    half) properties="PROCESSORS 2" ;;
    idle) properties="RESOURCE_LOCK idle" niceness=19 seconds_max=$((4 * step_seconds_max)) ;;
  esac
  for step in "${@:2}"; do
    recorded_steps+=("$step")
    ! grep -qsw passed "$record/$step/result" || continue
    rm -rf "${record:?}/$step"
    allowance=
    ! is_among "$step" "${absent[@]}" || allowance="--absent $step"
    cat >>"$record/CTestTestfile.cmake" <<EOT
add_test($step bash -c [[. "\$0" && take_step "\$@"]] [[${BASH_SOURCE[0]}]] [[$record]] $step
         nice -n $niceness ./test.sh step $step --built $allowance)
set_tests_properties($step PROPERTIES WORKING_DIRECTORY [[$PWD]] COST $((1000 - ${#recorded_steps[@]}))
                     TIMEOUT $seconds_max $properties)
EOT
  done
}

# after FIRST STEP…: these steps begin when FIRST has ended.
after() { echo "set_tests_properties(${*:2} PROPERTIES DEPENDS $1)" >>"$record/CTestTestfile.cmake"; }

# take_step FOLDER STEP COMMAND…: CTest calls it in a new shell.
take_step() {
  local folder=$1/$2 result=passed
  mkdir "$folder"
  "${@:3}" >"$folder/log" 2>&1 </dev/null 9>&- || result=failed
  [ "$result" = failed ] || ! grep -q '^not tested, because' "$folder/log" || result=absent
  result_line 0 "$result" "$2" >"$folder/result"
  [ "$result" != failed ]
}

# scripts/release.sh looks for the file passed-commit. No step was absent then, and the commit is what was tested.
run_the_scheduled() {
  local step
  say "The output of each step goes to $record/STEP/log."
  setpriv --pdeathsig TERM ctest --test-dir "$record" -j 5 --no-tests=ignore
  for step in "${recorded_steps[@]}"; do add_up "$step"; done
  [ $((failed + ${#untested[@]})) -gt 0 ] || ! is_committed || echo "$commit" >"$record/passed-commit"
}

# add_up STEP: a step has failed unless its result says otherwise.
add_up() {
  local log=$record/$1/log result counts
  result=$(grep -s . "$record/$1/result") || result="         failed    $1"
  summary+=$'\n'$result
  read -ra counts < <(sed -nE 's/^([0-9]+) passed, ([0-9]+) failed, ([0-9]+) skipped$/\1 \2 \3/p' "$log" | tail -n 1)
  passed=$((passed + counts[0])) skipped=$((skipped + counts[2]))
  case $result in
    *" passed "*) ;;
    *" absent "*) untested+=("$1") ;;
    *)
      failed=$((failed + (counts[1] > 0 ? counts[1] : 1))) failures+=("$1")
      { say "the end of $log"; tail -n 250 "$log"; } >>"$reports" ;;
  esac
}
