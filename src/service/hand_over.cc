// docs/internals/formats.md describes the bytes of an entry.
#include "service/hand_over.h"

#include <algorithm>
#include <atomic>
#include <ranges>
#include <string>
#include <utility>

#include "collections/list.h"
#include "collections/sorted_set.h"
#include "core/byte_codec.h"
#include "core/limits.h"

namespace armazem {
namespace {

using EntryIds = std::vector<HandOver::EntryId>;

constexpr std::size_t settled_at_once_max = 1'024;
constexpr std::size_t erased_by_pop_max = 16;
constexpr std::size_t erased_by_pop_bytes_max = std::size_t{16} << 10;  // It holds for each entry.

// The place to which the elements of an entry return. The numbers are stored.
enum class PoppedFrom : std::uint8_t { left_of_list = 1, right_of_list = 2, sorted_set = 3 };

struct PoppedElements {
  PoppedFrom from;
  Key key;
  std::uint64_t expires_at_ms = 0;  // It is 0 if the key had no expiry.
  Collection elements = {};
};

// Names sort as their numbers do.
std::string name_of_entry(HandOver::EntryId id) {
  std::string name;
  put_u64(name, id);
  return name;
}

std::optional<PoppedElements> decode_popped(std::string_view bytes) {
  ByteReader reader(bytes);
  const auto from = static_cast<PoppedFrom>(reader.byte());
  Result<Key> key = Key::parse(std::string(reader.text(limits::key_bytes_max)));
  if (!key || from < PoppedFrom::left_of_list || from > PoppedFrom::sorted_set) return std::nullopt;
  PoppedElements popped{from, std::move(*key), reader.varint()};
  while (reader.ok() && !reader.rest().empty()) {
    const std::string_view name = reader.text(bytes.size());
    const std::string_view score = reader.text(sizeof(ScoreBytes));
    if (from == PoppedFrom::sorted_set && !is_score(score)) return std::nullopt;
    popped.elements.push_back({name, score});
  }
  return reader.ok() ? std::optional(std::move(popped)) : std::nullopt;
}

// These two return false if the key holds something else.
bool return_to_list(List list, const PoppedElements& popped) {
  if (list.problem() != Container::Problem::none) return false;
  for (const CollectionMember& element : std::views::reverse(popped.elements)) {
    list.insert(popped.from == PoppedFrom::left_of_list ? 0 : list.size(), element.name);
  }
  list.save();
  return true;
}

// A member that was added again meanwhile keeps its new score.
bool return_to_sorted_set(SortedSet set, const PoppedElements& popped) {
  if (set.problem() != Container::Problem::none) return false;
  for (const CollectionMember& member : popped.elements) {
    if (!set.score(member.name)) set.put(member.name, std::nullopt, score_in(member.value));
  }
  set.save();
  return true;
}

void erase_entries(TransactionView& view, const LeaseHolder& holder, const EntryIds& ids) {
  if (ids.empty()) return;
  std::vector<std::string> names;
  names.reserve(ids.size());
  for (const HandOver::EntryId id : ids) names.push_back(name_of_entry(id));
  holder.erase(view, std::vector<std::string_view>(names.begin(), names.end()));
}

EntryIds take_last(EntryIds& ids, std::size_t count_max) {
  const auto first = ids.end() - static_cast<std::ptrdiff_t>(std::min(ids.size(), count_max));
  EntryIds taken(first, ids.end());
  ids.erase(first, ids.end());
  return taken;
}

void append_ids(EntryIds& to, const EntryIds& ids) { to.insert(to.end(), ids.begin(), ids.end()); }

}  // namespace

// Transactions count here while they run, so one that the store repeats counts twice.
struct HandOver::Counts {
  Counter returned{
      "armazem_resp_returned_elements_total",
      "Elements of blocking pops that went back to their key, because their client may not have got them."};
  Counter dropped{"armazem_resp_dropped_elements_total",
                  "Elements of blocking pops that could not go back, because their key had another type."};
  std::atomic<std::uint64_t> unreported_drops{0};

