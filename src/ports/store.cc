#include "ports/store.h"

#include <utility>

namespace armazem {

Task<Result<std::vector<Outcome>>> outcomes_of(Task<Result<BatchResult>> writing) {
  using Outcomes = Result<std::vector<Outcome>>;
  static constexpr auto take = [](Result<BatchResult>&& written) {
    return written ? Outcomes(std::move(written->outcomes)) : Outcomes(fail(std::move(written.error())));
  };
  if (writing.ready()) return Task<Outcomes>(take(writing.take_ready()));
  return [](Task<Result<BatchResult>> pending) -> Task<Outcomes> {
    co_return take(co_await std::move(pending));
  }(std::move(writing));
}

Task<Result<std::vector<Outcome>>> Store::apply(std::vector<Mutation> mutations, ApplyGuard guard, Deadline deadline) {
  return outcomes_of(write({std::move(mutations)}, guard, deadline));
}

}  // namespace armazem
