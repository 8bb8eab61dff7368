// The register is the set `holders <purpose>`, and the hash of a process is `holders <purpose> <name>`. Its field with
// the empty name has the end of the lease, by the store's clock. The names of all entries begin with `entry_mark`.
#include "service/leased_entries.h"

#include <algorithm>
#include <random>
#include <set>
#include <utility>
#include <vector>

#include "core/byte_codec.h"

namespace armazem {
namespace {

using SkippedNames = std::set<std::string, std::less<>>;

constexpr std::string_view lease_field;
constexpr char entry_mark = '.';
constexpr std::size_t entries_taken_at_once = 1'024;
// A lease is renewed when a third of it has passed, so four rounds in a row can fail.
constexpr int rounds_per_lease = 6;
constexpr std::chrono::seconds failed_round_pause{1};

std::string field_of_entry(std::string_view name) { return entry_mark + std::string(name); }

std::string random_holder_name() {
  std::random_device random;
  return std::to_string(std::uint64_t{random()} << 32U | random());
}

std::uint64_t lease_end_ms(Members& hash) { return get_u64(hash.find(lease_field).value_or("")); }

std::string new_lease(const TransactionView& view, std::chrono::milliseconds life) {
  std::string end;
  put_u64(end, view.now_ms() + static_cast<std::uint64_t>(life.count()));
  return end;
}

std::vector<std::string> holders_in(TransactionView& view, const Key& register_key) {
  Members holders(view, view.open(register_key), Shape::set);
  std::vector<std::string> names;
  for (const CollectionMember& holder : holders.all()) names.emplace_back(holder.name);
  return names;
}

// Only the field of the lease may be left in the hash.
void remove_holder(TransactionView& view, const Key& register_key, std::string_view holder, std::size_t hash_key) {
  view.remove_if_stored(hash_key);
  Members holders(view, view.open(register_key), Shape::set);
  holders.erase({&holder, 1});
  holders.save();
}

Result<void> without_size_problem(Result<Transactor::Done> done) {
  if (!done) return fail(std::move(done.error()));
  if (*done == Transactor::Done::yes) return {};
  return fail(ErrorCode::internal, "the leased entries of a process do not fit into a transaction");
}

}  // namespace

// ---- inside transactions

LeaseHolder::LeaseHolder(std::string_view purpose, std::string name, std::chrono::milliseconds life, bool is_alone)
    : register_key_(Key::internal("holders " + std::string(purpose))),
      name_(std::move(name)),
      key_(key_of(name_)),
      life_(life),
      is_alone_(is_alone) {}

Key LeaseHolder::key_of(std::string_view holder) const {
  return Key::internal(register_key_.text().substr(1) + " " + std::string(holder));
}

void LeaseHolder::put(TransactionView& view, std::string_view name, std::string_view value) const {
  const std::size_t hash_key = view.open(key_);
  const std::string field = field_of_entry(name);
  Collection fields{{field, value}};
  std::string lease;
  if (!view.get(hash_key).live) {
    Members holders(view, view.open(register_key_), Shape::set);
    holders.put({{name_, {}}});
    holders.save();
    lease = new_lease(view, life_);
    fields.push_back({lease_field, lease});
  }
  Members hash(view, hash_key, Shape::hash);
  hash.put(std::move(fields));
  hash.save();
}

std::size_t LeaseHolder::erase(TransactionView& view, std::span<const std::string_view> names) const {
  std::vector<std::string> fields;
  fields.reserve(names.size());
  for (const std::string_view name : names) fields.push_back(field_of_entry(name));
  const std::vector<std::string_view> views(fields.begin(), fields.end());
  const std::size_t hash_key = view.open(key_);
  // On SQL, an absent key has no row to lock. A first `put` whose COMMIT is still on its way must not come after this
  // call. The row of a tombstone makes its INSERT fail.
  if (view.record(hash_key) == nullptr && !view.is_uncommitted(hash_key)) view.remove(hash_key);
  Members hash(view, hash_key, Shape::hash);
  const std::size_t erased = hash.erase(views);
  hash.save();
  return erased;
}

std::optional<std::string_view> LeaseHolder::find(TransactionView& view, std::string_view name) const {
  return Members(view, view.open(key_), Shape::hash).find(field_of_entry(name));
}

void LeaseHolder::visit_live_hashes(TransactionView& view, const std::function<void(Members&)>& visit) const {
  for (const std::string& holder : is_alone_ ? std::vector{name_} : holders_in(view, register_key_)) {
    Members hash(view, view.open(key_of(holder)), Shape::hash);
    if (holder == name_ || lease_end_ms(hash) > view.now_ms()) visit(hash);
  }
}

void LeaseHolder::find_everywhere(TransactionView& view, std::string_view name,
                                  const std::function<void(std::string_view)>& visit) const {
  const std::string field = field_of_entry(name);
  visit_live_hashes(view, [&](Members& hash) {
    if (const std::optional<std::string_view> value = hash.find(field)) visit(*value);
  });
}

void LeaseHolder::visit_everywhere(TransactionView& view, const std::function<void(CollectionMember)>& visit) const {
  visit_live_hashes(view, [&](Members& hash) {
    for (const CollectionMember& field : hash.all()) {
      if (!field.name.empty()) visit({field.name.substr(1), field.value});
    }
  });
}

// ---- the transactions of the service

// Finds out what is to be done. It only reads.
class LeasedEntries::Survey final : public Transaction {
 public:
  explicit Survey(const LeaseHolder& own) : own_(own) { keys = {{own.register_key_}}; }

