# shellcheck shell=bash disable=SC2034,SC2154
# What 'ci' and 'all' run, and in which order. Sourced by test.sh, which has the stages and the variables used here.

artifacts=tests/shipped/test_artifacts.py

image_and_compose() {
  stop_cluster; docker_tests "the image, and the cluster of Compose" tests/docker/test_{shipped_containers,one_line}.py -m "not slow"
}
package_and_tarball() {
  fresh_system_tests "the package under systemd, and the tarball" "$artifacts::test_the_package_under_systemd[bookworm]" \
    "$artifacts::test_the_tarball_needs_neither_packages_nor_root[bookworm-on-trixie]"
}
debian_13() {
  fresh_system_tests "Debian 13: ./start.sh and the package" "$artifacts::test_start_installs_builds_and_serves[trixie]" \
    "$artifacts::test_the_package_under_systemd[trixie]"
}
killed_primary() {
  packages ruby-sidekiq
  pytests "a killed primary under real workers" release "tests/applications/test_workers_live.py::test_through[killed-primary]"
}
last_release() { pytests "the tests of the last release" release tests/released -m last_suites; }
job_queues_through_a_kill() {
  packages ruby-sidekiq
  ARMAZEM_CRASH_ROUNDS=1 pytests "Sidekiq, BullMQ and Celery through kill -9" release \
    tests/applications/test_no_job_is_lost.py::test_through_kill_9 -n 3
}
overlapping_faults() { stage_one_server --seeds 1 2; stage_one_server --memory 1024 --seeds 3; }
large_calls() { backlog_tests "large calls of job libraries, in short" -k armazem -m "not slow"; }

# This is the part of 'simulation' that needs no second build. Other commits get other seeds.
short_simulation() {
  run "simulation of 10000 seeds" step build/release/bin/simulation --first $((1 + ARMAZEM_TEST_SEED)) --seeds 10000 \
    --jobs 2 --no-progress
}
sanitized_units() { packages sanitizers; configure asan; compile asan unit_tests fuzz_targets; ctests asan -L 'unit|corpus'; }

quick() { stage_quick -DARMAZEM_WERROR=ON; }

# These are what `quick` leaves out of the stages from unit to crash.
rest_of_one_server() {
  build_release
  tests_without_servers unit
  ARMAZEM_CRASH_ROUNDS=5 pytests "cases that wait or repeat" release "${quick_folders[@]}" tests/compatibility \
    "${side_by_side[@]}" -m "slow and not installs"
  with_the_pipeline_forced
  run "micromamba, which installs Redis 7.2" step micromamba --version && beside_redis_7_2
  pytests "web pages and client libraries" release tests/{web,clients} "${side_by_side[@]}" -m "not installs"
  archive_tests "the archive, in short" -m "not slow"
  stage_scripts
}
rest_of_the_cluster() {
  build_release
  contract_tests
  pytests "the cluster loses Redis" release "tests/e2e/test_tiers_away.py::test_one_tier_away[redis-stopped]"
  through_nginx "large collections on the cluster" tests/resp/test_differential.py -k "normal and LargeCollections"
  through_nginx "client libraries on the cluster" tests/clients -m "not installs"
  stop_cluster
}

# The first two steps must finish. The others give way on a slow machine, the last one first.
plan_of_ci() {
  local minutes=$(($1 < 85 ? $1 : 85))
  limit=$((87 * 60)) fail_fast=1 times_file=${XDG_CACHE_HOME:-$HOME/.cache}/armazem/times-of-ci.txt
  mkdir -p "${times_file%/*}"
  stage_check
  quick
  packages test cluster
  until_minute "$minutes" image_and_compose package_and_tarball debian_13 killed_primary last_release \
    overlapping_faults rest_of_one_server rest_of_the_cluster job_queues_through_a_kill large_calls short_simulation \
    sanitized_units lint_all
}

fresh_systems() { fresh_system_tests "fresh systems" tests/shipped tests/distributions; }
earlier_releases() {
  wait_for_cluster
  pytests "tests of earlier releases" release tests/released -m "not repeated and not older_program and not slow"
}
rest_of_the_archive() { archive_tests "the rest of the archive" -m slow; }
backlogs_and_weekends() { backlog_tests "large calls and the long weekend"; }

# These steps do not depend on timing, so they run with the lowest priority.
when_idle() { renice --priority 19 --pid "$BASHPID" >/dev/null; "$@"; }
linters() { when_idle stage_linters; }
simulation() { when_idle stage_simulation; }
# A step in which nothing passes has failed, so the builds are counted.
sanitizer_builds() { when_idle build asan; build tsan; passed=$((passed + 2)); }

# What the steps share is installed and built first. Three machines, or the cluster of Compose, need a whole core even
# while idle, so other tests would starve beside them. Of the other steps, those at the front mostly wait, and those at
# the back mostly compute.
plan_of_all() {
  without_repeats=1
  packages lint sanitizers deploy machines faults
  need_packages docker package-test "${software_for_redis[@]}" || true
  build_release
  open_record build/steps "$1"
  from_both_ends build/steps stage_machines simulation sanitizer_builds
  from_both_ends build/steps stage_docker linters
  from_both_ends build/steps stage_failover stage_workers stage_cluster stage_current stage_faults stage_applications \
    backlogs_and_weekends rest_of_the_archive rest_of_the_cluster overlapping_faults earlier_releases rest_of_one_server \
    quick fresh_systems stage_deploy stage_extras stage_tsan stage_asan
}
