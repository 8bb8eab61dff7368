#include "app/budgets.h"

#include <iomanip>
#include <sstream>
#include <string_view>
#include <utility>

#include "core/limits.h"
#include "resp/scripts/script.h"
#include "service/lister.h"

namespace armazem {

// The largest value must fit in base64, for imports and exports.
Budgets request_budgets(const Settings& settings) {
  const std::size_t largest = 2 * settings.value_bytes_max;
  return {Budget::of_requests(settings.server.inflight_body_bytes_max, largest),
          Budget::of_requests(settings.server.answer_bytes_max, largest)};
}

ConnectionBudget connection_budget(const Settings& settings, Clients& clients) {
  const http::ServerOptions& server = settings.server;
  return {clients, server.connections_max, server.connections_per_address_max, server.trusted_proxies};
}

std::string memory_as_text(const Settings& settings) {
  constexpr std::size_t program_bytes = std::size_t{64} << 20;
  const Budgets budgets = request_budgets(settings);
  const std::size_t page = limits::scan_bytes_max + settings.value_bytes_max;
  const std::pair<std::size_t, std::string_view> parts[] = {
      {program_bytes, "the program, its threads and pages"},
      {settings.store == StoreKind::rocksdb ? settings.rocksdb.block_cache_bytes : 0,
       "blocks and write buffers of the store (--block-cache)"},
      {settings.store == StoreKind::rocksdb ? settings.rocksdb.writer_page_bytes() : 0,
       "pages of large collections that were written lately (grows with --block-cache)"},
      {settings.group_commit.pending_bytes_max,
       "writes that wait for the store (grows with --value-max and --inflight-bytes)"},
      {4 * settings.group_commit.transaction_bytes_max,
       "values that a batch of transactions reads and writes (grows with --value-max)"},
      {2 * budgets.bodies.max(), "request bodies, twice while they are read (--inflight-bytes)"},
      {budgets.answers.max(), "answers that clients have not received yet (--answer-bytes)"},
      {settings.speaks_redis() ? (settings.server.threads + std::size_t{1}) * resp::script_limits::memory_bytes_max : 0,
       "Lua scripts, on each I/O thread and in the write step (--redis-port, --threads)"},
      {ListerOptions().pages_max * page, "pages of lists (grows with --value-max)"},
      {settings.server.connections_max * connection_bytes_max,
       "headers and small answers of connections (--max-connections)"},
  };
  std::ostringstream text;
  std::size_t total = 0;
  constexpr int column = 14;  // for the digits of 99 TB
  for (const auto& [bytes, what] : parts) {
    text << std::setw(column) << bytes << "  " << what << '\n';
    total += bytes;
  }
  text << std::setw(column) << total << "  total\n";
  return text.str();
}

}  // namespace armazem
