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

# The commit, and all that differs from it.
state_of_the_sources() {
  {
    git rev-parse HEAD &&
      git diff HEAD | git hash-object --stdin &&
      git ls-files -z --others --exclude-standard | xargs -0r sha256sum --
  } | git hash-object --stdin
}

# open_record FOLDER CONTINUES: FOLDER gets the state of the sources, and each step's output and result. If CONTINUES is
# not empty and the state is the same, the steps that have passed do not run again.
open_record() {
  record=$1 recorded_steps=()
  if [ -z "$2" ] || ! grep -qsxF "$(state_of_the_sources)" "$record/sources"; then
    [ -z "$2" ] || say "No step has passed on these sources yet, so all of them run."
    rm -rf "$record"
    mkdir -p "$record"
    state_of_the_sources >"$record/sources"
  fi
  rm -rf "$record"/{Testing,passed-commit}
  : >"$record/CTestTestfile.cmake"
}

# schedule KIND STEP…: makes the steps tests of CTest, which has five slots. Those that come first begin first.
#   whole  needs the machine, and takes four slots
#   half   takes two
#   idle   takes the fifth, and gets only the CPU time that the others leave. It must not depend on timing
schedule() {
  local step niceness=0 properties allowance
  case $1 in
    whole) properties="PROCESSORS 4" ;;
    half) properties="PROCESSORS 2" ;;
    idle) properties="RESOURCE_LOCK idle" niceness=19 ;;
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
set_tests_properties($step PROPERTIES WORKING_DIRECTORY [[$PWD]] COST $((1000 - ${#recorded_steps[@]})) $properties)
EOT
  done
}

# after FIRST STEP…: these steps begin when FIRST has ended.
after() { echo "set_tests_properties(${*:2} PROPERTIES DEPENDS $1)" >>"$record/CTestTestfile.cmake"; }

# take_step FOLDER STEP COMMAND…: CTest calls it in a new shell.
take_step() {
  local folder=$1/$2 result=passed
  mkdir "$folder"
  "${@:3}" >"$folder/log" 2>&1 </dev/null || result=failed
  [ "$result" = failed ] || ! grep -q '^not tested, because' "$folder/log" || result=absent
  result_line 0 "$result" "$2" >"$folder/result"
  [ "$result" != failed ]
}

# scripts/release.sh looks for the file passed-commit. No step was absent then, and the commit is what was tested.
run_the_scheduled() {
  local step
  say "The output of each step goes to $record/STEP/log."
  ctest --test-dir "$record" -j 5 --no-tests=ignore
  for step in "${recorded_steps[@]}"; do add_up "$step"; done
  if [ $((failed + ${#untested[@]})) -eq 0 ] && [ -z "$(git status --porcelain)" ] &&
    grep -qxF "$(state_of_the_sources)" "$record/sources"; then
    git rev-parse HEAD >"$record/passed-commit"
  fi
}

add_up() {  # add_up STEP
  local log=$record/$1/log result counts
  result=$(cat "$record/$1/result" 2>/dev/null) || result="         failed    $1"
  summary+=$'\n'$result
  read -ra counts < <(sed -nE 's/^([0-9]+) passed, ([0-9]+) failed, ([0-9]+) skipped$/\1 \2 \3/p' "$log" | tail -n 1)
  passed=$((passed + counts[0])) skipped=$((skipped + counts[2]))
  case $result in
    *" absent "*) untested+=("$1") ;;
    *" failed "*)
      failed=$((failed + (counts[1] > 0 ? counts[1] : 1))) failures+=("$1")
      { say "the end of $log"; tail -n 250 "$log"; } >>"$reports" ;;
  esac
}
