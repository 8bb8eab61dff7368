#include "resp/flushes/paged_flush.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "io/log.h"
#include "resp/store_calls.h"

namespace armazem::resp {
namespace {

constexpr std::chrono::milliseconds flush_renewal_interval{RunningFlushes::silence_ms / 4};
// Each process stamps with the latest time that the store's clock can show, so another one may be a little ahead.
constexpr std::uint64_t flush_lead_ms = 5;

bool ends_flush(const Error& error) noexcept {
  return error.code == ErrorCode::data_damaged || error.code == ErrorCode::internal;
}

// The store has deleted the doomed values when it loaded them. Only a wrong clock can have put an old one into the future.
struct PageDeletion final : Transaction {
  void run(TransactionView& view) override {
    const std::uint64_t now_ms = std::max(view.now_ms(), not_before.ms());
    const std::uint64_t future_ms = now_ms + static_cast<std::uint64_t>(limits::version_wait_max.count());
    for (std::size_t i = 0; i < keys.size(); ++i) {
      const Record* const record = view.record(i);
      if (record != nullptr && record->version.ms() > future_ms) view.remove_if_stored(i);
    }
    view.commit();
  }
};

struct OrphanSearch final : Transaction {
  bool has_found = false;

  void run(TransactionView& view) override {
    has_found = RunningFlushes(view.get(0).bytes, view.now_ms()).orphan().has_value();
  }
};

}  // namespace

struct PagedFlush::NoticeWrite final : Transaction {
  Notice notice = Notice::renewal;
  Tick sent_at;  // What is written while the notice waits for the store comes after the flush.
  RunningFlushes::Flush before;
  RunningFlushes::Flush after;  // It has no ranges if there is nothing to go on with.
  std::uint64_t now_ms = 0;

  [[nodiscard]] bool names_its_keys() const noexcept override { return notice != Notice::hold; }

  void run(TransactionView& view) override {
    now_ms = view.now_ms();
    RunningFlushes flushes(view.get(0).bytes, now_ms);
    change(flushes);
    if (flushes.empty()) {
      view.remove_if_stored(0);
    } else {
      view.put(0, {flushes.encode(), "application/octet-stream", ValueForm::bytes}, now_ms + RunningFlushes::lease_ms,
               TransactionView::Write::replacement);
    }
    view.commit();
  }

