// Waits until the workers have taken everything that the queue confirmed before, by sending a write through each
// partition that changes nothing, and waiting for its answer.
//
// Workers compete, so one that got an earlier message may still be writing it. A second round gives it the time of two
// messages. A worker that hangs with a message is not waited for.
//
// Thread rule: any thread; stateless.
#pragma once

#include <vector>

#include "core/hybrid_clock.h"
#include "service/enqueuer.h"
#include "service/op_ids.h"

namespace armazem {

class QueueBarrier {
 public:
  // All must outlive the barrier.
  QueueBarrier(Enqueuer& queue, HybridClock& clock, OpIdSource& ops);

  // unavailable: the queue or the workers did not answer in time.
  Task<Result<void>> pass(Deadline deadline);

 private:
  Task<void> pass_partition(const Key& key, Deadline deadline, bool& passed);

  Enqueuer& queue_;
  HybridClock& clock_;
  OpIdSource& ops_;
  std::vector<Key> keys_;  // one of each partition, which never have a value
};

}  // namespace armazem
