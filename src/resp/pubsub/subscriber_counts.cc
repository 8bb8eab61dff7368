#include "resp/pubsub/subscriber_counts.h"

#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

#include "core/counter_text.h"

namespace armazem::resp {
namespace {

constexpr std::chrono::seconds counts_lease{15};
constexpr std::chrono::seconds background_sharing_timeout{4};
// With the longest names, this many make 4 MiB.
constexpr std::size_t counts_written_at_once = 1'000;

char letter_of(SubscriptionKind kind) noexcept { return std::string_view("csp")[static_cast<std::size_t>(kind)]; }

std::string field_of(SubscriptionKind kind, std::string_view name) { return letter_of(kind) + std::string(name); }

std::uint64_t stored_count(const LeaseHolder& holder, TransactionView& view, std::string_view field) {
  std::uint64_t sum = 0;
  holder.find_everywhere(view, field, [&sum](std::string_view value) {
    sum += static_cast<std::uint64_t>(parse_counter(value).value_or(0));
  });
  return sum;
}

std::vector<std::string> stored_names(const LeaseHolder& holder, TransactionView& view, char letter) {
  std::vector<std::string> names;
  holder.visit_everywhere(view, [&](CollectionMember entry) {
    if (entry.name.starts_with(letter)) names.emplace_back(entry.name.substr(1));
  });
  std::ranges::sort(names);
  names.erase(std::ranges::unique(names).begin(), names.end());
  return names;
}

struct CountReading final : Transaction {
  std::shared_ptr<const LeaseHolder> holder;
  std::vector<std::string> fields;
  std::vector<std::uint64_t> counts;

  void run(TransactionView& view) override {
    counts.clear();
    for (const std::string& field : fields) counts.push_back(stored_count(*holder, view, field));
  }
};

struct NameReading final : Transaction {
  std::shared_ptr<const LeaseHolder> holder;
  char letter = 0;
  std::vector<std::string> names;

  void run(TransactionView& view) override { names = stored_names(*holder, view, letter); }
};

}  // namespace

struct SubscriberCounts::Update final : Transaction {
  std::shared_ptr<const LeaseHolder> holder;
  std::vector<std::pair<std::string, std::uint64_t>> counts;
  std::uint64_t completes = 0;  // With it, all changes up to this one are stored. It is 0 if some are left.
  bool is_written = false;

