// The arguments of SCAN and its relatives. A function that returns nullopt or false has answered with an error.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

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
// `name` is that of `key`. Of a very long name only the short form is stored. If the rest could change the result, the
// log and the metric of limits say so.
[[nodiscard]] bool matches_key(std::string_view pattern, std::string_view name, std::string_view key);

}  // namespace armazem::resp
