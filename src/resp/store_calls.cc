#include "resp/store_calls.h"

#include <memory>
#include <utility>

namespace armazem::resp {
namespace {

struct Observing final : Transaction {
  std::vector<Observation> seen;

  void run(TransactionView& view) override {
    seen.assign(keys.size(), {});
    for (std::size_t i = 0; i < keys.size(); ++i) {
      const TransactionView::Entry entry = view.get(i);
      const Record* const record = view.record(i);
      seen[i] = {record != nullptr ? record->version : Version(), entry.live, std::string(entry.bytes), std::nullopt};
      if (entry.expires_at_ms) seen[i].time_left.emplace(*entry.expires_at_ms - view.now_ms());
    }
  }
};

struct RecordWrite final : Transaction {
  std::string bytes;
  std::uint64_t life_ms = 0;

  void run(TransactionView& view) override {
    view.put(0, {bytes, "application/octet-stream", ValueForm::bytes}, view.now_ms() + life_ms,
             TransactionView::Write::replacement);
    view.commit();
  }
};

}  // namespace

Task<Result<std::vector<Observation>>> observe(Transactor& transactor, std::vector<DeclaredKey> keys,
                                               Deadline deadline) {
  Observing observing;
  observing.keys = std::move(keys);
  const Result<Transactor::Done> done = co_await transactor.read(observing, transactor.bytes_max(), deadline);
  if (!done) co_return fail(done.error());
  if (*done != Transactor::Done::yes) co_return fail(ErrorCode::data_damaged, "a record of the server is too large");
  co_return std::move(observing.seen);
}

Task<Result<void>> keep_record(Transactor& transactor, Key key, std::string bytes, std::chrono::milliseconds life,
                               Deadline deadline) {
  auto write = std::make_shared<RecordWrite>();
  write->keys.push_back({std::move(key), false});
  write->argument_bytes = bytes.size();
  write->bytes = std::move(bytes);
  write->life_ms = static_cast<std::uint64_t>(life.count());
  return write_transaction(transactor, std::move(write), deadline);
}

Task<Result<void>> write_transaction(Transactor& transactor, std::shared_ptr<Transaction> transaction,
                                     Deadline deadline) {
  const Result<Transactor::Done> done = co_await transactor.write(std::move(transaction), deadline);
  if (!done) co_return fail(done.error());
  if (*done != Transactor::Done::yes) co_return fail(ErrorCode::internal, "the write would read too much");
  co_return Result<void>();
}

}  // namespace armazem::resp