  // `entry` must not point into the view.
  void give_back(TransactionView& view, std::string_view entry) {
    const std::optional<PoppedElements> popped = decode_popped(entry);
    if (!popped) return count(view, 1, false);
    const std::size_t key = view.open(popped->key);
    const bool restores_expiry = !view.get(key).live && popped->expires_at_ms != 0;
    if (restores_expiry && popped->expires_at_ms <= view.now_ms()) return;
    const bool has_returned = popped->from == PoppedFrom::sorted_set
                                  ? return_to_sorted_set(SortedSet(view, key), *popped)
                                  : return_to_list(List(view, key), *popped);
    if (restores_expiry && view.get(key).live) view.set_expiry(key, popped->expires_at_ms);
    count(view, popped->elements.size(), has_returned);
  }

  void count(const TransactionView& view, std::size_t elements, bool have_returned) {
    if (view.workspace().is_void() || view.workspace().obstacle() != Obstacle::none) return;
    (have_returned ? returned : dropped).add(elements);
    if (!have_returned) unreported_drops += elements;
  }
};

class HandOver::Settlement final : public Transaction {
 public:
  explicit Settlement(const HandOver& service) : holder_(service.entries_.holder()), counts_(service.counts_) {
    keys = {{holder_->key()}};
    reserve.sender = ReserveClaim::Sender::hand_over;
  }

  EntryIds entries;  // They ascend.
  bool gives_back = false;
  bool is_too_large = false;

  // The last pop is undone first, so a list gets its order back.
  void run(TransactionView& view) override {
    for (const EntryId id : std::views::reverse(entries)) {
      const auto entry = gives_back ? holder_->find(view, name_of_entry(id)) : std::nullopt;
      if (!entry) continue;
      const std::string copy(*entry);  // The entry points into the view, which changes.
      counts_->give_back(view, copy);
    }
    erase_entries(view, *holder_, entries);
    is_too_large = view.writes_too_much();
    if (!is_too_large) view.commit();
  }

