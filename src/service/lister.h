// Lists: pages of live keys in byte order, always from the store.
//
// A page is what the store holds at one moment; a walk over several pages is not: a key that exists throughout the
// whole walk is seen exactly once, one that is written or deleted meanwhile is seen as it stands when its page is
// read.
//
// Thread rule: any thread.
#pragma once

#include <chrono>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "async/semaphore.h"
#include "core/time.h"
#include "ports/store.h"

namespace armazem {

class TrustedCache;

struct ListRequest {
  std::string prefix;
  std::optional<std::string> after;
  std::size_t entries_max = limits::list_entries_default;  // 1 .. limits::scan_entries_max
  std::size_t bytes_max = limits::scan_bytes_max;  // of keys and values: the page ends after the entry that reaches it
  bool keys_only = false;
  // Not empty: keys with this text after the prefix are grouped by what comes before it, and it. Each group appears
  // once, among the page's prefixes, and counts as an entry. Its keys are skipped.
  std::string delimiter;
  bool prefixes_only = false;  // with a delimiter: leaves out the entries
  std::chrono::milliseconds time_max = std::chrono::milliseconds::max();  // if less than ListerOptions::page_time
  // The caller deletes what is listed, and gives no delimiter. It also gets the expired values, which a clock that is
  // ahead may only hide. Deleted keys leave the cache, because whoever deleted them may have died before it did that.
  bool is_for_deleting = false;
  StoreMoment* moment = nullptr;  // With it, and without a delimiter, the page shows that moment.
  std::size_t read_bytes_max = std::numeric_limits<std::size_t>::max();  // See ScanRequest.
};

struct ListPage : ScanPage {
  std::vector<std::string> prefixes;  // in byte order
};

// Of its keys and values.
[[nodiscard]] std::size_t bytes_of(const ListPage& page) noexcept;

struct ListerOptions {
  // Pages that may be in the making at once; beyond, a list is refused. Each may hold `bytes_max`.
  std::size_t pages_max = 64;
  // After this time a page ends as it is, even without an entry: many deleted keys lie between two live ones.
  std::chrono::milliseconds page_time{1'000};
  std::chrono::milliseconds failover_wait{0};  // A page waits this long for a store that is unavailable.
};

class Lister {
 public:
  // All must outlive the lister; `cache` may be null.
  Lister(Store& store, const TimeSource& time, TrustedCache* cache = nullptr, ListerOptions options = {}) noexcept
      : store_(store), time_(time), cache_(cache), options_(options), pages_(options.pages_max) {}

  // A full page, or the last one, or as much of it as could be found in the time. `next_after` is set whenever more may
  // follow. Errors are the store's; overloaded also when `pages_max` are being made.
  Task<Result<ListPage>> page(ListRequest request, Deadline deadline);
  // As in ports/store.h.
  Task<Result<std::unique_ptr<StoreMoment>>> hold_moment(Deadline deadline) { return store_.hold_moment(deadline); }

 private:
  Task<Result<ScanPage>> scan_store(const ScanRequest& request, Deadline deadline);
  Task<Result<void>> remove_from_cache(std::vector<Key> keys);
  Task<Result<ListPage>> grouped_page(ListRequest request, Deadline deadline);

  Store& store_;
  const TimeSource& time_;
  TrustedCache* const cache_;
  const ListerOptions options_;
  Semaphore pages_;
};

}  // namespace armazem
