// Store in a std::map, for tests and for the simulation: the port's contract in its plainest form, nothing durable.
//
// Every task is ready when it is returned. Thread rule: any thread, one mutex.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <string>

#include "adapters/common/local_feed.h"
#include "core/mutex.h"
#include "core/time.h"
#include "ports/changes.h"
#include "ports/store.h"

namespace armazem {

class MemoryStore final : public Store, public ChangeLog, private ChangeSink, private RecordSource {
 public:
  // `time` must outlive the store.
  explicit MemoryStore(const TimeSource& time, std::size_t changes_kept = limits::changes_kept);

  Task<Result<std::optional<Record>>> get(const Key& key, Deadline deadline) override;
  Task<Result<Snapshot>> get_many(std::span<const DeclaredKey> keys, std::size_t bytes_max, Deadline deadline) override;
  Task<Result<Ending>> read(Transaction& transaction, std::size_t bytes_max, Deadline deadline) override;
  Task<Result<BatchResult>> write(Batch batch, ApplyGuard guard, Deadline deadline) override;
  Task<Result<ScanPage>> scan(ScanRequest request, Deadline deadline) override;
  Task<Result<ExpireReport>> expire(ExpireRequest request, Deadline deadline) override;
  Task<Result<PurgeReport>> purge(PurgeRequest request, Deadline deadline) override;
  Task<TierHealth> health(Deadline deadline) override;

  Task<Result<ChangePage>> read_changes(ChangesRequest request, Deadline deadline) override;
  Task<Result<ChangeLogState>> change_log_state(Deadline deadline) override;

  // Its listeners are called with the store's mutex held, so they must not use the store.
  [[nodiscard]] Feed& feed() noexcept { return feed_; }

  // Returns how many pages of collections it holds, also those that wait for the sweep.
  [[nodiscard]] std::size_t page_count();

 private:
  struct Stored {
    Record record;
    std::optional<std::uint64_t> place;
  };
  using Records = std::map<std::string, Stored, std::less<>>;

  void load(WriteStep& step, std::size_t bytes_max) REQUIRES(mutex_);
  void load_record(Slot& slot) override;
  void load_page(PageSlot& page) override;
  std::optional<KeyListing> list_keys(const KeyQuery& query) override;
  [[nodiscard]] bool removes_ranges() const noexcept override { return true; }
  void remove_range(const RemovedRange& range, Workspace& workspace) REQUIRES(mutex_);
  [[nodiscard]] ScanPage scan_page(const ScanRequest& request, const KeyRange& range) const REQUIRES(mutex_);
  void store_slot(const Slot& slot) REQUIRES(mutex_);
  void store_page(const PageSlot& page, std::uint64_t now_ms) REQUIRES(mutex_);
  void drop_page(const Key& key, std::uint64_t now_ms) REQUIRES(mutex_);
  void set_place(Records::value_type& stored, std::optional<std::uint64_t> place) REQUIRES(mutex_);
  void add_change(std::string_view key, const Record& record, std::string_view bytes) override;
  void add_expiry(std::string_view key, const Version& version, std::uint64_t expired_at_ms) override;
  void add_message(const ChannelMessage& message) override;
  void log(Change change);
  [[nodiscard]] LogPoint point_at(std::uint64_t position) const REQUIRES(mutex_);  // not after the last one

  const TimeSource& time_;
  const std::size_t changes_kept_;
  const std::string log_id_;
  Mutex mutex_;
  Records records_ GUARDED_BY(mutex_);
  std::set<std::pair<std::uint64_t, std::string>> places_ GUARDED_BY(mutex_);
  std::uint64_t noted_ms_ GUARDED_BY(mutex_) = 0;
  std::deque<Change> changes_ GUARDED_BY(mutex_);  // positions follow each other without a gap
  std::size_t changes_bytes_ GUARDED_BY(mutex_) = 0;
  std::uint64_t last_position_ GUARDED_BY(mutex_) = 0;
  FeedEvents events_ GUARDED_BY(mutex_);
  LocalFeed feed_;
};

}  // namespace armazem
