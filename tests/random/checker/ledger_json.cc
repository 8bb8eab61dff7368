#include "checker/ledger_json.h"

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <stdexcept>

namespace armazem::checker {
namespace {

using LedgerJson = boost::json::value;

template <class Read>
auto list_of(const LedgerJson& list, Read read) {
  std::vector<decltype(read(list))> all;
  for (const LedgerJson& one : list.as_array()) all.push_back(read(one));
  return all;
}

std::int64_t whole_number_in(const LedgerJson& value) { return value.to_number<std::int64_t>(); }

Version version_or_nil_in(const LedgerJson& value) {
  if (value.is_null()) return {};
  const Result<Version> version = Version::parse(value.as_string());
  if (!version) throw std::invalid_argument(version.error().message);
  return *version;
}

Outcome outcome_in(const LedgerJson& entry) {
  constexpr std::array<std::string_view, 4> words{"ok", "failed", "unknown", "accepted"};
  const auto* const found = std::ranges::find(words, std::string_view(entry.at("outcome").as_string()));
  if (found == words.end()) throw std::invalid_argument("unknown outcome");
  return static_cast<Outcome>(found - words.begin());
}

Ledger::Span span_in(const LedgerJson& entry) {
  return {entry.at("invoked_us").to_number<std::uint64_t>(), entry.at("returned_us").to_number<std::uint64_t>()};
}

Ledger::Counter counter_in(const LedgerJson& counter) {
  const auto add_in = [](const LedgerJson& add) {
    const LedgerJson& sum = add.at("sum");
    return Ledger::Add{span_in(add), outcome_in(add),
                       sum.is_null() ? std::nullopt : std::optional(whole_number_in(sum))};
  };
  return {list_of(counter.at("adds"), add_in), whole_number_in(counter.at("final_value"))};
}

Ledger::Lock lock_in(const LedgerJson& lock) {
  const auto hold_in = [](const LedgerJson& hold) {
    return Ledger::Hold{span_in(hold), version_or_nil_in(hold.at("token")), version_or_nil_in(hold.at("released"))};
  };
  return {list_of(lock.at("holds"), hold_in)};
}

Ledger::Pair pair_in(const LedgerJson& pair) {
  return {pair.at("winners").to_number<std::uint32_t>(), pair.at("final_keys").to_number<std::uint32_t>()};
}

Ledger::EditedKey edited_key_in(const LedgerJson& key) {
  const auto put_in = [](const LedgerJson& put) {
    return Ledger::Put{whole_number_in(put.at("number")), outcome_in(put), version_or_nil_in(put.at("answered")),
                       version_or_nil_in(put.at("applied"))};
  };
  return {list_of(key.at("puts"), put_in), whole_number_in(key.at("final_number"))};
}

}  // namespace

Result<Ledger> parse_ledger(std::string_view text) {
  try {
    const LedgerJson all = boost::json::parse(text);
    const auto balances_in = [](const LedgerJson& balances) { return list_of(balances, whole_number_in); };
    return Ledger{list_of(all.at("snapshots"), balances_in), list_of(all.at("counters"), counter_in),
                  list_of(all.at("locks"), lock_in), list_of(all.at("pairs"), pair_in),
                  list_of(all.at("edited_keys"), edited_key_in)};
  } catch (const std::exception& error) {
    return fail(ErrorCode::invalid_argument, std::string("not a ledger: ") + error.what());
  }
}

}  // namespace armazem::checker