 private:
  const std::shared_ptr<const LeaseHolder> holder_;
  const std::shared_ptr<Counts> counts_;
};

// ---- pops

void HandOver::Ticket::store(TransactionView& view, std::size_t key, Direction end, const Collection& elements) const {
  const TransactionView::Entry source = view.get(key);
  PoppedFrom from = end == Direction::forward ? PoppedFrom::left_of_list : PoppedFrom::right_of_list;
  if (shape_of(source.content_type) == Shape::sorted_set) from = PoppedFrom::sorted_set;
  std::string entry(1, static_cast<char>(from));
  put_text(entry, view.key_at(key).text());
  put_varint(entry, source.expires_at_ms.value_or(0));
  for (const CollectionMember& element : elements) {
    put_text(entry, element.name);
    put_text(entry, element.value);
  }
  erase_entries(view, *holder_, confirmed_);
  erase_entries(view, *holder_, confirmed_large_);
  holder_->put(view, name_of_entry(id_), entry);
}

HandOver::HandOver(Transactor& transactor, const TimeSource& time, HandOverOptions options)
    : transactor_(transactor),
      time_(time),
      on_drop_(std::move(options.on_drop)),
      counts_(std::make_shared<Counts>()),
      entries_(transactor, time, with_take_over(std::move(options.lease))) {}

LeaseOptions HandOver::with_take_over(LeaseOptions lease) const {
  lease.purpose = "pops";
  lease.take_over = [counts = counts_](TransactionView& view, std::span<const CollectionMember> entries) {
    for (const CollectionMember& entry : std::views::reverse(entries)) counts->give_back(view, entry.value);
  };
  return lease;
}

HandOver::Ticket HandOver::begin_try() {
  Ticket ticket;
  ticket.holder_ = entries_.holder();
  const MutexLock lock(mutex_);
  ticket.id_ = ++last_id_;
  ticket.confirmed_ = take_last(confirmed_, erased_by_pop_max);
  ticket.confirmed_large_ = take_last(confirmed_large_, 1);
  return ticket;
}

// A pop whose outcome is unknown has the entries' record locked until it ends. So it cannot take effect after the
// transaction that gives it back.
void HandOver::end_try(const Ticket& ticket, Stored stored) {
  if (stored == Stored::yes) return;
  const MutexLock lock(mutex_);
  append_ids(confirmed_, ticket.confirmed_);
  append_ids(confirmed_again_, ticket.confirmed_large_);
  if (stored == Stored::unknown) given_back_.push_back(ticket.id_);
}

void HandOver::confirm(EntryId entry, std::size_t bytes) {
  const MutexLock lock(mutex_);
  (bytes > erased_by_pop_bytes_max ? confirmed_large_ : confirmed_).push_back(entry);
}

void HandOver::give_back(EntryId entry) {
  const MutexLock lock(mutex_);
  given_back_.push_back(entry);
}

void HandOver::presume(EntryId entry, std::size_t bytes, MonotonicTime answered) {
  const MutexLock lock(mutex_);
  (transactor_.last_lack_of_room(bytes) >= answered ? given_back_ : presumed_).push_back(entry);
}

// ---- in the background

bool HandOver::has_work() {
  const MutexLock lock(mutex_);
  return !confirmed_.empty() || !confirmed_large_.empty() || !confirmed_again_.empty() || !presumed_.empty() ||
         !given_back_.empty();
}

void HandOver::tick(TaskScope& scope, MonotonicTime now) {
  entries_.tick(scope, now);
  if (flushing_.inside() == 0 && has_work()) scope.spawn(flush_in_background());
  const std::uint64_t drops = counts_->unreported_drops.exchange(0);
  if (drops > 0 && on_drop_) on_drop_(drops);
}

// After a failure, the next tick tries again.
Task<void> HandOver::flush_in_background() {
  const Gate::Pass pass(flushing_);
  const Deadline deadline = Deadline::after(time_.now(), transactor_.store_timeout());
  [[maybe_unused]] const Result<void> flushed = co_await flush(deadline);
}

Task<Result<void>> HandOver::flush(Deadline deadline) {
  EntryIds confirmed;
  EntryIds presumed;
  EntryIds given_back;
  {
    const MutexLock lock(mutex_);
    confirmed.swap(confirmed_);
    append_ids(confirmed, std::exchange(confirmed_large_, {}));
    append_ids(confirmed, std::exchange(confirmed_again_, {}));
    presumed.swap(presumed_);
    given_back.swap(given_back_);
  }
  std::ranges::sort(presumed);
  append_ids(confirmed, presumed);
  const Result<void> returned = co_await settle(given_back, true, deadline);
  const Result<void> erased = co_await settle(confirmed, false, deadline);
  const MutexLock lock(mutex_);
  for (const EntryId id : confirmed) {
    (std::ranges::binary_search(presumed, id) ? given_back_ : confirmed_again_).push_back(id);
  }
  append_ids(given_back_, given_back);
  co_return returned ? erased : returned;
}

// It takes fewer at a time if they are too large. So it also singles out a damaged key, which must not hold up others.
Task<Result<void>> HandOver::settle(EntryIds& entries, bool gives_back, Deadline deadline) {
  std::ranges::sort(entries);
  EntryIds failed;
  Result<void> result;
  for (std::size_t count = settled_at_once_max; !entries.empty();) {
    const auto step = std::make_shared<Settlement>(*this);
    step->entries = take_last(entries, count);
    step->gives_back = gives_back;
    step->is_large = count == 1;
    const Result<Transactor::Done> done = co_await transactor_.write(step, deadline);
    if (done && *done == Transactor::Done::yes && !step->is_too_large) continue;
    const bool store_fails = !done && done.error().code != ErrorCode::data_damaged;
    if (!store_fails && count > 1) {
      append_ids(entries, step->entries);
      count = std::max<std::size_t>(step->entries.size() / 8, 1);
      continue;
    }
    append_ids(failed, step->entries);
    result =
        done ? fail(ErrorCode::internal, "the elements of a pop do not fit into a transaction") : fail(done.error());
    if (store_fails) break;
  }
  append_ids(entries, failed);
  co_return result;
}

Task<Result<void>> HandOver::close(Deadline deadline) {
  {
    const MutexLock lock(mutex_);
    if (last_id_ == 0) co_return Result<void>();
  }
  co_await flushing_.wait_until_empty();
  const Gate::Pass pass(flushing_);
  const Result<void> flushed = co_await flush(deadline);
  if (!flushed) co_return flushed;
  co_return co_await entries_.release(deadline);
}

}  // namespace armazem
