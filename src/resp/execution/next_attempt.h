// Decides what the runner does after an attempt at a run. Each choice that repeats it makes the run shorter, gives it
// more, or waits within a deadline. So every run ends.
#pragma once

#include <cstdint>

#include "resp/execution/cost_meter.h"

namespace armazem::resp {

// If an attempt has neither answered nor exceeded anything, the store could not load the run's keys.
struct AttemptResult {
  bool has_answers = false;
  Exceeded exceeded = Exceeded::nothing;
  bool was_large = false;
  bool is_one_unit = false;
  bool may_read_more = false;  // It only reads, and an ordinary attempt can load more.
  bool has_unsent_answers = false;
  bool may_get_memory = false;
  bool has_failed = false;  // The store has not run it.
  bool can_be_divided = false;  // A full disk has refused a pipeline.
  bool was_skipped = false;  // An earlier run of its connection has failed, and has been repeated since.
};

enum class NextAttempt : std::uint8_t {
  none,
  same,
  after_store_recovers,
  unit_by_unit,
  read_more,
  first_half,
  first_unit_as_large,
  after_client_has_read,
  after_memory_is_free,
  refuse_first_unit,
};

[[nodiscard]] constexpr NextAttempt next_attempt(const AttemptResult& result) noexcept {
  if (result.has_answers) return NextAttempt::none;
  if (result.was_skipped) return NextAttempt::same;
  if (result.has_failed) return result.can_be_divided ? NextAttempt::unit_by_unit : NextAttempt::after_store_recovers;
  if (result.exceeded == Exceeded::memory) {
    if (result.has_unsent_answers) return NextAttempt::after_client_has_read;
    if (result.may_get_memory) return NextAttempt::after_memory_is_free;
    return result.is_one_unit ? NextAttempt::refuse_first_unit : NextAttempt::first_half;
  }
  if (result.was_large || result.exceeded == Exceeded::final_limit) return NextAttempt::refuse_first_unit;
  if (result.exceeded == Exceeded::ordinary_limit) return NextAttempt::first_unit_as_large;
  if (result.may_read_more) return NextAttempt::read_more;
  return result.is_one_unit ? NextAttempt::first_unit_as_large : NextAttempt::first_half;
}

}  // namespace armazem::resp
