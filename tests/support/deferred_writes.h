// Writes through the embedded store's commit pipeline.
#pragma once

#include <future>
#include <memory>
#include <utility>

#include "ports/store.h"
#include "support/run_task.h"

namespace armazem::test {

// Returns when the batch is durable. The batches of other threads are decided meanwhile.
inline Result<BatchResult> write_deferred(Store& store, Batch batch) {
  batch.takes_ticket = true;
  Result<BatchResult> decided = TestExecutor().run(store.write(std::move(batch), {}, Deadline::none()));
  if (!decided || !decided->ticket) return decided;
  const auto ended = std::make_shared<std::promise<void>>();
  const std::future<void> end = ended->get_future();
  decided->ticket->on_end([ended] { ended->set_value(); });
  end.wait();
  if (!decided->ticket->result()) return fail(decided->ticket->result().error());
  return decided;
}

}  // namespace armazem::test
