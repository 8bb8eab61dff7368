# shellcheck shell=bash disable=SC2034,SC2154
# Runs the steps of 'ci' and 'all', which are functions. Sourced by test.sh, after tests/support/stages.sh,
# whose variables it uses.

# until_minute MINUTE STEP…: the step that runs at this minute is interrupted, and the later ones do not begin. That is
# no failure, but the summary names them. A test that has failed by then still fails the run.
until_minute() {
  local limit=$(($1 * 60)) gives_way=1 step
  shift
  for step; do
    [ "$SECONDS" -ge "$limit" ] || "$step"
    [ "$SECONDS" -lt "$limit" ] || summary+=$'\n'"gave way, because $((limit / 60)) minutes were over: $step"
  done
}

# The commit, and all that differs from it.
state_of_the_sources() {
  git rev-parse HEAD &&
    git diff HEAD | git hash-object --stdin &&
    git ls-files -z --others --exclude-standard | xargs -0r sha256sum --
}

# open_record FOLDER CONTINUES: FOLDER gets the state of the sources, and each step's output and result. If CONTINUES is
# not empty and the state is the same, the steps that have passed do not run again.
open_record() {
  local folder=$1 continues=$2 state
  state=$(state_of_the_sources | git hash-object --stdin)
  if [ -z "$continues" ] || ! grep -qsxF "$state" "$folder/sources"; then
    [ -z "$continues" ] || say "No step has passed on these sources yet, so all of them run."
    rm -rf "$folder"
    mkdir -p "$folder"
    echo "$state" >"$folder/sources"
  fi
}

# from_both_ends FOLDER STEP…: runs two steps at a time, one from each end of the list.
from_both_ends() {
  local folder=$1 step backwards=()
  shift
  for step; do
    backwards=("$step" "${backwards[@]}")
    grep -qsw passed "$folder/$step/result" || rm -rf "${folder:?}/$step"
  done
  # A job in the background would ignore Ctrl-C, and so would the servers of its tests. A pipeline does not.
  { take_steps "$folder" "$@" >&3 | take_steps "$folder" "${backwards[@]}"; } 3>&1
  for step; do add_up "$folder" "$step"; done
}

# take_steps FOLDER STEP…: runs each step that has not begun yet. Creating the step's folder marks it as begun.
take_steps() {
  local folder=$1 step since result
  shift
  trap 'exit 130' INT
  for step; do
    mkdir "$folder/$step" 2>/dev/null || continue
    say "$step has begun; its output goes to $folder/$step/log"
    since=$SECONDS result=passed
    (counted_apart "$step") >"$folder/$step/log" 2>&1 </dev/null 3>&- || result=failed
    [ "$result" = failed ] || ! grep -q '^not tested, because' "$folder/$step/log" || result=untested
    printf '%4d min  %-8s  %s\n' $(((SECONDS - since + 30) / 60)) "$result" "$step" >"$folder/$step/result"
    cat "$folder/$step/log" "$folder/$step/result"
  done
}

# Runs one step with its own counts, prints its summary, and exits. Call it in a subshell.
counted_apart() {
  trap 'exit 130' INT
  passed=0 failed=0 skipped=0 failures=() untested=() times=() summary="" reports=$(mktemp) SECONDS=0
  "$1"
  finish
}

add_up() {  # add_up FOLDER STEP
  local log=$1/$2/log result counts
  result=$(cat "$1/$2/result" 2>/dev/null) || result="          failed    $2"
  summary+=$'\n'$result
  read -ra counts < <(sed -nE 's/^([0-9]+) passed, ([0-9]+) failed, ([0-9]+) skipped$/\1 \2 \3/p' "$log" | tail -n 1)
  passed=$((passed + counts[0])) skipped=$((skipped + counts[2]))
  case $result in
    *" untested "*) untested+=("$2") ;;
    *" failed "*)
      failed=$((failed + (counts[1] > 0 ? counts[1] : 1))) failures+=("$2")
      sed -n '/^== failed in: /,$p' "$log" >>"$reports" ;;
  esac
}
