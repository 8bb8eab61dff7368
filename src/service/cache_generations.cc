#include "service/cache_generations.h"

#include <algorithm>

#include "async/scope.h"

namespace armazem {
namespace {

// The clocks of two machines may run at rates that differ by one part in this many.
constexpr int clock_rate_tolerance = 100;

}  // namespace

// A write of the record can hang while reads of it work, so the reads do not wait for it.
Task<void> CacheGenerations::run() {
  TaskScope replacing(co_await this_executor());
  while (!stops_) {
    const MonotonicTime asked = time_.now();
    const Result<GenerationRecord> record = co_await read_generation(store_, Deadline::after(asked, options_.lease));
    store_is_away_ = !record;
    if (record) {
      const Seen seen = note(*record, asked);
      const std::optional<GenerationRecord> next = replacing.running() == 0 ? successor_of(seen) : std::nullopt;
      if (next) replacing.spawn(replace(record->version, *next));
    }
    co_await sleep_until(asked + options_.poll_interval);
  }
  co_await replacing.join();
}

// The nodes may answer later than the store. Their first generation then follows one that is off.
Task<void> CacheGenerations::wait_for_trust() const {
  const MonotonicTime begun = time_.now();
  const auto may_come_on = [&] {
    return cache_ != nullptr && !is_in_use() && time_.now() < begun + options_.lease * (cache_->layout() != 0 ? 3 : 1);
  };
  while ((!trusted() || may_come_on()) && !store_is_away() && !stops_) {
    co_await sleep_until(time_.now() + options_.poll_interval / 10);
  }
}

CacheGenerations::Seen CacheGenerations::note(const GenerationRecord& record, MonotonicTime asked) {
  const MonotonicTime now = time_.now();
  const MutexLock lock(mutex_);
  if (seen_.empty() || seen_.back().record.version != record.version) {
    // If the store has never had a cache, no process trusts an earlier generation.
    const MonotonicTime trusted_from = record.version.is_nil() && seen_.empty() ? now : now + options_.lease;
    seen_.push_back({record, now, trusted_from, now});
  }
  seen_.back().trusted_until = asked + options_.lease - options_.lease / clock_rate_tolerance;
  while (seen_.size() > 1 && seen_.front().trusted_until <= now) seen_.pop_front();
  return seen_.back();
}

std::optional<GenerationRecord> CacheGenerations::successor_of(const Seen& seen) {
  const GenerationRecord& record = seen.record;
  const CacheGeneration generation = record.generation();
  const auto stamp = [this] { return Version::make(Tick::from_ms(time_.wall_ms()), ops_.next()); };
  if (generation.is_on() && failed_number_ == generation.number) {
    const auto doubled = std::clamp(2 * record.off_time, options_.off_time_min, options_.off_time_max);
    return GenerationRecord{stamp(), 0, age_of(seen) < options_.steady_after ? doubled : options_.off_time_min};
  }
  const std::uint64_t layout = cache_ != nullptr ? cache_->layout() : 0;
  if (layout == 0 || layout == generation.layout) return std::nullopt;
  // Processes may disagree on the nodes. Each generation must still last long enough to be trusted.
  const std::chrono::milliseconds lifetime_min = generation.is_on() ? 2 * options_.lease : record.off_time;
  if (age_of(seen) < lifetime_min) return std::nullopt;
  return GenerationRecord{stamp(), layout, record.off_time};
}

// The wall clock tells a new process that the record is old. If it is wrong, the cache only changes sooner or later.
MonotonicClock::duration CacheGenerations::age_of(const Seen& seen) const noexcept {
  const std::uint64_t now_ms = time_.wall_ms();
  const std::chrono::milliseconds by_version(now_ms - std::min(now_ms, seen.record.version.ms()));
  return std::max<MonotonicClock::duration>(by_version, time_.now() - seen.first_at);
}

// After a failure, the next read of the record leads here again.
Task<void> CacheGenerations::replace(Version replaced, GenerationRecord next) {
  changes_[next.generation().is_on()].add();
  (void)co_await replace_generation(store_, replaced, next, Deadline::after(time_.now(), options_.lease));
}

std::optional<CacheGeneration> CacheGenerations::trusted() const {
  const MonotonicTime now = time_.now();
  const MutexLock lock(mutex_);
  for (const Seen& seen : seen_) {
    if (seen.trusted_from <= now && now < seen.trusted_until) return seen.record.generation();
  }
  return std::nullopt;
}

CacheGeneration CacheGenerations::last_seen() const {
  const MutexLock lock(mutex_);
  return seen_.empty() ? CacheGeneration() : seen_.back().record.generation();
}

TierHealth CacheGenerations::health() const {
  TierHealth nodes = cache_->health();
  if (is_in_use()) return nodes;
  const char* const why = store_is_away() ? "until the store answers"
                          : nodes.ok      ? "until its next generation begins"
                                          : "until all nodes are healthy";
  return {false, nodes.detail + "; the cache is off " + why};
}

}  // namespace armazem
