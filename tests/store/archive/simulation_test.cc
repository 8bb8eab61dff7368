// Months of simulation.h. ARMAZEM_ARCHIVE_SEEDS=N runs more of them.
#include "archive/simulation.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>

#include "archive/planted.h"
#include "io/log.h"

namespace armazem::test {
namespace {

using testing::HasSubstr;

std::string first_violation(Bug bug, const std::vector<Simulation::Incident>& incidents = {}, std::uint64_t seeds = 6) {
  log::setup(log::Level::off, log::Format::text);
  planted_bug = bug;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    try {
      Simulation(seed).run_days(30, incidents);
    } catch (const std::runtime_error& violation) {
      return "seed " + std::to_string(seed) + ": " + violation.what();
    }
  }
  return "";
}

TEST(ArchiveSimulation, KeepsItsPromises) {
  const char* const seeds = std::getenv("ARMAZEM_ARCHIVE_SEEDS");
  const std::vector all{&Simulation::drill,
                        &Simulation::drill_during_reboot,
                        &Simulation::late_upload_after_reboot,
                        &Simulation::late_mount_after_reboot,
                        &Simulation::archive_loses_a_takeover,
                        &Simulation::rolling_deployment,
                        &Simulation::copy_of_running_server,
                        &Simulation::staging_gets_the_url,
                        &Simulation::recovery_without_flags,
                        &Simulation::time_without_archive,
                        &Simulation::flush_and_wrong_clock,
                        &Simulation::quota,
                        &Simulation::lost_object};
  EXPECT_EQ(first_violation(Bug::none, all, seeds != nullptr ? std::stoull(seeds) : 6), "");
}

TEST(ArchiveSimulation, FindsPlantedBugs) {
  EXPECT_THAT(first_violation(Bug::prunes_a_needed_object), HasSubstr("a needed object is gone"));
  EXPECT_THAT(first_violation(Bug::overlooks_a_gap), HasSubstr("a state that never existed"));
  EXPECT_THAT(first_violation(Bug::old_server_goes_on), HasSubstr("a second server goes on"));
}

TEST(ArchiveSimulation, FindsWrongOwners) {
  EXPECT_THAT(first_violation(Bug::ignores_claims, {&Simulation::drill}), HasSubstr("a drill takes"));
  EXPECT_THAT(first_violation(Bug::ignores_address, {&Simulation::staging_gets_the_url}), HasSubstr("second server"));
  EXPECT_THAT(first_violation(Bug::overlooks_candidates, {&Simulation::drill_during_reboot}),
              HasSubstr("a drill takes"));
  EXPECT_THAT(first_violation(Bug::forgets_inheritance, {&Simulation::archive_loses_a_takeover}),
              HasSubstr("does not catch up"));
  EXPECT_THAT(first_violation(Bug::any_change_is_rival, {&Simulation::late_upload_after_reboot}),
              HasSubstr("the owner stops"));
  EXPECT_THAT(first_violation(Bug::hides_a_refusal, {&Simulation::copy_of_running_server}), HasSubstr("second server"));
  EXPECT_THAT(first_violation(Bug::overlooks_numbered_notes, {&Simulation::drill}), HasSubstr("a drill takes"));
  EXPECT_THAT(first_violation(Bug::torn_object_is_rival), HasSubstr("the owner stops"));
  EXPECT_THAT(first_violation(Bug::gives_up_at_once, {&Simulation::rolling_deployment}), HasSubstr("with no server"));
}

TEST(ArchiveSimulation, FindsWhatCannotBeRestored) {
  EXPECT_THAT(first_violation(Bug::prunes_by_sent_age, {&Simulation::quota}), HasSubstr("stays full"));
  EXPECT_THAT(first_violation(Bug::lists_from_zero), HasSubstr("delete markers"));
  EXPECT_THAT(first_violation(Bug::overlooks_holes, {&Simulation::lost_object}), HasSubstr("no alert"));
  EXPECT_THAT(first_violation(Bug::trusts_empty_objects, {&Simulation::lost_object}), HasSubstr("no alert"));
  EXPECT_THAT(first_violation(Bug::forgets_retention, {&Simulation::recovery_without_flags}), HasSubstr("is gone"));
  EXPECT_THAT(first_violation(Bug::ignores_marks, {&Simulation::flush_and_wrong_clock}), HasSubstr("of a flush"));
}

}  // namespace
}  // namespace armazem::test
