#include "core/running_flushes.h"

#include <algorithm>
#include <utility>

#include "core/byte_codec.h"
#include "core/stamps.h"

namespace armazem {

RunningFlushes::RunningFlushes(std::string_view bytes, std::uint64_t now_ms) : now_ms_(now_ms) {
  for (ByteReader in(bytes); in.ok() && !in.rest().empty();) {
    Entry entry;
    entry.is_hold = in.varint() != 0;
    entry.written_ms = in.varint();
    entry.tick = Tick(in.varint());
    entry.keys.first = in.text(bytes.size());
    entry.keys.end = in.text(bytes.size());
    const std::uint64_t life_ms = entry.is_hold ? hold_ms : lease_ms;
    if (in.ok() && age_ms(entry.written_ms, now_ms) < life_ms) entries_.push_back(std::move(entry));
  }
}

std::string RunningFlushes::encode() const {
  std::string out;
  for (const Entry& entry : entries_) {
    put_varint(out, entry.is_hold ? 1 : 0);
    put_varint(out, entry.written_ms);
    put_varint(out, entry.tick.bits());
    put_text(out, entry.keys.first);
    put_text(out, entry.keys.end);
  }
  return out;
}

std::optional<Tick> RunningFlushes::doom_of(std::string_view key, const Record& record) const noexcept {
  if (record.tombstone) return std::nullopt;
  std::optional<Tick> newest;
  for (const Entry& entry : entries_) {
    if (entry.is_hold) continue;
    if (entry.tick >= newest.value_or(record.version.tick()) && entry.keys.contains(key)) newest = entry.tick;
  }
  return newest;
}

bool RunningFlushes::holds(std::string_view key) const noexcept {
  return std::ranges::any_of(entries_, [key](const Entry& entry) { return entry.is_hold && entry.keys.contains(key); });
}

Tick RunningFlushes::newest() const noexcept {
  return empty() ? Tick() : std::ranges::max_element(entries_, {}, &Entry::tick)->tick;
}

std::optional<RunningFlushes::Flush> RunningFlushes::orphan() const {
  static_assert(hold_ms <= silence_ms, "no hold gets old enough");
  const auto oldest = std::ranges::min_element(entries_, {}, &Entry::written_ms);
  if (empty() || oldest->written_ms + silence_ms > now_ms_) return std::nullopt;
  Flush flush{{}, oldest->tick};
  for (const Entry& entry : entries_) {
    if (!entry.is_hold && entry.tick == flush.tick) flush.ranges.push_back(entry.keys);
  }
  return flush;
}

void RunningFlushes::hold(const Flush& flush) {
  for (const KeyRange& range : flush.ranges) entries_.push_back({{range, flush.tick}, now_ms_, true});
}

bool RunningFlushes::release(const Flush& held) {
  return std::erase_if(entries_, [&held](const Entry& entry) { return entry.is_hold && entry.tick == held.tick; }) > 0;
}

// A range keeps one entry, so clients that time out and flush again do not make the record grow.
bool RunningFlushes::begin(const Flush& held, Tick tick) {
  if (!release(held)) return false;
  finish({held.ranges, tick});
  for (const KeyRange& range : held.ranges) entries_.push_back({{range, tick}, now_ms_, false});
  return true;
}

void RunningFlushes::renew(const Flush& flush) {
  for (Entry& entry : entries_) {
    if (entry.is_done_by(flush)) entry.written_ms = now_ms_;
  }
}

void RunningFlushes::finish(const Flush& flush) {
  std::erase_if(entries_, [&flush](const Entry& entry) { return entry.is_done_by(flush); });
}

bool RunningFlushes::Entry::is_done_by(const Flush& flush) const noexcept {
  return !is_hold && tick <= flush.tick && std::ranges::find(flush.ranges, keys) != flush.ranges.end();
}

Record tombstone_of_flushed(const Record& value, Tick flushed_at) {
  const Tick tick = std::max(flushed_at, value.version.tick().next());
  Record tombstone;
  tombstone.tombstone = true;
  tombstone.version = Version::make(tick, stamps::op_for(std::nullopt, true, tick));
  tombstone.history = value.history;
  tombstone.history.push(
      {tombstone.version, value.live_at(flushed_at.ms()) ? Effect::deleted : Effect::nothing_to_delete});
  return tombstone;
}

}  // namespace armazem
