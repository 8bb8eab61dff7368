# shellcheck shell=bash disable=SC2034,SC2154
# Chooses and runs the steps of steps.sh, remembers those that have passed, and sums up. test.sh sources it.

# `commands` has a line for each command of the running step: passed, failed, skipped, seconds and name.
# `failures` has the output of failed tests, which is shown again at the end, where readers of a long log look first.
notes=$(mktemp -d)
trap 'rm -rf "$notes"' EXIT
passed=0 failed=0 skipped=0
summary=() failures=() untested=()
step_seconds_max=  # If it is not empty, a step fails after this time.
fail_fast=         # If it is not empty, the first failure ends the step.
must_test=         # If it is not empty, a step fails when all tests of a command skip, unless it is `absent`.
absent=()
record=build/steps # It has a file for each step, with the commit on which the step has passed.

is_among() { [[ " ${*:2} " == *" $1 "* ]]; }  # is_among WORD OTHER…

# run_step STEP [OPTION…]: the step has a shell of its own. This sets `result` to passed, absent or failed.
run_step() {
  local since=$SECONDS limit=${step_seconds_max:+$((SECONDS + step_seconds_max))} status p f s seconds name lines=()
  local failed_before=$failed
  say "step $1"
  : >"$notes/commands"
  ("step_${1/\//_}" "${@:2}"; exit 0)
  status=$? result=passed
  [ "$status" -ne 2 ] || [ $# -eq 1 ] || exit 2  # The step has refused an option.
  while read -r p f s seconds name; do
    passed=$((passed + p)) failed=$((failed + f)) skipped=$((skipped + s))
    [ $((p + f)) -gt 0 ] || { result=absent; untested+=("$name"); }
    lines+=("$(printf '%21d s  %s' "$seconds" "$name")")
  done <"$notes/commands"
  [ "$result" != absent ] || [ -z "$must_test" ] || is_among "$1" "${absent[@]}" || status=1
  [ "$failed" -gt "$failed_before" ] || { [ "$status" -eq 0 ] && [ ${#lines[@]} -gt 0 ]; } || failed=$((failed + 1))
  [ "$failed" -eq "$failed_before" ] || { result=failed; failures+=("$1"); }
  summary+=("$(printf '%5d s  %-6s  %s' $((SECONDS - since)) "$result" "$1")")
  echo "${summary[-1]}"
  summary+=("${lines[@]}")
}

# It prints the commit, or nothing if the sources differ from it.
clean_commit() {
  local changes
  changes=$(git --no-optional-locks status --porcelain --untracked-files=normal) && [ -z "$changes" ] && git rev-parse HEAD
}

has_passed() { [ -n "$2" ] && grep -qsxF "$2" "$record/$1"; }  # has_passed STEP COMMIT

# A step counts for a commit only if the sources were that commit's at its start and at its end.
# scripts/release.sh looks for the file passed-commit.
run_and_remember() {
  local commit step
  commit=$(clean_commit)
  [ -z "$commit" ] || rm -f "$record/$1" "$record/passed-commit"
  run_step "$1"
  [ "$result" = passed ] && [ -n "$commit" ] && [ "$commit" = "$(clean_commit)" ] || return 0
  mkdir -p "$(dirname "$record/$1")"
  echo "$commit" >"$record/$1"
  for step in "${steps_of_all[@]}"; do has_passed "$step" "$commit" || return 0; done
  echo "$commit" >"$record/passed-commit"
}

# The commit decides the seeds, so a second attempt meets the failure of the first.
choose_the_seed() {
  local commit
  commit=$(git rev-parse HEAD) || commit=$RANDOM
  export ARMAZEM_TEST_SEED=${ARMAZEM_TEST_SEED:-$((16#${commit:0:7}))}
  summary+=("seed: ARMAZEM_TEST_SEED=$ARMAZEM_TEST_SEED")
}

# begin_plan PLAN STEPS OPTION…: for ci and all, it reads --absent, and leaves the other words in `words`.
begin_plan() {
  local plan=$1 steps
  read -ra steps <<<"$2"
  shift 2
  words=() must_test=1 step_seconds_max=$((minutes_max * 60))
  for ((; $# > 0; )); do
    if [ "$1" = --absent ]; then
      is_among "${2:-}" "${steps[@]}" || unknown_option "./test.sh $plan --absent" "${2:-}" "${steps[@]}"
      absent+=("$2"); shift
    else
      words+=("$1")
    fi
    shift
  done
  choose_the_seed
}

run_ci() {
  local word steps=() at
  begin_plan ci "${steps_of_ci[*]}" "$@"
  fail_fast=1 marks="not slow and not repeats"
  for word in "${words[@]}"; do
    if [ "$word" = --keep-going ]; then fail_fast=
    elif is_among "$word" "${steps_of_ci[@]}"; then steps+=("$word")
    else unknown_option "./test.sh ci" "$word" --absent --keep-going "${steps_of_ci[@]}"
    fi
  done
  [ ${#steps[@]} -gt 0 ] || steps=("${steps_of_ci[@]}")
  for at in "${!steps[@]}"; do
    run_step "${steps[at]}"
    [ "$result" != failed ] || [ -z "$fail_fast" ] || { summary+=("To continue: ./test.sh ci ${steps[*]:at}"); return; }
  done
}

run_all() {
  local step
  begin_plan all "${steps_of_all[*]}" "$@"
  [ ${#words[@]} -eq 0 ] || unknown_option "./test.sh all" "${words[0]}" --absent
  for step in "${steps_of_all[@]}"; do
    if has_passed "$step" "$(clean_commit)"; then
      summary+=("   before passed  $step") passed=$((passed + 1))
    else
      run_and_remember "$step"
    fi
  done
  has_passed passed-commit "$(clean_commit)" || summary+=("No release: each step must pass on a commit without changes.")
}

# run_folder FOLDER[/STEP] [OPTION…]
run_folder() {
  local name=${1#tests/} step
  name=${name%/}
  is_among "$name" "${folders[@]}" "${steps_of_all[@]}" "${steps_by_hand[@]}" ||
    unknown_option ./test.sh "$1" check ci all "${folders[@]}" "${steps_of_all[@]}" "${steps_by_hand[@]}"
  [ $# -eq 1 ] || is_among "$name" "${steps_with_options[@]}" || unknown_option "./test.sh $name" "$2"
  if [ $# -gt 1 ] || is_among "$name" "${steps_by_hand[@]}"; then run_step "$name" "${@:2}"; return; fi
  choose_the_seed
  for step in "${steps_of_all[@]}"; do
    [[ $step != "$name" && $step != "$name"/* ]] || run_and_remember "$step"
  done
}

finish() {
  [ ! -e "$notes/failures" ] || cat "$notes/failures"
  printf '%s\n' "" "${summary[@]}" "$(printf '%5d s  total' $SECONDS)" ""
  [ ${#untested[@]} -eq 0 ] || printf 'not tested, because all tests skipped: %s\n' "${untested[@]}"
  [ ${#failures[@]} -eq 0 ] || printf 'failed in: %s\n' "${failures[@]}"
  echo "$passed passed, $failed failed, $skipped skipped"
  exit $((failed > 0))
}
