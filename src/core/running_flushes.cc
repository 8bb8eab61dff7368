#include "core/running_flushes.h"

#include <algorithm>
#include <utility>

#include "core/byte_codec.h"
#include "core/stamps.h"

namespace armazem {

RunningFlushes::RunningFlushes(std::string_view bytes, std::uint64_t now_ms) {
  for (ByteReader in(bytes); in.ok() && !in.rest().empty();) {
    Entry entry;
    entry.until_ms = in.varint();
    entry.tick = Tick(in.varint());
    entry.keys.first = in.text(bytes.size());
    entry.keys.end = in.text(bytes.size());
    if (in.ok() && entry.until_ms > now_ms) entries_.push_back(std::move(entry));
  }
}

std::string RunningFlushes::encode() const {
  std::string out;
  for (const Entry& entry : entries_) {
    put_varint(out, entry.until_ms);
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
    if (entry.tick >= newest.value_or(record.version.tick()) && entry.keys.contains(key)) newest = entry.tick;
  }
  return newest;
}

// A range has one entry, so clients that time out and flush again do not make the record grow.
void RunningFlushes::add_or_renew(std::span<const KeyRange> ranges, Tick tick, std::uint64_t now_ms) {
  for (const KeyRange& range : ranges) {
    const auto known = std::ranges::find(entries_, range, &Entry::keys);
    Entry& entry = known != entries_.end() ? *known : entries_.emplace_back();
    entry = {{range, std::max(entry.tick, tick)}, now_ms + lease_ms};
  }
}

void RunningFlushes::finish(std::span<const KeyRange> ranges, Tick tick) {
  std::erase_if(entries_,
                [&](const Entry& entry) { return entry.tick <= tick && std::ranges::count(ranges, entry.keys) > 0; });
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
