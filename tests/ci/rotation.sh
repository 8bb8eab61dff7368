# shellcheck shell=bash
# Gives the time that CI has left to the stages that do not always run. Sourced by test.sh.

# Each stage stands with its minutes on two idle cores, after the stages that always run.
rotation=(released:25 failover:18 simulation:4 applications:19 asan:8 faults:9 cluster:45 extras:7 current:10 machines:25
  weekend:35 tsan:10 backlogs:20 docker:50 weekend_1gib:35 deploy:4 workers:20 archive:7)

# rotate TURN MINUTES: goes once round the list, beginning at TURN, and runs each stage that should end before the whole
# run is MINUTES old. The first may take 15 minutes more, or long stages would never run. A stage must also end
# before `limit` if it takes twice as long, as it does on a slow or busy machine. The names are added to `summary`.
rotate() {
  local first=$(($1 % ${#rotation[@]})) end=$((($2 + 15) * 60)) entry needed ran=() left=()
  for entry in "${rotation[@]:first}" "${rotation[@]:0:first}"; do
    needed=$((${entry#*:} * 60))
    if [ $((SECONDS + needed)) -le "$end" ] && [[ -z ${limit:-} || $((SECONDS + 2 * needed)) -le $limit ]]; then
      "stage_${entry%:*}"
      ran+=("${entry%:*}")
    else
      left+=("${entry%:*}")
    fi
    end=$(($2 * 60))
  done
  summary+=$'\n'"stages that had their turn: ${ran[*]:-none}"
  [ ${#left[@]} -eq 0 ] || summary+=$'\n'"not run, because $2 minutes are not enough: ${left[*]}"
}
