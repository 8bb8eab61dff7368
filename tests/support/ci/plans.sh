# shellcheck shell=bash disable=SC2034,SC2154
# The steps of 'ci' and 'all'. Sourced by test.sh, which has the stages and the variables used here.
# A step is the function step_NAME, or else the stage of that name without the cases that only repeat others.

# All of them must fit into CI's 90 minutes on a slow machine with empty caches. So none builds with another compiler,
# except that of Debian 13.
steps_of_ci=(check quick contracts slow_cases web_and_clients overlapping_faults killed_primary
  image_and_compose package_and_tarball debian_13)

# Three machines, or the cluster of Compose, need a whole core even while idle, so other tests would starve beside them.
whole_steps=(machines docker)
# The longest come first, so that none is left alone at the end.
half_steps=(cluster fresh_systems earlier_releases failover current backlogs applications workers faults operator archive asan tsan
  quick slow_cases extras overlapping_faults web_and_clients other_setups contracts scripts deploy histories)
idle_steps=(sanitizer_builds simulation linters)
steps_of_all=("${whole_steps[@]}" "${half_steps[@]}" "${idle_steps[@]}")
step_seconds_max=$((4 * 3600))  # CTest then takes the step for hung, and kills it.

plan_of_ci() {
  limit=$((88 * 60)) times_file=${XDG_CACHE_HOME:-$HOME/.cache}/armazem/times-of-ci.txt
  mkdir -p "${times_file%/*}"
  one_after_another "${steps_of_ci[@]}"
}

# It runs on a copy of the sources, so no edit during its hours can change what it tests. What the steps share is
# installed and built first.
plan_of_all() {  # plan_of_all CONTINUES
  lock_record build/steps
  enter_a_copy build/sources
  open_record "$1"
  {
    packages lint sanitizers deploy machines faults
    need_packages docker package-test "${software_for_redis[@]}" || true
    build_release
  } 9>&-
  schedule whole "${whole_steps[@]}"
  schedule half "${half_steps[@]}"
  schedule idle "${idle_steps[@]}"
  after sanitizer_builds asan tsan
  run_the_scheduled
}

# Both plans have these steps.

step_quick() { stage_quick -DARMAZEM_WERROR=ON; }
step_contracts() { build_release; contract_tests; stop_cluster; }
step_slow_cases() {
  build_release
  tests_without_servers unit
  ARMAZEM_CRASH_ROUNDS=5 pytests "cases that wait or repeat" release "${quick_folders[@]}" tests/store/compatibility \
    "${side_by_side[@]}" -m "slow and not installs"
}
step_web_and_clients() {
  build_release
  pytests "web pages and client libraries" release tests/{api/web,api/clients} "${side_by_side[@]}" -m "not installs"
}
step_overlapping_faults() { stage_one_server --seeds 1 2; stage_one_server --memory 1024 --seeds 3; }

# Only 'ci' has these. Each is a part of one of the steps of 'all'.

artifacts=tests/shipped/packages/test_artifacts.py

step_killed_primary() {
  packages ruby-sidekiq; build_release
  pytests "a killed primary under real workers" release "tests/applications/test_workers_live.py::test_through[killed-primary]"
}
step_image_and_compose() {
  build_release
  docker_tests "the image, and the cluster of Compose" tests/shipped/docker/test_{shipped_containers,one_line}.py -m "not slow"
}
step_package_and_tarball() {
  build_release
  fresh_system_tests "the package under systemd, and the tarball" "$artifacts::test_the_package_under_systemd[bookworm]" \
    "$artifacts::test_the_tarball_needs_neither_packages_nor_root[bookworm-on-trixie]"
}
step_debian_13() {
  build_release
  fresh_system_tests "./start.sh on Debian 13" "$artifacts::test_start_installs_builds_and_serves[trixie]"
}

# Only 'all' has these.

step_fresh_systems() {
  build_release
  fresh_system_tests "fresh systems" tests/shipped/packages
}
step_earlier_releases() { stage_released; }
step_backlogs() { backlog_tests "large calls and the long weekend"; }
step_other_setups() {
  build_release
  with_the_pipeline_forced
  run "micromamba, which installs Redis 7.2" optional_step sh -c 'micromamba --version || exit 77' && beside_redis_7_2
  wait_for_cluster
  through_nginx "client libraries on the cluster" tests/api/clients -m "not installs"
}
# These tests have deadlines, so they must not run with the idle priority of the simulation.
step_histories() { build_release; ctests release -R 'Property|Linearizability|PowerLoss'; }
# The stage also fails if a path is too rare, so its seeds are fixed. These others change with each commit.
step_simulation() {
  simulate 100000
  run "simulation of 10000 new seeds" step build/release/bin/simulation --first $((100001 + ${ARMAZEM_TEST_SEED:-0})) \
    --seeds 10000 --jobs 2 --no-progress
}
# A step in which nothing passes has failed, so the builds are counted.
step_sanitizer_builds() { build asan; build tsan; passed=$((passed + 2)); }
