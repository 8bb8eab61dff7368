#include "simulation/errands.h"

#include <array>
#include <string_view>

namespace armazem::sim {

std::vector<Errand> make_errands(const Random& root, unsigned size) {
  using Job = Errand::Job;
  // Most runs have one subject, so that their clients meet.
  constexpr std::array<std::array<Job, 2>, 6> subjects{{{Job::transfer, Job::audit},
                                                        {Job::count, Job::count},
                                                        {Job::lock, Job::lock},
                                                        {Job::create_one_of_a_pair, Job::create_one_of_a_pair},
                                                        {Job::put, Job::edit},
                                                        {Job::move_elements, Job::look_at_elements}}};
  Random all = root.stream(12);
  const std::uint64_t subject = all.below(subjects.size() + 1);
  std::vector<Errand> errands(all.between(5, 12) * size);
  for (std::uint32_t i = 0; i < errands.size(); ++i) {
    Random random = root.stream(900'000 + i);
    Errand& errand = errands[i];
    const auto& jobs = subjects[subject < subjects.size() ? subject : random.below(subjects.size())];
    errand.job = jobs[random.below(jobs.size())];
    errand.number = i + 1;
    errand.client = static_cast<std::uint32_t>(random.below(errand_clients));
    errand.choice = static_cast<std::uint32_t>(random.below(600));
    errand.pause = random.chance(70) ? random.below(1'500) : random.spread(1'500, 300'000);
    errand.api = random.below(6);
    const bool has_receipt = errand.job != Job::put && errand.job < Job::move_elements;
    if (has_receipt && random.chance(50)) errand.tries = 3;
  }
  return errands;
}

std::string describe(const Errand& errand) {
  constexpr std::array<std::string_view, 9> jobs{
      "transfer", "audit", "count", "lock", "create one of a pair", "put", "edit", "move elements", "look at elements"};
  return "client " + std::to_string(errand.client) + ": after " + std::to_string(errand.pause) + " us " +
         std::string(jobs[static_cast<std::size_t>(errand.job)]) + " (errand " + std::to_string(errand.number) +
         ", choice " + std::to_string(errand.choice) + "), up to " + std::to_string(errand.tries) + " tries";
}

}  // namespace armazem::sim
