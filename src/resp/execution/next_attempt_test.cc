#include "resp/execution/next_attempt.h"

#include <gtest/gtest.h>

#include <utility>
#include <vector>

namespace armazem::resp {
namespace {

TEST(NextAttemptTest, EveryCase) {
  using enum NextAttempt;
  const std::vector<std::pair<AttemptResult, NextAttempt>> cases{
      {{.has_answers = true, .exceeded = Exceeded::memory}, none},
      {{.was_skipped = true}, same},
      {{.has_failed = true}, after_store_recovers},
      {{.has_failed = true, .can_be_divided = true}, unit_by_unit},
      {{.may_read_more = true}, read_more},
      {{}, first_half},
      {{.is_one_unit = true}, first_unit_as_large},
      {{.was_large = true, .is_one_unit = true, .may_read_more = true}, refuse_first_unit},
      {{.exceeded = Exceeded::ordinary_limit, .may_read_more = true}, first_unit_as_large},
      {{.exceeded = Exceeded::final_limit, .may_read_more = true}, refuse_first_unit},
      {{.exceeded = Exceeded::memory, .has_unsent_answers = true, .may_get_memory = true}, after_client_has_read},
      {{.exceeded = Exceeded::memory, .was_large = true, .may_get_memory = true}, after_memory_is_free},
      {{.exceeded = Exceeded::memory}, first_half},
      {{.exceeded = Exceeded::memory, .is_one_unit = true}, refuse_first_unit},
  };
  for (std::size_t i = 0; i < cases.size(); ++i) EXPECT_EQ(next_attempt(cases[i].first), cases[i].second) << i;
}

}  // namespace
}  // namespace armazem::resp
