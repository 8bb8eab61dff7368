// Decides which keys to evict, without I/O or a clock (docs/design/eviction.md#the-order).
//
// A hand passes all keys in the order of their names, round after round. The policy gives each a *rank*, and a key goes if
// that is not above the *cutoff*. The cutoff comes from a sample of the keys that have outlived the last round. So it does not
// matter where among the names the hot keys are.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <random>
#include <string_view>
#include <vector>

#include "adapters/rocksdb/limit/recent_uses.h"
#include "ports/key_ledger.h"

namespace armazem::rocks {

class EvictionOrder {
 public:
  struct Candidate {
    std::string_view key;
    std::uint64_t written_ms = 0;
    std::optional<std::uint64_t> expires_at_ms = {};
  };

  // Forgets the sample and the cutoff.
  void begin(const EvictionPolicy& policy);
  // Until the end of the first round, there is none, and no key goes.
  [[nodiscard]] bool has_cutoff() const noexcept { return cutoff_.has_value(); }

  // Call it for each key that the hand passes. Returns true if the key goes, which it never does unless `needs_room` is set.
  [[nodiscard]] bool pass(const Candidate& one, const RecentUses& uses, std::uint64_t now_ms, bool needs_room);
  // `excess` is the share of the evictable bytes that must go.
  void end_round(double excess);

 private:
  [[nodiscard]] std::uint64_t rank_of(const Candidate& one, const RecentUses& uses, std::uint64_t now_ms);

  EvictionPolicy policy_;
  std::optional<std::uint64_t> cutoff_;
  std::vector<std::uint64_t> sample_;
  std::uint64_t passed_ = 0;  // These two count within the round.
  std::uint64_t evicted_ = 0;
  unsigned vain_rounds_ = 0;
  std::mt19937_64 random_{1};  // NOLINT(cert-msc32-c,cert-msc51-cpp,bugprone-random-generator-seed): It guards nothing.
};

}  // namespace armazem::rocks
