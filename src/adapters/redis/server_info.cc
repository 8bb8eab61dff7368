#include "adapters/redis/server_info.h"

#include "core/text.h"

namespace armazem::redis {
namespace {

// Of the line "name:value"; empty if there is none.
std::string_view info_field(std::string_view info, std::string_view name) {
  for (std::string_view line : split(info, '\n')) {
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (line.starts_with(name) && line.substr(name.size()).starts_with(':')) return line.substr(name.size() + 1);
  }
  return {};
}

}  // namespace

bool is_single_server(std::string_view info) { return info_field(info, "cluster_enabled") == "0"; }

std::string_view run_id_of(std::string_view info) { return info_field(info, "run_id"); }

Result<std::uint64_t> epoch_of_single_server(std::string_view info) {
  constexpr std::size_t digits = 16;
  constexpr int hexadecimal = 16;
  const std::string_view role = info_field(info, "role");
  const auto epoch = parse_digits<std::uint64_t>(info_field(info, "master_replid").substr(0, digits), hexadecimal);
  if (role.empty() || !epoch) return fail(ErrorCode::unavailable, "its reply to INFO has no role or no replication id");
  if (role != "master" && role != "primary") {
    return fail(ErrorCode::unavailable, "it is a replica; give the address of its primary");
  }
  return *epoch;
}

}  // namespace armazem::redis
