#include "core/sweep.h"

#include <chrono>
#include <utility>

#include "core/head.h"
#include "core/key.h"
#include "core/limits.h"
#include "core/page.h"

namespace armazem {
namespace {

constexpr auto short_retention_ms =
    static_cast<std::uint64_t>(std::chrono::milliseconds(limits::short_retention).count());

// Otherwise the tombstone is what is left of an expired value.
bool was_deleted(const Record& tombstone) noexcept {
  const Effect last = tombstone.history.entries().back().effect;
  return last == Effect::deleted || last == Effect::nothing_to_delete;
}

Swept sweep_tombstone(std::string_view key, const Record& record, SweepTime time, Swept swept) {
  if (Key::is_internal(key)) return {Swept::Action::remove};
  swept.place = place_of(key, record);
  const bool short_retention_over =
      record.history.is_anonymous() && record.version.ms() + short_retention_ms <= time.trusted_ms;
  if (!short_retention_over) return swept;
  // An import may bring an older copy of a deleted key, just as a queue may.
  if (!time.has_queue && !was_deleted(record)) return {Swept::Action::remove, swept.announced_at_ms};
  swept.place = place_in(Lane::retention, record.version.ms());
  return swept;
}

// The children of a damaged page cannot be found, so they stay.
Swept sweep_page(const PageName& name, const Value& value) {
  Swept swept{Swept::Action::remove};
  if (value.form != ValueForm::paged || !is_well_formed_page(value.bytes)) return swept;
  const PageView page(value.bytes);
  std::vector<Key>& children = page.level() == 1 ? swept.removed_pages : swept.dropped_pages;
  for (std::size_t i = 0; i < page.size() && !page.is_leaf(); ++i) {
    children.push_back(PageName{name.collection, page.child(i).number}.key());
  }
  return swept;
}

}  // namespace

std::vector<Key> root_pages_of(const Value& value) {
  std::vector<Key> roots;
  const std::optional<Head> head = value.form == ValueForm::paged ? Head::decode(value.bytes) : std::nullopt;
  if (!head) return roots;
  for (const TreeRoot& tree : head->trees) {
    if (tree.page != 0) roots.push_back(PageName{head->id, tree.page}.key());
  }
  return roots;
}

std::optional<std::uint64_t> place_of(std::string_view key, const Record& record) noexcept {
  if (record.expires_at_ms)
    return place_in(Key::is_internal(key) ? Lane::release : Lane::expiry, *record.expires_at_ms);
  if (!record.tombstone) return std::nullopt;
  if (!record.history.is_anonymous()) return place_in(Lane::retention, record.version.ms());
  return place_in(Lane::release, record.version.ms() + short_retention_ms);
}

bool is_anonymous_delete(std::string_view key, const Record& record) noexcept {
  return record.tombstone && !Key::is_internal(key) && was_deleted(record) && record.history.is_anonymous();
}

std::optional<std::uint64_t> retention_start_ms(const Record& record) noexcept {
  if (record.tombstone) return record.version.ms();
  if (!record.expires_at_ms) return std::nullopt;
  return std::max(*record.expires_at_ms, record.version.ms());
}

Swept sweep(std::string_view key, Record& record, std::uint64_t place, SweepTime time) {
  if (const std::optional<PageName> page = PageName::of_key(key)) return sweep_page(*page, record.value);
  const Lane lane = lane_of(place);
  if (lane == Lane::retention) return {.place = record.tombstone ? place : place_of(key, record)};
  if (record.tombstone) return place_of(key, record) == place ? sweep_tombstone(key, record, time, {}) : Swept();
  if (!record.expires_at_ms || place_in(lane, *record.expires_at_ms) != place) return {};

  const std::uint64_t expired_at_ms = *record.expires_at_ms;
  const auto announced = lane == Lane::expiry ? record.expires_at_ms : std::nullopt;
  if (expired_at_ms > time.trusted_ms) return {Swept::Action::keep, announced, place_in(Lane::release, expired_at_ms)};
  std::vector<Key> roots = root_pages_of(record.value);
  record.tombstone = true;
  record.value = {};
  record.expires_at_ms.reset();
  Swept swept = sweep_tombstone(key, record, time, {Swept::Action::release, announced});
  swept.dropped_pages = std::move(roots);
  return swept;
}

}  // namespace armazem
