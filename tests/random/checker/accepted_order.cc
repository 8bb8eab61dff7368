#include "checker/accepted_order.h"

#include <algorithm>
#include <vector>

namespace armazem::checker {
namespace {

// The role and the version of an Op follow what became of the write. This rule needs what its client was told.
bool is_answered_write(const Op& op) noexcept {
  const Event& event = *op.event;
  const bool answered = event.outcome == Outcome::ok || event.outcome == Outcome::accepted;
  return answered && event.kind != Kind::get && !event.version.is_nil();
}

}  // namespace

std::optional<Verdict> check_accepted_order(const KeyHistory& key) {
  std::vector<const Op*> by_answer;
  for (const Op& op : key.ops()) {
    if (is_answered_write(op)) by_answer.push_back(&op);
  }
  std::ranges::sort(by_answer, {}, [](const Op* op) { return op->event->returned_us; });
  auto next = by_answer.begin();
  const Op* newest = nullptr;
  for (const Op& op : key.ops()) {
    if (!is_answered_write(op) || op.event->outcome != Outcome::accepted) continue;
    for (; next != by_answer.end() && (*next)->event->returned_us < op.event->invoked_us; ++next) {
      if (newest == nullptr || newest->event->version < (*next)->event->version) newest = *next;
    }
    if (newest == nullptr || newest->event->version < op.event->version) continue;
    return key.violation(Violation::accepted_order,
                         "accepted under a version that is not newer than " + newest->event->version.text() +
                             ", which was answered before it began",
                         {newest, &op});
  }
  return std::nullopt;
}

}  // namespace armazem::checker