  void run(TransactionView& view) override {
    gone.clear();
    damaged.reset();
    is_registered = must_renew = false;
    for (std::string& holder : holders_in(view, own_.register_key_)) {
      if (holder == own_.name_) is_registered = true;
      if (skipped.contains(holder)) continue;
      Members hash(view, view.open(own_.key_of(holder)), Shape::hash);
      const std::uint64_t end_ms = lease_end_ms(hash);
      if (view.workspace().obstacle() == Obstacle::damaged) {
        damaged = std::move(holder);
        return;
      }
      if (holder == own_.name_) {
        must_renew =
            !own_.is_alone_ && end_ms <= view.now_ms() + static_cast<std::uint64_t>(own_.life_.count()) / 3 * 2;
      } else if (own_.is_alone_ || end_ms <= view.now_ms()) {
        gone.push_back(std::move(holder));
      }
    }
  }

  SkippedNames skipped;
  std::optional<std::string> damaged;  // The hash of this holder has made the survey fail.
  std::vector<std::string> gone;
  bool is_registered = false;
  bool must_renew = false;

 private:
  const LeaseHolder& own_;
};

// A process without entries leaves the register instead.
class LeasedEntries::Renewal final : public Transaction {
 public:
  explicit Renewal(std::shared_ptr<const LeaseHolder> own) : own_(std::move(own)) { keys = {{own_->key_}}; }

  void run(TransactionView& view) override {
    Members hash(view, 0, Shape::hash);
    if (hash.size() > 1) {
      const std::string lease = new_lease(view, own_->life_);
      hash.put({{lease_field, lease}});
      hash.save();
    } else {
      remove_holder(view, own_->register_key_, own_->name_, 0);
    }
    view.commit();
  }

 private:
  const std::shared_ptr<const LeaseHolder> own_;
};

// Takes over some entries of one process, unless it has renewed its lease meanwhile.
class LeasedEntries::TakeOver final : public Transaction {
 public:
  TakeOver(const LeasedEntries& service, std::string holder, std::size_t count, SkippedNames skipped)
      : own_(service.holder_),
        take_over_(service.options_.take_over),
        holder_(std::move(holder)),
        count_(count),
        skipped_(std::move(skipped)) {
    keys = {{own_->key_of(holder_)}};
    is_large = count == 1;
    reserve.sender = ReserveClaim::Sender::hand_over;
  }

  enum class Progress : std::uint8_t { finished, more, too_large };
  Progress progress = Progress::finished;
  std::vector<std::string> tried_fields;

  void run(TransactionView& view) override {
    progress = Progress::finished;
    tried_fields.clear();
    Members hash(view, 0, Shape::hash);
    if (!own_->is_alone_ && holder_ != own_->name_ && lease_end_ms(hash) > view.now_ms()) return;
    take_entries(view, hash);
    if (hash.size() > 1 + skipped_.size()) progress = Progress::more;
    if (hash.size() <= 1) remove_holder(view, own_->register_key_, holder_, 0);
    if (view.writes_too_much()) {
      progress = Progress::too_large;
      return;
    }
    view.commit();
  }

 private:
  void take_entries(TransactionView& view, Members& hash) {
    std::vector<std::pair<std::string, std::string>> fields;
    for (const CollectionMember& field : hash.scan(0, count_ + 1 + skipped_.size()).members) {
      if (!field.name.empty() && !skipped_.contains(field.name)) fields.emplace_back(field.name, field.value);
    }
    std::ranges::sort(fields);
    if (fields.size() > count_) fields.erase(fields.begin(), fields.end() - static_cast<std::ptrdiff_t>(count_));
    std::vector<std::string_view> names;
    Collection entries;
    for (const auto& [name, value] : fields) {
      tried_fields.push_back(name);
      names.emplace_back(name);
      entries.push_back({names.back().substr(1), value});
    }
    hash.erase(names);
    hash.save();
    if (take_over_ && !entries.empty()) take_over_(view, entries);
  }

