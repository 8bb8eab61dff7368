#include "core/mutation_receipt.h"

#include <chrono>
#include <string>

#include "core/byte_codec.h"
#include "core/limits.h"

namespace armazem {

Key receipt_key_of(const Key& key, OpId operation) {
  std::string name = "receipt ";
  put_u64(name, operation.bits());
  put_u64(name, key_hash(key.text()));
  return Key::internal(name);
}

Record receipt_of(const Outcome& applied, std::uint64_t now_ms) {
  Record receipt;
  receipt.version = applied.version;
  receipt.history.push({applied.version, applied.effect});
  receipt.expires_at_ms = now_ms + static_cast<std::uint64_t>(std::chrono::milliseconds(limits::receipt_life).count());
  return receipt;
}

std::optional<Outcome> outcome_in(const std::optional<Record>& receipt, const Version& current, std::uint64_t now_ms) {
  if (!receipt || !receipt->live_at(now_ms)) return std::nullopt;
  return Outcome{Verdict::applied, receipt->history.entries().back().effect, receipt->version, current, true};
}

}  // namespace armazem
