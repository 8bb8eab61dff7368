// What the blocking pops of lists and sorted sets have in common.
#pragma once

#include <cstddef>
#include <cstdint>

#include "resp/commands/blocking.h"
#include "resp/commands/collections.h"

namespace armazem::resp {

struct BlockingPop {
  Shape shape = Shape::list;
  Direction end = Direction::forward;
  std::uint64_t count = 1;
};

inline constexpr KeyPositions keys_before_timeout{1, -2, 1, needs::update, needs::update};
inline constexpr Flags blocking_pop_flags = flags::writes | flags::blocks | flags::hands_over | flags::pops;

// Whether a try must open the command's key `i`. As in Redis, a key that gets another type during the wait is no error.
[[nodiscard]] inline bool is_worth_opening(const Call& call, Shape shape, std::size_t i) {
  const Call::Entry entry = call.entry(i);
  return entry.live && (shape_of(entry.content_type) == shape || !kept_of_last_try(call));
}

// Calls `pop` with the first collection that is not empty, and with the index of its key. `open` is `list_of` or
// `sorted_set_of`.
template <class Open, class Pop>
void pop_or_wait(Call& call, const BlockingPop& wanted, const Open& open, const Pop& pop) {
  for (std::size_t i = 0; i < call.key_count(); ++i) {
    if (!is_worth_opening(call, wanted.shape, i)) continue;
    auto collection = open(call, i);
    if (!collection) return;
    if (collection->empty()) continue;
    if (call.blocking == nullptr) return pop(*collection, i);
    Blocking& blocking = *call.blocking;
    const RankRange range = range_at_end(wanted.end, wanted.count, collection->size());
    if (blocking.only_looks || !call.expects(range.count)) return;
    blocking.outcome.taken = {i, collection->size() - range.count};
    if (blocking.ticket) {
      blocking.ticket->store(call.view, call.key(i), wanted.end, collection->read(range, wanted.end));
    }
    return pop(*collection, i);
  }
  call.reply.null_array();
  wait_for_keys(call);
}

}  // namespace armazem::resp
