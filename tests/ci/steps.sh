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

# resumable RECORD CONTINUES STEP…: the file RECORD gets the sources' state, and each step that passes on them. If
# CONTINUES is not empty and the state is the same, those steps do not run again.
resumable() {
  local record=$1 continues=$2 state step since failed_before
  shift 2
  state="sources $(state_of_the_sources | git hash-object --stdin)"
  if [ -z "$continues" ] || ! grep -qsxF "$state" "$record"; then
    [ -z "$continues" ] || say "No step has passed on these sources yet, so all of them run."
    mkdir -p "$(dirname "$record")"
    echo "$state" >"$record"
  fi
  for step; do
    if grep -qxF "$step" "$record"; then
      summary+=$'\n'"       passed before  $step"
      passed=$((passed + 1))
      continue
    fi
    since=$SECONDS failed_before=$((failed + ${#untested[@]}))
    "$step"
    local result=failed
    [ "$((failed + ${#untested[@]}))" -ne "$failed_before" ] || { result=passed; echo "$step" >>"$record"; }
    summary+=$'\n'$(printf '%4d min  %-10s  %s' $(((SECONDS - since + 30) / 60)) "$result" "$step")
  done
}
