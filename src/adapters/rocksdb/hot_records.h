// Small records that were written or read lately, as they are stored. Finding one here costs a tenth of a lookup in
// RocksDB, and every write begins with a lookup too.
//
// Invariant: what `find` returns is what the database would return at that moment. So a key is hidden from
// `begin_write` to `end_write`, and `offer` drops a record if a write may have overtaken it.
//
// Each shard appends its records to a ring, which overwrites the oldest. Nothing is allocated per record, so the bound
// is exact. Source: Lim et al., "MICA", NSDI 2014. Thread rule: any thread.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "core/mutex.h"
#include "core/seeded_hash.h"

namespace armazem::rocks {

class HotRecords {
 public:
  explicit HotRecords(std::size_t bytes_max);

  // From before the database was read.
  enum class Ticket : std::uint32_t {};

  // Calls `use(stored)` under a lock and returns nullopt, or returns the ticket for `offer`.
  template <class Use>
  std::optional<Ticket> find(std::string_view key, const Use& use) {
    const Hashed hashed(hash_(key));
    Shard& shard = shards_[hashed.shard];
    const MutexLock lock(shard.mutex);
    const Stripe& stripe = shard.stripes[hashed.stripe];
    const std::optional<std::string_view> stored =
        stripe.writing == 0 ? shard.ring.find(key, hashed.tag) : std::nullopt;
    if (!stored) return Ticket{stripe.writes};
    use(*stored);
    return std::nullopt;
  }
  void offer(std::string_view key, std::string_view stored, Ticket ticket);

  // Brings the records of the first keys into the processor's cache. Their misses overlap, whereas those of `find` or
  // `end_write` come one after the other.
  static constexpr std::size_t prefetched_keys_max = 32;
  void prefetch(std::span<const std::string_view> keys);

  void begin_write(std::string_view key);
  // nullopt: the record is deleted, or it is not known whether the write happened.
  void end_write(std::string_view key, std::optional<std::string_view> stored);

  [[nodiscard]] std::size_t bytes() const;
  [[nodiscard]] std::size_t bytes_max() const noexcept { return bytes_max_; }

 private:
  static constexpr std::size_t shard_count = 64;
  static constexpr std::size_t stripe_count = 64;
  static constexpr unsigned tag_bits = 24;

  struct Hashed {
    explicit Hashed(std::uint64_t hash) noexcept;
    std::size_t shard;
    std::size_t stripe;
    std::uint32_t tag;  // never 0
  };

  class Ring {
   public:
    void set_bytes_max(std::size_t bytes) noexcept;
    [[nodiscard]] std::optional<std::string_view> find(std::string_view key, std::uint32_t tag) noexcept;
    void put(std::string_view key, std::uint32_t tag, std::optional<std::string_view> stored);
    void prefetch_bucket(std::uint32_t tag) const noexcept;  // It needs no lock.
    void prefetch_entry(std::uint32_t tag) noexcept;
    [[nodiscard]] std::size_t bytes() const noexcept { return bytes_.size() + buckets_.size() * sizeof(Bucket); }

   private:
    // Before the key and the record.
    struct Head {
      std::uint16_t key_size;
      std::uint16_t stored_size;
      std::uint16_t room;  // for the record
    };
    struct Place {
      std::uint64_t tag : tag_bits;  // 0: free
      std::uint64_t position : 64 - tag_bits;  // in all that was ever appended
    };
    struct alignas(64) Bucket {
      std::array<Place, 8> places;
    };

    [[nodiscard]] Bucket& bucket_of(std::uint32_t tag) noexcept { return buckets_[tag & (buckets_.size() - 1)]; }
    [[nodiscard]] char* entry_at(Place place) noexcept { return bytes_.data() + place.position % capacity_; }
    [[nodiscard]] Place* place_of(std::string_view key, std::uint32_t tag) noexcept;
    [[nodiscard]] std::uint64_t append(std::size_t size);
    void remember(Place place) noexcept;
    void grow(std::size_t size);

    std::size_t capacity_ = 0;
    std::uint64_t end_ = 0;
    std::vector<char> bytes_;  // grows up to the capacity
    std::vector<Bucket> buckets_;  // a power of two, or none
    // These describe `buckets_` for `prefetch_bucket`. An outdated address does no harm there.
    std::atomic<std::uintptr_t> buckets_address_{0};
    std::atomic<std::size_t> bucket_mask_{0};
  };

  // Of the keys that share a part of their hash.
  struct Stripe {
    std::uint32_t writing = 0;
    std::uint32_t writes = 0;  // that have ended
  };
  struct alignas(64) Shard {
    mutable Mutex mutex;
    Ring ring;  // The mutex guards it, except where it says otherwise.
    std::array<Stripe, stripe_count> stripes GUARDED_BY(mutex);
  };

  const SeededHash hash_;
  std::size_t bytes_max_;
  std::array<Shard, shard_count> shards_;
};

}  // namespace armazem::rocks
