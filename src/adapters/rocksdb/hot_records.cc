#include "adapters/rocksdb/hot_records.h"

#include <boost/container/static_vector.hpp>

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

namespace armazem::rocks {
namespace {

// With a bucket for this many bytes of the ring, records of 100 bytes fill the buckets by half.
constexpr std::size_t ring_bytes_per_bucket = 512;
constexpr std::size_t ring_bytes_min = 4096;
constexpr std::size_t entry_bytes_max = std::size_t{16} << 10;
constexpr std::size_t entries_per_ring_min = 16;
// A record that grows a little, as a counter does, keeps its place.
constexpr std::size_t room_step = 16;
constexpr std::uint64_t position_end = std::uint64_t{1} << 39;

}  // namespace

HotRecords::Hashed::Hashed(std::uint64_t hash) noexcept {
  shard = (hash >> tag_bits) % shard_count;
  stripe = (hash >> tag_bits) / shard_count % stripe_count;
  constexpr std::uint32_t top_bit = 1U << (tag_bits - 1);
  tag = static_cast<std::uint32_t>(hash % top_bit) | top_bit;
}

HotRecords::HotRecords(std::size_t bytes_max) : bytes_max_(bytes_max) {
  for (Shard& shard : shards_) {
    const MutexLock lock(shard.mutex);
    shard.ring.set_bytes_max(bytes_max / shard_count);
  }
}

void HotRecords::offer(std::string_view key, std::string_view stored, Ticket ticket) {
  const Hashed hashed(hash_(key));
  Shard& shard = shards_[hashed.shard];
  const MutexLock lock(shard.mutex);
  const Stripe& stripe = shard.stripes[hashed.stripe];
  if (stripe.writing == 0 && Ticket{stripe.writes} == ticket) shard.ring.put(key, hashed.tag, stored);
}

void HotRecords::prefetch(std::span<const std::string_view> keys) {
  if (keys.size() < 2) return;
  boost::container::static_vector<Hashed, prefetched_keys_max> all;
  for (const std::string_view key : keys.first(std::min(keys.size(), prefetched_keys_max))) {
    const Hashed& hashed = all.emplace_back(hash_(key));
    shards_[hashed.shard].ring.prefetch_bucket(hashed.tag);
  }
  for (const Hashed& hashed : all) {
    Shard& shard = shards_[hashed.shard];
    const MutexLock lock(shard.mutex);
    shard.ring.prefetch_entry(hashed.tag);
  }
}

void HotRecords::begin_write(std::string_view key) {
  const Hashed hashed(hash_(key));
  Shard& shard = shards_[hashed.shard];
  const MutexLock lock(shard.mutex);
  ++shard.stripes[hashed.stripe].writing;
}

void HotRecords::end_write(std::string_view key, std::optional<std::string_view> stored) {
  const Hashed hashed(hash_(key));
  Shard& shard = shards_[hashed.shard];
  const MutexLock lock(shard.mutex);
  shard.ring.put(key, hashed.tag, stored);
  Stripe& stripe = shard.stripes[hashed.stripe];
  --stripe.writing;
  ++stripe.writes;
}

std::size_t HotRecords::bytes() const {
  std::size_t sum = 0;
  for (const Shard& shard : shards_) {
    const MutexLock lock(shard.mutex);
    sum += shard.ring.bytes();
  }
  return sum;
}

// ---- the ring

void HotRecords::Ring::set_bytes_max(std::size_t bytes) noexcept {
  capacity_ = bytes / (ring_bytes_per_bucket + sizeof(Bucket)) * ring_bytes_per_bucket;
}

std::optional<std::string_view> HotRecords::Ring::find(std::string_view key, std::uint32_t tag) noexcept {
  const Place* const place = place_of(key, tag);
  if (place == nullptr) return std::nullopt;
  const char* const entry = entry_at(*place);
  Head head{};
  std::memcpy(&head, entry, sizeof head);
  return std::string_view(entry + sizeof head + key.size(), head.stored_size);
}

void HotRecords::Ring::put(std::string_view key, std::uint32_t tag, std::optional<std::string_view> stored) {
  Place* const old = place_of(key, tag);
  Head head{};
  if (old != nullptr) std::memcpy(&head, entry_at(*old), sizeof head);
  char* entry = nullptr;
  if (old != nullptr && stored && stored->size() <= head.room) {
    entry = entry_at(*old);
  } else {
    if (old != nullptr) *old = {};
    if (!stored) return;
    const std::size_t room = (stored->size() / room_step + 1) * room_step;
    const std::size_t size = sizeof head + key.size() + room;
    if (size > std::min(entry_bytes_max, capacity_ / entries_per_ring_min)) return;
    Place place{};
    place.tag = tag % (1U << tag_bits);
    place.position = append(size) % (2 * position_end);
    remember(place);
    entry = entry_at(place);
    head = {static_cast<std::uint16_t>(key.size()), 0, static_cast<std::uint16_t>(room)};
    key.copy(entry + sizeof head, key.size());
  }
  head.stored_size = static_cast<std::uint16_t>(stored->size());
  std::memcpy(entry, &head, sizeof head);
  stored->copy(entry + sizeof head + key.size(), stored->size());
}

void HotRecords::Ring::prefetch_bucket(std::uint32_t tag) const noexcept {
  const std::size_t offset = (tag & bucket_mask_.load(std::memory_order_relaxed)) * sizeof(Bucket);
  // NOLINTNEXTLINE(performance-no-int-to-ptr): The address may be outdated, so it must not be a pointer before.
  __builtin_prefetch(reinterpret_cast<const void*>(buckets_address_.load(std::memory_order_relaxed) + offset));
}

void HotRecords::Ring::prefetch_entry(std::uint32_t tag) noexcept {
  constexpr std::size_t cache_line_bytes = 64;
  constexpr std::size_t lines = 3;  // They hold a short key with a value of 100 bytes.
  if (buckets_.empty()) return;
  const auto found = std::ranges::find_if(bucket_of(tag).places, [tag](Place place) { return place.tag == tag; });
  const std::size_t at = (found != bucket_of(tag).places.end() ? found->position : end_) % capacity_;
  for (std::size_t line = at; line < std::min(bytes_.size(), at + lines * cache_line_bytes); line += cache_line_bytes) {
    __builtin_prefetch(bytes_.data() + line);
  }
}

HotRecords::Ring::Place* HotRecords::Ring::place_of(std::string_view key, std::uint32_t tag) noexcept {
  if (buckets_.empty()) return nullptr;
  for (Place& place : bucket_of(tag).places) {
    if (place.tag != tag || std::uint64_t{place.position} + capacity_ < end_) continue;  // or it was overwritten
    const char* const entry = entry_at(place);
    Head head{};
    std::memcpy(&head, entry, sizeof head);
    if (std::string_view(entry + sizeof head, head.key_size) == key) return &place;
  }
  return nullptr;
}

// Returns the position. An entry never wraps around.
std::uint64_t HotRecords::Ring::append(std::size_t size) {
  if (end_ >= position_end) {
    end_ = 0;
    std::ranges::fill(buckets_, Bucket{});
  }
  const std::size_t left = capacity_ - end_ % capacity_;
  if (size > left) end_ += left;
  const std::size_t needed = end_ % capacity_ + size;
  if (needed > bytes_.size()) grow(std::min(capacity_, std::max(2 * needed, ring_bytes_min)));
  return std::exchange(end_, end_ + size);
}

// Takes a free place, or that of the bucket's oldest entry.
void HotRecords::Ring::remember(Place place) noexcept {
  const auto age_order = [](Place one) { return one.tag == 0 ? 0 : std::uint64_t{one.position} + 1; };
  *std::ranges::min_element(bucket_of(place.tag).places, {}, age_order) = place;
}

void HotRecords::Ring::grow(std::size_t size) {
  bytes_.reserve(size);  // exactly
  bytes_.resize(size);
  const std::size_t count = std::bit_floor(size / ring_bytes_per_bucket);
  for (const Bucket& bucket : std::exchange(buckets_, std::vector<Bucket>(count))) {
    for (const Place place : bucket.places) {
      if (place.tag != 0) remember(place);
    }
  }
  buckets_address_.store(reinterpret_cast<std::uintptr_t>(buckets_.data()), std::memory_order_relaxed);
  bucket_mask_.store(count - 1, std::memory_order_relaxed);
}

}  // namespace armazem::rocks
