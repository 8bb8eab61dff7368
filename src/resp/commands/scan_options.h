// The arguments of SCAN and its relatives. A function that returns nullopt or false has answered with an error.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "algorithms/pattern.h"
#include "resp/protocol/reply.h"
#include "resp/protocol/request_parser.h"

namespace armazem::resp {

class Call;

enum class Scanned : std::uint8_t { keys, fields, members };

struct ScanOptions {
  std::string_view pattern = "*";
  std::optional<std::string> type = {};
  std::optional<std::size_t> count = {};
  bool omits_values = false;
};

[[nodiscard]] std::optional<std::uint64_t> parse_cursor(std::string_view argument, Reply& reply);
[[nodiscard]] std::optional<ScanOptions> parse_scan_options(Arguments arguments, Scanned scanned, Reply& reply);
[[nodiscard]] bool is_usable_pattern(std::string_view pattern, Reply& reply);
[[nodiscard]] bool is_usable_pattern(std::string_view pattern, Call& call);
// `name` is that of `key`. Of a very long name only the beginning is stored. If the rest could change the result, the
// command must fail with this error.
[[nodiscard]] Match match_key(std::string_view pattern, std::string_view name, std::string_view key);
inline constexpr std::string_view unknown_match =
    "the pattern cannot be matched against a name of more than 1024 bytes, because only its first 940 are stored. "
    "Use a pattern such as 'prefix*', which shows that key";

}  // namespace armazem::resp
