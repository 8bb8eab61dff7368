#include "service/queue_barrier.h"

#include <string>

namespace armazem {

QueueBarrier::QueueBarrier(Enqueuer& queue, HybridClock& clock, OpIdSource& ops)
    : queue_(queue), clock_(clock), ops_(ops) {
  // Ordinary keys, so that workers of every release take them. U+10FFFF is no character, and no text has it.
  for (std::size_t number = 0; keys_.size() < queue.partitions(); ++number) {
    const std::string text = "\xF4\x8F\xBF\xBF barrier " + std::to_string(number);
    if (partition_of(text, queue.partitions()) == keys_.size()) keys_.push_back(*Key::parse(text));
  }
}

Task<Result<void>> QueueBarrier::pass(Deadline deadline) {
  constexpr int rounds = 2;
  bool passed = true;
  TaskScope partitions(co_await this_executor());
  for (int round = 0; round < rounds && passed; ++round) {
    for (const Key& key : keys_) partitions.spawn(pass_partition(key, deadline, passed));
    co_await partitions.join();
  }
  if (passed) co_return Result<void>();
  co_return fail(ErrorCode::unavailable, "earlier writes may still wait in the queue; nothing was changed");
}

Task<void> QueueBarrier::pass_partition(const Key& key, Deadline deadline, bool& passed) {
  const Mutation nothing{Mutation::Kind::remove, key, {}, clock_.stamp(ops_.next()), {}, {}};
  const DecisionWait wait{deadline.time(), true, true};
  const QueuedWrite queued = co_await queue_.submit(nothing, wait);
  if (queued.status != QueuedWrite::Status::decided) passed = false;
}

}  // namespace armazem