  void run(TransactionView& view) override {
    std::vector<std::string_view> gone;
    for (const auto& [field, count] : counts) {
      if (count == 0) gone.emplace_back(field);
      if (count > 0) holder->put(view, field, std::to_string(count));
    }
    if (!gone.empty()) holder->erase(view, gone);
    is_written = !view.writes_too_much();
    if (is_written) view.commit();
  }
};

SubscriberCounts::SubscriberCounts(Transactor& transactor, const TimeSource& time, bool is_shared)
    : transactor_(transactor) {
  if (!is_shared) return;
  LeaseOptions options{"subscribers", {}, false, counts_lease};
  options.on_loss = [this] { store_all_again(); };
  leased_.emplace(transactor, time, std::move(options));
}

void SubscriberCounts::add(SubscriptionKind kind, std::string_view name) {
  std::string field = field_of(kind, name);
  const MutexLock lock(mutex_);
  if (++entries_[field].subscribers == 1) ++names_here_[static_cast<std::size_t>(kind)];
  ++changes_;
  if (leased_) changed_.insert(std::move(field));
}

void SubscriberCounts::remove(SubscriptionKind kind, std::string_view name) {
  std::string field = field_of(kind, name);
  const MutexLock lock(mutex_);
  Entry& entry = entries_[field];
  ++changes_;
  if (--entry.subscribers == 0) --names_here_[static_cast<std::size_t>(kind)];
  if (entry.subscribers == 0 && !entry.may_be_stored) {
    entries_.erase(field);
    changed_.erase(field);
  } else if (leased_) {
    changed_.insert(std::move(field));
  }
}

// ---- writing

// One write at a time, so that an older number never replaces a newer one.
Task<void> SubscriberCounts::share(Deadline deadline) {
  if (!leased_) co_return;
  std::uint64_t wanted = 0;
  {
    const MutexLock lock(mutex_);
    wanted = changes_;
    if (stored_changes_ >= wanted) co_return;
  }
  Line::Places turn(writer_, 1);
  co_await turn.free();
  while (!deadline.expired(MonotonicClock::now())) {
    const std::shared_ptr<Update> update = take_update(wanted);
    if (!update) break;
    update->holder = leased_->holder();
    update->keys.push_back({update->holder->key(), true});
    const Result<Transactor::Done> done = co_await transactor_.write(update, deadline);
    const bool is_stored = done && *done == Transactor::Done::yes && update->is_written;
    end_update(*update, is_stored);
    if (!is_stored) break;
  }
}

// A field that may be stored must be kept after its last subscriber has gone. So the fields of a failed write go first:
// however long the store fails, only one write's worth of fields is added to those.
std::shared_ptr<SubscriberCounts::Update> SubscriberCounts::take_update(std::uint64_t wanted) {
  const MutexLock lock(mutex_);
  if (changed_.empty()) stored_changes_ = changes_;
  if (stored_changes_ >= wanted) return nullptr;
  auto update = std::make_shared<Update>();
  while (!changed_.empty() && update->counts.size() < counts_written_at_once) {
    const auto next = failed_.empty() ? changed_.begin() : changed_.find(failed_.extract(failed_.begin()).value());
    if (next == changed_.end()) continue;
    std::string field = std::move(changed_.extract(next).value());
    Entry& entry = entries_[field];
    entry.may_be_stored = true;
    update->argument_bytes += field.size();
    update->counts.emplace_back(std::move(field), entry.subscribers);
  }
  if (changed_.empty()) update->completes = changes_;
  has_written_ = true;
  return update;
}

void SubscriberCounts::end_update(const Update& update, bool is_stored) {
  const MutexLock lock(mutex_);
  for (const auto& [field, count] : update.counts) {
    if (!is_stored) {
      changed_.insert(field);
      failed_.insert(field);
    }
    if (count == 0 && !changed_.contains(field)) entries_.erase(field);
  }
  if (is_stored) stored_changes_ = std::max(stored_changes_, update.completes);
}

void SubscriberCounts::store_all_again() {
  const MutexLock lock(mutex_);
  for (const auto& [field, entry] : entries_) changed_.insert(field);
  ++changes_;
}

bool SubscriberCounts::has_changes() const {
  const MutexLock lock(mutex_);
  return !changed_.empty();
}

void SubscriberCounts::tick(TaskScope& scope, MonotonicTime now) {
  if (!leased_) return;
  leased_->tick(scope, now);
  if (!is_sharing_in_background_ && has_changes()) scope.spawn(share_in_background());
}

Task<void> SubscriberCounts::share_in_background() {
  is_sharing_in_background_ = true;
  co_await share(Deadline::after(MonotonicClock::now(), background_sharing_timeout));
  is_sharing_in_background_ = false;
}

// If this fails, the numbers go with the lease.
Task<void> SubscriberCounts::release(Deadline deadline) {
  {
    const MutexLock lock(mutex_);
    if (!has_written_) co_return;
  }
  if (leased_) std::ignore = co_await leased_->release(deadline);
}

// ---- reading

Task<Result<void>> SubscriberCounts::read_from_store(Transaction& reading, Deadline deadline) {
  co_await share(deadline);
  const Result<Transactor::Done> done = co_await transactor_.read(reading, transactor_.bytes_max(), deadline);
  if (!done) co_return fail(done.error());
  if (*done != Transactor::Done::yes) co_return fail(ErrorCode::internal, "too many channels for one command");
  co_return Result<void>();
}

Task<Result<std::vector<std::uint64_t>>> SubscriberCounts::count(SubscriptionKind kind, Arguments names,
                                                                 Deadline deadline) {
  CountReading reading;
  for (const std::string_view name : names) reading.fields.push_back(field_of(kind, name));
  if (leased_) {
    reading.holder = leased_->holder();
    const Result<void> read = co_await read_from_store(reading, deadline);
    if (!read) co_return fail(read.error());
  } else {
    for (const std::string& field : reading.fields) reading.counts.push_back(count_here(field));
  }
  co_return std::move(reading.counts);
}

Task<Result<std::vector<std::string>>> SubscriberCounts::list(SubscriptionKind kind, Deadline deadline) {
  if (!leased_) co_return list_here(kind);
  NameReading reading;
  reading.holder = leased_->holder();
  reading.letter = letter_of(kind);
  const Result<void> read = co_await read_from_store(reading, deadline);
  if (!read) co_return fail(read.error());
  co_return std::move(reading.names);
}

std::uint64_t SubscriberCounts::count_in(TransactionView& view, SubscriptionKind kind, std::string_view name) const {
  const std::string field = field_of(kind, name);
  return leased_ ? stored_count(*leased_->holder(), view, field) : count_here(field);
}

std::vector<std::string> SubscriberCounts::list_in(TransactionView& view, SubscriptionKind kind) const {
  return leased_ ? stored_names(*leased_->holder(), view, letter_of(kind)) : list_here(kind);
}

std::size_t SubscriberCounts::names_here(SubscriptionKind kind) const {
  const MutexLock lock(mutex_);
  return names_here_[static_cast<std::size_t>(kind)];
}

std::uint64_t SubscriberCounts::count_here(const std::string& field) const {
  const MutexLock lock(mutex_);
  const auto found = entries_.find(field);
  return found == entries_.end() ? 0 : found->second.subscribers;
}

std::vector<std::string> SubscriberCounts::list_here(SubscriptionKind kind) const {
  const std::string letter = field_of(kind, {});
  std::vector<std::string> names;
  const MutexLock lock(mutex_);
  for (auto at = entries_.lower_bound(letter); at != entries_.end() && at->first.starts_with(letter); ++at) {
    names.push_back(at->first.substr(1));
  }
  return names;
}

}  // namespace armazem::resp
