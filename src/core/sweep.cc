#include "core/sweep.h"

#include <chrono>

#include "core/key.h"
#include "core/limits.h"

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

}  // namespace

std::optional<std::uint64_t> place_of(std::string_view key, const Record& record) noexcept {
  if (record.expires_at_ms)
    return place_in(Key::is_internal(key) ? Lane::release : Lane::expiry, *record.expires_at_ms);
  if (!record.tombstone) return std::nullopt;
  if (!record.history.is_anonymous()) return place_in(Lane::retention, record.version.ms());
  return place_in(Lane::release, record.version.ms() + short_retention_ms);
}

std::optional<std::uint64_t> retention_start_ms(const Record& record) noexcept {
  if (record.tombstone) return record.version.ms();
  if (!record.expires_at_ms) return std::nullopt;
  return std::max(*record.expires_at_ms, record.version.ms());
}

Swept sweep(std::string_view key, Record& record, std::uint64_t place, SweepTime time) {
  const Lane lane = lane_of(place);
  if (lane == Lane::retention) return {.place = record.tombstone ? place : place_of(key, record)};
  if (record.tombstone) return place_of(key, record) == place ? sweep_tombstone(key, record, time, {}) : Swept();
  if (!record.expires_at_ms || place_in(lane, *record.expires_at_ms) != place) return {};

  const std::uint64_t expired_at_ms = *record.expires_at_ms;
  const auto announced = lane == Lane::expiry ? record.expires_at_ms : std::nullopt;
  if (expired_at_ms > time.trusted_ms) return {Swept::Action::keep, announced, place_in(Lane::release, expired_at_ms)};
  record.tombstone = true;
  record.value = {};
  record.expires_at_ms.reset();
  return sweep_tombstone(key, record, time, {Swept::Action::release, announced});
}

}  // namespace armazem
