#include "checker/ledger.h"

#include <algorithm>
#include <numeric>
#include <string_view>

namespace armazem::checker {
namespace {

// nullopt: the rule holds.
using Complaint = std::optional<std::string>;

Complaint complaint_about(const std::vector<std::int64_t>& balances) {
  const std::int64_t total = std::accumulate(balances.begin(), balances.end(), std::int64_t{0});
  if (total == 0) return std::nullopt;
  return "the balances add up to " + std::to_string(total) + ", not to 0";
}

// `entries` are in the order of their effects. Finds one that had returned before an earlier one was invoked.
template <class Entry>
const Entry* overtaken_in(const std::vector<Entry>& entries) {
  std::uint64_t last_invoked_us = 0;
  for (const Entry& entry : entries) {
    if (entry.span.returned_us < last_invoked_us) return &entry;
    last_invoked_us = std::max(last_invoked_us, entry.span.invoked_us);
  }
  return nullptr;
}

Complaint complaint_about(const Ledger::Counter& counter) {
  const auto answered = std::ranges::count(counter.adds, Outcome::ok, &Ledger::Add::outcome);
  const auto unknown = std::ranges::count(counter.adds, Outcome::unknown, &Ledger::Add::outcome);
  if (counter.final_value < answered || counter.final_value > answered + unknown) {
    return "it is " + std::to_string(counter.final_value) + " after " + std::to_string(answered) +
           " adds that were answered and " + std::to_string(unknown) + " with an unknown outcome";
  }
  std::vector<Ledger::Add> adds = counter.adds;
  std::erase_if(adds, [](const Ledger::Add& add) { return !add.sum; });
  if (adds.empty()) return std::nullopt;
  std::ranges::sort(adds, {}, &Ledger::Add::sum);
  if (adds.front().sum < 1 || adds.back().sum > counter.final_value) return "an add got a sum that it never had";
  if (const auto twice = std::ranges::adjacent_find(adds, {}, &Ledger::Add::sum); twice != adds.end()) {
    return "two adds got the sum " + std::to_string(twice->sum.value_or(0));
  }
  if (const Ledger::Add* const early = overtaken_in(adds)) {
    return "an add got the sum " + std::to_string(early->sum.value_or(0)) + ", and a later one got less";
  }
  return std::nullopt;
}

Complaint complaint_about(const Ledger::Lock& lock) {
  std::vector<Ledger::Hold> holds = lock.holds;
  std::ranges::sort(holds, {}, &Ledger::Hold::token);
  for (std::size_t i = 1; i < holds.size(); ++i) {
    const Ledger::Hold& before = holds[i - 1];
    if (holds[i].token == before.token) return "two holders have the token " + before.token.text();
    if (holds[i].token < before.released) return "it was taken while " + before.token.text() + " held it";
  }
  if (const Ledger::Hold* const early = overtaken_in(holds)) {
    return "a later holder has a lower token than " + early->token.text();
  }
  return std::nullopt;
}

Complaint complaint_about(const Ledger::Pair& pair) {
  if (pair.final_keys <= 1 && pair.winners <= pair.final_keys) return std::nullopt;
  return std::to_string(pair.winners) + " clients won, and " + std::to_string(pair.final_keys) + " of its keys exist";
}

// The PUT whose value stays must be later than every other one that was acknowledged.
Complaint complaint_about(const Ledger::EditedKey& key) {
  const auto found = std::ranges::find(key.puts, key.final_number, &Ledger::Put::number);
  const Ledger::Put* const last = found != key.puts.end() ? &*found : nullptr;
  if (key.final_number != 0 && (last == nullptr || last->outcome == Outcome::failed)) {
    return "it holds " + std::to_string(key.final_number) + ", which was refused or never sent";
  }
  for (const Ledger::Put& put : key.puts) {
    if (&put == last || (put.outcome != Outcome::ok && put.outcome != Outcome::accepted)) continue;
    if (last != nullptr && (last->applied.is_nil() || last->applied > put.answered)) continue;
    return "the PUT of " + std::to_string(put.number) + " was acknowledged as " + put.answered.text() +
           ", and no later write replaced it, but the key holds " + std::to_string(key.final_number);
  }
  return std::nullopt;
}

}  // namespace

std::vector<Breach> check_ledger(const Ledger& ledger) {
  std::vector<Breach> breaches;
  const auto check_each = [&breaches](std::string_view rule, std::string_view subject, const auto& all) {
    for (std::size_t i = 0; i < all.size(); ++i) {
      const Complaint complaint = complaint_about(all[i]);
      if (!complaint) continue;
      breaches.push_back({std::string(rule), std::string(subject) + " " + std::to_string(i) + ": " + *complaint});
    }
  };
  check_each("total", "snapshot", ledger.snapshots);
  check_each("counter", "counter", ledger.counters);
  check_each("lock", "lock", ledger.locks);
  check_each("pair", "pair", ledger.pairs);
  check_each("undone-write", "edited key", ledger.edited_keys);
  return breaches;
}

}  // namespace armazem::checker
