// The grammar of redis-server's arguments and of redis.conf. No error repeats a value, because it may be a password.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/result.h"

namespace armazem::drop_in {

struct Directive {
  std::string name;  // It is in lower case.
  std::vector<std::string> values;
  std::string place;  // An example is "redis.conf, line 3".
};
using Directives = std::vector<Directive>;

// These two read no file. Among the arguments, a file becomes an `include`.
[[nodiscard]] Result<Directives> parse_config(std::string_view text, const std::string& file);
[[nodiscard]] Result<Directives> parse_arguments(std::span<const std::string> arguments);

// Replaces each `include` by the directives of its files, and makes each `dir` absolute.
[[nodiscard]] Result<Directives> with_included_files(Directives directives);

}  // namespace armazem::drop_in
