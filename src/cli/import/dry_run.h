// What a server would refuse of an import, found without sending it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "async/task.h"
#include "cli/client.h"
#include "core/limits.h"
#include "http/handlers/json_body.h"

namespace armazem::cli {

// Thread rule: the session's loop.
class DryRun {
 public:
  explicit DryRun(ClientSession& session) noexcept : session_(session) {}

  // Learns the server's limit, its time and the permissions of the API key. Returns why it could not; then these are
  // not checked. It asks an unavailable server again, unless the user has asked for a dry run.
  Task<std::optional<Failure>> ask_server();
  // Parses the operation as the server does. Returns why that would refuse it; empty: it would not.
  Task<std::string> check(std::string_view operation);
  [[nodiscard]] std::size_t value_bytes_max() const noexcept { return value_bytes_max_; }

 private:
  [[nodiscard]] std::string check_with_server(const StoreOperation& operation) const;

  ClientSession& session_;
  std::size_t value_bytes_max_ = limits::value_bytes_max;
  std::optional<std::int64_t> clock_lead_ms_;  // of the server, rounded up
  std::vector<std::string> writable_prefixes_ = {""};
  bool is_admin_ = true;
};

}  // namespace armazem::cli
