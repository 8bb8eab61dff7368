#include "app/data_limit.h"

#include <filesystem>
#include <format>
#include <fstream>
#include <system_error>

namespace armazem {
namespace {

Task<void> count_all_bytes(KeyLedger& ledger, Result<std::uint64_t>& bytes) {
  Result<KeyCounts> counts = KeyCounts();
  while (counts && counts->state == KeyCounts::State::partial) counts = co_await ledger.count_keys(Deadline::none());
  bytes = counts ? Result<std::uint64_t>(counts->bytes) : fail(counts.error());
}

Result<void> check_stored_bytes(const Settings& settings, KeyLedger& ledger, io::IoLoop& loop) {
  Result<std::uint64_t> bytes = 0;
  io::run_to_end(loop, count_all_bytes(ledger, bytes));
  if (!bytes) return fail(std::move(bytes.error()).with_context("counting the data for maxmemory"));
  if (*bytes <= settings.data_limit.bytes_max) return {};
  return fail(
      ErrorCode::precondition,
      std::format(
          "the stored keys and values take {} bytes, and maxmemory is {}, so {} would evict keys or refuse writes. "
          "No key was changed. Raise maxmemory, or use the policy noeviction. To go on, start once with {}",
          *bytes, settings.data_limit.bytes_max, settings.data_limit.policy.name,
          settings.as_redis ? "the variable ARMAZEM_EVICT_EXISTING=true" : "--evict-existing"));
}

}  // namespace

// If the mark is lost, the next start only checks again.
Result<void> begin_data_limit(const Settings& settings, KeyLedger& ledger, io::IoLoop& loop) {
  const std::filesystem::path mark = std::filesystem::path(settings.rocksdb.path) / "EVICTS";
  std::error_code ignored;
  if (!settings.data_limit.evicts()) {
    std::filesystem::remove(mark, ignored);
  } else if (!std::filesystem::exists(mark, ignored)) {
    if (auto fits = settings.evicts_existing ? Result<void>() : check_stored_bytes(settings, ledger, loop); !fits) {
      return fits;
    }
    std::ofstream(mark).close();
  }
  ledger.set_limit(settings.data_limit);
  return {};
}

}  // namespace armazem