  void change(RunningFlushes& flushes) {
    after = before;
    switch (notice) {
      case Notice::hold: after.tick = std::max(not_before, flushes.newest().next()); return flushes.hold(after);
      case Notice::beginning:
        after.tick = std::max(before.tick, Tick::from_ms(sent_at.ms() + flush_lead_ms));
        if (!flushes.begin(before, after.tick)) after = {};
        return;
      case Notice::withdrawal:
        after = {};
        flushes.release(before);
        return;
      case Notice::take_over: after = flushes.orphan().value_or(RunningFlushes::Flush()); return flushes.renew(after);
      case Notice::renewal: return flushes.renew(before);
      case Notice::end: after = {}; return flushes.finish(before);
    }
  }
};

Task<Result<void>> PagedFlush::hold(std::vector<KeyRange> ranges, Deadline deadline) {
  flush_.ranges = std::move(ranges);
  return give_notice(Notice::hold, deadline);
}

Task<Result<void>> PagedFlush::begin(Deadline deadline) {
  if (is_done()) co_return Result<void>();
  Result<void> done = co_await give_notice(Notice::beginning, deadline);
  if (done && is_done()) done = fail(ErrorCode::overloaded, "the store is too slow to begin a flush");
  co_return done;
}

Task<Result<void>> PagedFlush::take_over(Deadline deadline) {
  OrphanSearch search;
  search.keys.push_back({RunningFlushes::key()});
  const Result<Transactor::Done> read = co_await transactor_.read(search, transactor_.bytes_max(), deadline);
  if (!read) co_return fail(read.error());
  if (!search.has_found) co_return Result<void>();
  co_return co_await give_notice(Notice::take_over, deadline);
}

Task<Result<std::size_t>> PagedFlush::step(Deadline deadline) {
  const std::size_t listed = listed_.size();
  Result<void> done;
  std::optional<std::string> walked_key;
  if (MonotonicClock::now() >= next_renewal_) {
    done = co_await give_notice(Notice::renewal, deadline);
  } else if (listed > 0) {
    walked_key = listed_.front().key.text();
    done = co_await delete_some(deadline);
  } else if (must_list()) {
    walked_key = flush_.ranges[listed_ranges_].first;
    done = co_await list_page(deadline);
  } else {
    done = co_await give_notice(Notice::end, deadline);
  }
  if (done) co_return listed - std::min(listed, listed_.size());
  if (ends_flush(done.error())) {
    // The other ranges stay doomed, because an earlier flush may rely on that. The relay finishes them.
    std::erase_if(flush_.ranges, [&](const KeyRange& range) { return walked_key && !range.contains(*walked_key); });
    // Otherwise imports would wait for ever. If this fails too, the next process comes to the same point.
    (void)co_await give_notice(Notice::end, deadline);
  }
  co_return fail(std::move(done.error()));
}

Task<Result<void>> PagedFlush::give_notice(Notice notice, Deadline deadline) {
  const auto write = std::make_shared<NoticeWrite>();
  write->keys.push_back({RunningFlushes::key()});
  write->client = client_;
  write->notice = notice;
  write->sent_at = transactor_.next_tick();
  write->before = flush_;
  const Result<void> written = co_await write_transaction(transactor_, write, deadline);
  if (!written) co_return written;
  flush_ = write->after;
  next_renewal_ = MonotonicClock::now() + flush_renewal_interval;
  const std::uint64_t before_ms = std::exchange(noticed_ms_, write->now_ms);
  if (before_ms != 0 && RunningFlushes::age_ms(before_ms, noticed_ms_) >= RunningFlushes::lease_ms) {
    co_return fail(ErrorCode::internal, "the store's clock has moved by an hour, so it has forgotten the flush");
  }
  co_return written;
}

Task<Result<void>> PagedFlush::list_page(Deadline deadline) {
  const KeyRange& range = flush_.ranges[listed_ranges_];
  ListRequest request;
  request.prefix = range.first;
  request.after = position_;
  request.entries_max = limits::scan_entries_max;
  request.keys_only = request.is_for_deleting = true;
  Result<ListPage> page = co_await lister_.page(std::move(request), deadline);
  if (!page) co_return fail(std::move(page.error()));
  for (ScanEntry& entry : page->entries) {
    if (range.contains(entry.key.text())) listed_.push_back(std::move(entry));
  }
  position_ = std::move(page->next_after);
  if (!position_ || !range.contains(*position_)) {
    position_.reset();
    ++listed_ranges_;
  }
  co_return Result<void>();
}

// The store may have to read the values while other writes wait, so their bytes limit a transaction.
Task<Result<void>> PagedFlush::delete_some(Deadline deadline) {
  const auto deletion = std::make_shared<PageDeletion>();
  deletion->client = client_;
  auto end = listed_.begin();
  for (std::size_t bytes = 0; end != listed_.end() && bytes < limits::batch_bytes_max; ++end) {
    bytes += end->value_bytes;
    deletion->keys.push_back({end->key, false});
  }
  const Result<void> written = co_await write_transaction(transactor_, deletion, deadline);
  if (written) listed_.erase(listed_.begin(), end);
  co_return written;
}

std::string report_unfinished_flush(const Error& error) {
  const std::string next = ends_flush(error) ? "send it again" : "a server goes on with it within seconds if it can";
  log::warn("a flush has stopped, and some keys may be left", {{"error", error.message}, {"next", next}});
  return "ERR some keys may be left; " + next + ": " + error.message;
}

}  // namespace armazem::resp
