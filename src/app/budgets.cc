#include "app/budgets.h"

#include <algorithm>
#include <format>
#include <string_view>
#include <utility>

#include "app/machine_sizes.h"
#include "core/limits.h"
#include "service/lister.h"

namespace armazem {

ConnectionBudget connection_budget(const Settings& settings, Clients& clients, admission::Gate& gate) {
  const http::ServerOptions& server = settings.server;
  return {clients,
          server.connections_max,
          server.connections_per_address_max,
          server.trusted_proxies,
          automatic_socket_buffer(),
          [&gate] { return gate.container.holds_another_connection(); }};
}

std::string memory_as_text(const Settings& settings) {
  constexpr std::size_t program_bytes = std::size_t{64} << 20;
  const std::size_t page = limits::scan_bytes_max + settings.value_bytes_max;
  // One object is being sent, while the next is held twice as it is compressed.
  const std::size_t object =
      settings.archive.change_bytes_max + settings.archive.slice_bytes_max + settings.value_bytes_max;
  const std::size_t archive_bytes = settings.archive_url.empty() ? 0 : 3 * object;
  const admission::MemoryPool::Sizes sizes = admission::sizes_of(settings.memory);
  const std::size_t budget_bytes = sizes.pool_bytes + sizes.overdraft_bytes;
  const std::pair<std::size_t, std::string_view> parts[] = {
      {program_bytes + archive_bytes, archive_bytes > 0
                                          ? "the program, and the objects of --archive (grows with --value-max)"
                                          : "the program, its threads and pages"},
      {settings.store == StoreKind::rocksdb ? settings.rocksdb.block_cache_bytes : 0,
       "blocks and write buffers of the store (--block-cache)"},
      {4 * settings.group_commit.transaction_bytes_max,
       "values that a batch of transactions reads and writes (grows with --value-max)"},
      {budget_bytes, "requests, running commands and answers (--memory-budget)"},
      {std::max(budget_bytes / 24 * 5, std::size_t{8} << 20), "one pipeline whose client does not read yet"},
      {ListerOptions().pages_max * page, "pages of lists (grows with --value-max)"},
      {settings.server.connections_max * connection_bytes_max,
       "headers and small answers of connections (--max-connections)"},
  };
  std::string text;
  std::size_t total = 0;
  for (const auto& [bytes, what] : parts) {
    text += std::format("{:14}  {}\n", bytes, what);
    total += bytes;
  }
  return text + std::format("{:14}  total\n", total);
}

}  // namespace armazem
