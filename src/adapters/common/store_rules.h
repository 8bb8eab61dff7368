// Rules that all stores share.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <random>
#include <span>
#include <string>
#include <string_view>

#include "core/apply.h"
#include "core/key_range.h"
#include "core/limits.h"
#include "core/metrics.h"
#include "core/record.h"
#include "core/sweep.h"
#include "ports/changes.h"
#include "ports/store.h"

namespace armazem {

// ---- requests

[[nodiscard]] inline Result<void> check_batch(std::span<const Mutation> mutations) {
  if (mutations.size() <= limits::batch_mutations_max) return {};
  return fail(ErrorCode::invalid_argument, "a batch has at most " + std::to_string(limits::batch_mutations_max) +
                                               " mutations, this one " + std::to_string(mutations.size()));
}

[[nodiscard]] inline Result<void> check_page(std::size_t limit, std::size_t most) {
  if (limit >= 1 && limit <= most) return {};
  return fail(ErrorCode::invalid_argument,
              "a page has 1 to " + std::to_string(most) + " entries, asked for " + std::to_string(limit));
}

[[nodiscard]] inline std::unexpected<Error> too_late(std::string_view what) {
  return fail(ErrorCode::deadline_exceeded, std::string(what) + " did not begin before its deadline");
}

[[nodiscard]] inline KeyRange key_range(const ScanRequest& request) {
  KeyRange range{request.prefix, request.prefix};
  // The least string that is greater than all with this prefix.
  while (range.end.ends_with('\xFF')) range.end.pop_back();
  if (range.end.empty()) {
    range.end = "\xFF";
  } else {
    ++range.end.back();
  }
  if (Key::is_internal(range.end)) range.end = "\xFF";
  // The least string that is greater than `after`.
  if (request.after) range.first = std::max(range.first, *request.after + '\0');
  return range;
}

[[nodiscard]] inline ScanRequest scan_request_of(const KeyQuery& query) {
  ScanRequest request{query.prefix, std::nullopt, limits::scan_entries_max};
  if (!query.after.empty()) request.after = query.after;
  request.keys_only = true;
  request.now_ms = query.now_ms;
  // Scripts for 0.4.0 may read only the first page of SCAN, so large values do not end it.
  if (request.after) request.read_bytes_max = limits::scan_bytes_max;
  return request;
}

// Unlike a scan, whose prefix comes from a client, a transaction can list the server's own records.
[[nodiscard]] inline KeyRange key_range(const KeyQuery& query) {
  KeyRange range = key_range(scan_request_of(query));
  if (Key::is_internal(query.prefix)) range.end = query.prefix + '\xFF';
  return range;
}

// Returns the key of a record that was found in such a range.
[[nodiscard]] inline Result<Key> listed_key(std::string text) {
  if (Key::is_internal(text)) return Key::internal(std::string_view(text).substr(1));
  return Key::parse(std::move(text));
}

[[nodiscard]] inline KeyListing listing_of(const ScanPage& page) {
  KeyListing listing{{}, page.next_after};
  listing.entries.reserve(page.entries.size());
  for (const ScanEntry& entry : page.entries) {
    listing.entries.push_back({entry.key.text(), shape_of(entry.record.value.content_type)});
  }
  return listing;
}

// ---- records and changes

// Whether the log takes the value's bytes too.
[[nodiscard]] constexpr bool logged_whole(std::string_view bytes) noexcept {
  return bytes.size() <= limits::change_value_bytes_max;
}

// 16 random hexadecimal digits.
[[nodiscard]] inline std::string random_name() {
  std::random_device random;
  std::string name;
  while (name.size() < 16) name.push_back("0123456789abcdef"[random() % 16]);
  return name;
}

// ---- metrics

class OutcomeMetrics {
 public:
  void add(const BatchResult& result) noexcept {
    for (const Outcome& outcome : result.outcomes) add(outcome);
    for (const Ending ending : result.endings) endings_[ending].add();
  }

 private:
  void add(const Outcome& outcome) noexcept {
    mutations_.add();
    verdicts_[outcome.verdict].add();
    if (outcome.verdict == Verdict::applied) (outcome.replayed ? replayed_ : effects_[outcome.effect]).add();
  }

  Counters<6> endings_{"armazem_store_transactions_total",
                       "Transactions by their ending.",
                       "ending",
                       {"done", "postponed", "reads_too_much", "refused", "damaged", "locked"}};
  Counter mutations_{"armazem_store_mutations_total", "Mutations decided."};
  Counters<verdict_count> verdicts_{
      "armazem_store_verdicts_total",
      "Mutations by verdict.",
      "verdict",
      {"applied", "condition_failed", "superseded", "indeterminate", "too_old", "refused", "damaged", "locked"}};
  Counters<4> effects_{"armazem_store_effects_total",
                       "Freshly applied mutations by effect.",
                       "effect",
                       {"created", "replaced", "deleted", "nothing_to_delete"}};
  Counter replayed_{"armazem_store_replayed_total", "Mutations that had been applied before."};
};

}  // namespace armazem