  const std::shared_ptr<const LeaseHolder> own_;
  const std::function<void(TransactionView&, std::span<const CollectionMember>)> take_over_;
  const std::string holder_;
  const std::size_t count_;
  const SkippedNames skipped_;
};

// ---- the service

LeasedEntries::LeasedEntries(Transactor& transactor, const TimeSource& time, LeaseOptions options)
    : transactor_(transactor),
      time_(time),
      options_(std::move(options)),
      holder_(std::make_shared<const LeaseHolder>(options_.purpose,
                                                  options_.holder.empty() ? random_holder_name() : options_.holder,
                                                  options_.life, options_.is_alone)) {}

Deadline LeasedEntries::store_deadline() const noexcept {
  return Deadline::after(time_.now(), transactor_.store_timeout());
}

void LeasedEntries::tick(TaskScope& scope, MonotonicTime now) {
  if (now < next_round_) return;
  next_round_ = MonotonicTime::max();
  scope.spawn(run_round());
}

Task<void> LeasedEntries::run_round() {
  const Result<void> done = co_await look_after();
  if (!done) {
    failures_.add();
    next_round_ = time_.now() + failed_round_pause;
  } else if (!options_.is_alone) {
    next_round_ = time_.now() + options_.life / rounds_per_lease;
  }
}

// A process that has stalled renews first, so that it loses no more than it must.
Task<Result<void>> LeasedEntries::look_after() {
  Survey survey(*holder_);
  Result<void> done = co_await run_survey(survey, store_deadline());
  if (!done) co_return done;
  if (survey.must_renew) done = co_await renew();
  for (std::string& holder : survey.gone) {
    Result<void> taken = co_await take_over(std::move(holder), store_deadline());
    if (!taken) done = std::move(taken);
  }
  // After this much time without a look, the entries may have been taken over, and later ones may have been put since.
  const MonotonicTime now = time_.now();
  const bool has_stalled = looked_at_ && now - *looked_at_ > options_.life / 2;
  if (done || !survey.must_renew) looked_at_ = now;
  if (has_stalled && looked_at_ == now && !options_.is_alone && options_.on_loss) options_.on_loss();
  if (done && !survey.skipped.empty())
    co_return fail(ErrorCode::data_damaged, "the leased entries of a process are damaged");
  co_return done;
}

// The damaged hash of one process must not keep the others from being renewed or taken over.
Task<Result<void>> LeasedEntries::run_survey(Survey& survey, Deadline deadline) {
  while (true) {
    Result<void> done = without_size_problem(co_await transactor_.read(survey, transactor_.bytes_max(), deadline));
    const std::optional<std::string> damaged = std::exchange(survey.damaged, std::nullopt);
    if (done || !damaged) co_return done;
    survey.skipped.insert(*damaged);
  }
}

Task<Result<void>> LeasedEntries::renew() {
  co_return without_size_problem(co_await transactor_.write(std::make_shared<Renewal>(holder_), store_deadline()));
}

Task<Result<void>> LeasedEntries::release(Deadline deadline) {
  Survey survey(*holder_);
  Result<void> done = co_await run_survey(survey, deadline);
  if (!done || !survey.is_registered) co_return done;
  co_return co_await take_over(holder_->name_, deadline);
}

// It takes fewer at a time if they fail. So it singles out an entry that is too large or meets a damaged key. That one
// stays for the next round, and does not hold up the others.
Task<Result<void>> LeasedEntries::take_over(std::string holder, Deadline deadline) {
  SkippedNames skipped;
  Result<void> result;
  for (std::size_t count = entries_taken_at_once;;) {
    const auto step = std::make_shared<TakeOver>(*this, holder, count, skipped);
    Result<Transactor::Done> done = co_await transactor_.write(step, deadline);
    if (!done && done.error().code != ErrorCode::data_damaged) co_return fail(done.error());
    if (done && step->progress == TakeOver::Progress::too_large) done = Transactor::Done::reads_too_much;
    if (done && *done == Transactor::Done::yes) {
      if (step->progress == TakeOver::Progress::finished) co_return result;
    } else if (count > 1) {
      count = std::max<std::size_t>(count / 8, 1);
    } else {
      result = without_size_problem(std::move(done));
      if (step->tried_fields.empty() || !skipped.insert(step->tried_fields.front()).second) co_return result;
    }
  }
}

}  // namespace armazem
