#!/usr/bin/env bash
# Installs what the tests need, builds, runs them, and ends with the time of each step and one line of counts.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")" || exit 1
. scripts/options.sh
. scripts/packages.sh
. tests/support/ci/commands.sh
. tests/support/ci/steps.sh
. tests/support/ci/runner.sh

usage() {
  cat <<EOT
Usage: ./test.sh [WHAT]

  (nothing)    shows that the product works: unit tests, both protocols, the command line, kill -9, the data of
               earlier releases, and a short run of a real cluster
  check        runs the linters on what has changed since the last commit that passed them. --since COMMIT, --fix
  FOLDER       runs the tests of one folder of tests/: ${folders[*]}
  FOLDER/STEP  runs one step of a folder
  ci [STEP…]   runs the steps of CI, or only these, until the first failure. --keep-going runs the others, too
  all          runs every step of every folder that has not passed on this commit yet. A release needs them all

In ci and all, a step fails if all tests of one of its commands skip. --absent STEP allows that, and may be repeated.
ARMAZEM_SKIP_INSTALL=1 installs no packages.

The steps of ci:
$(fold -s -w 116 <<<"${steps_of_ci[*]}" | sed 's/^/  /')

The steps of the folders:
$(fold -s -w 116 <<<"${steps_of_all[*]}" | sed 's/^/  /')

Longer runs:
  random/faults      --minutes N, --seed S, --report FILE, --only WORD…, --once, --list
  random/operator    --minutes N, --seed S, --site native|docker|machines, --only WORD…, --once
  random/one_server  --minutes N, --memory MIB, --seed S, --seeds S…, --program FILE
  random/simulation  --seeds N
  random/fuzz        --minutes N for each target (default 1). It is not part of all, nor are the next two
  cluster/ageing     --minutes N (default 15)
  store/soak         200 rounds of kill -9
EOT
}

trap 'exit 130' INT  # Otherwise Ctrl-C would end one step and start the next.

what=${1:-}
[ $# -eq 0 ] || shift
case $what in
  -h|--help) usage; exit 0 ;;
  "") run_step quick ;;
  check) run_step check "$@" ;;
  ci) run_ci "$@" ;;
  all) run_all "$@" ;;
  *) run_folder "$what" "$@" ;;
esac; finish  # Bash reads one command at a time, and this file may be edited during a run.
