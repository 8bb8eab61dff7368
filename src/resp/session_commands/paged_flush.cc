#include "resp/session_commands/paged_flush.h"

#include <chrono>
#include <memory>

#include "core/running_flushes.h"
#include "resp/session/store_wait.h"
#include "resp/session_commands/key_pages.h"
#include "resp/store_calls.h"

namespace armazem::resp {
namespace {

// The rest of the lease outlasts a failover.
constexpr std::chrono::milliseconds flush_renewal_interval{RunningFlushes::lease_ms / 12};

template <class Change>
void change_running_flushes(TransactionView& view, Change change) {
  const std::size_t key = view.open(RunningFlushes::key());
  RunningFlushes flushes(view.get(key).bytes, view.now_ms());
  change(flushes);
  if (flushes.empty()) return view.remove_if_stored(key);
  view.put(key, {flushes.encode(), "application/octet-stream", ValueForm::bytes},
           view.now_ms() + RunningFlushes::lease_ms, TransactionView::Write::replacement);
}

// A newer value can have old content: its edit did not know of the flush yet, or a clock was ahead.
struct PageDeletion final : Transaction {
  Tick flushed_at;
  bool insists = false;
  std::vector<DeclaredKey> doubtful;

  void run(TransactionView& view) override {
    doubtful.clear();
    for (std::size_t i = 0; i < keys.size(); ++i) {
      const Record* const record = view.record(i);
      if (record == nullptr || record->tombstone || was_replaced_since(*record)) continue;
      if (insists || record->version.tick() <= flushed_at) {
        view.remove(i);
      } else {
        doubtful.push_back(keys[i]);
      }
    }
    view.commit();
  }

  [[nodiscard]] bool was_replaced_since(const Record& record) const noexcept {
    const HistoryEntry* const last = record.history.last_replacement();
    return last != nullptr && last->version.tick() >= flushed_at && last->version.tick() <= not_before;
  }
};

// Takes the keys of one transaction from the front. The store may have to read their values while other writes wait.
std::vector<DeclaredKey> take_keys_of_deletion(std::span<KeyPages::Found>& found) {
  std::vector<DeclaredKey> keys;
  for (std::size_t bytes = 0; !found.empty() && bytes < limits::batch_bytes_max; found = found.subspan(1)) {
    bytes += found.front().value_bytes;
    keys.push_back({std::move(found.front().key), false});
  }
  return keys;
}

}  // namespace

void announce_flush(TransactionView& view, std::span<const KeyRange> ranges, Tick tick) {
  change_running_flushes(view, [&](RunningFlushes& flushes) { flushes.add_or_renew(ranges, tick, view.now_ms()); });
}

struct PagedFlush::NoticeWrite final : Transaction {
  Notice notice = Notice::renewal;
  std::vector<KeyRange> ranges;
  Tick tick;

  void run(TransactionView& view) override {
    if (notice == Notice::renewal) {
      announce_flush(view, ranges, tick);
    } else {
      change_running_flushes(view, [this](RunningFlushes& flushes) { flushes.finish(ranges, tick); });
    }
    view.commit();
  }
};

Task<Result<void>> PagedFlush::run(int first_database, int last_database) {
  for (int database = first_database; database <= last_database; ++database) {
    const Result<void> emptied = co_await empty(database);
    if (!emptied) co_return emptied;
  }
  co_return co_await give_notice(Notice::end);
}

Task<Result<void>> PagedFlush::empty(int database) {
  KeyPages pages(session_, {.database = database, .wanted = needs::removal, .patience = Patience::until_deadline});
  Result<void> done;
  while (done && !pages.ended()) {
    auto found = co_await pages.next("*");
    if (!found) co_return fail(std::move(found.error()));
    if (MonotonicClock::now() >= announced_at_ + flush_renewal_interval) done = co_await give_notice(Notice::renewal);
    for (std::span<KeyPages::Found> rest = *found; done && !rest.empty();) {
      std::vector<DeclaredKey> keys = take_keys_of_deletion(rest);
      co_await session_.shares.pay_for(keys.size());
      done = co_await remove(keys, false);
      if (done && !keys.empty()) done = co_await remove(keys, true);
    }
  }
  co_return done;
}

Task<Result<void>> PagedFlush::remove(std::vector<DeclaredKey>& keys, bool insists) {
  if (!flushed_.are_all && !session_.outlet->stays_open())
    co_return fail(ErrorCode::unavailable, "its client has closed");
  const auto deletion = std::make_shared<PageDeletion>();
  deletion->keys = std::exchange(keys, {});
  deletion->client = tag_of(session_.shares.client().get());
  deletion->flushed_at = tick_;
  const auto write = [&](Deadline until) {
    deletion->insists = insists && session_.outlet->stays_open();
    return write_transaction(session_.services.transactor, deletion, until);
  };
  const Result<void> written = co_await call_store(session_, write, Patience::until_deadline);
  if (written) keys = std::move(deletion->doubtful);
  co_return written;
}

Task<Result<void>> PagedFlush::give_notice(Notice notice) {
  const auto change = std::make_shared<NoticeWrite>();
  change->keys.push_back({RunningFlushes::key()});
  change->client = tag_of(session_.shares.client().get());
  change->notice = notice;
  change->ranges = flushed_.ranges;
  change->tick = tick_;
  announced_at_ = MonotonicClock::now();
  const auto write = [&](Deadline until) { return write_transaction(session_.services.transactor, change, until); };
  co_return co_await call_store(session_, write, Patience::until_deadline);
}

}  // namespace armazem::resp
