// Published messages as rows of the change log (docs/internals/sql.md).
//
// A message is encoded by `put_message`, and cut into parts that are no larger than the other values in the log. Each
// part is a row under an internal key. The parts share a random version, because rows of other transactions can lie
// between them. `size` is that of the whole.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "core/version.h"

namespace armazem {

inline constexpr std::string_view first_part_key = "\xFFmessage";
inline constexpr std::string_view later_part_key = "\xFFmessage part";

// Puts the parts together again. It must get all rows from some position on, in order.
class MessageParts {
 public:
  // Returns the encoded message after its last part. It is valid until the next call, and no longer than `part`.
  [[nodiscard]] std::optional<std::string_view> add(std::string_view key, const Version& version, std::size_t size,
                                                    std::string_view part) {
    if (key == first_part_key && part.size() >= size) return part;
    const auto begun = key == first_part_key ? begun_.try_emplace(version).first : begun_.find(version);
    if (begun == begun_.end()) return std::nullopt;  // It began before the reader did.
    if (begun->second.append(part).size() < size) return std::nullopt;
    whole_ = std::move(begun_.extract(begun).mapped());
    return whole_;
  }

  // Frees the last message.
  void release() noexcept { std::string().swap(whole_); }

 private:
  std::map<Version, std::string> begun_;
  std::string whole_;
};

}  // namespace armazem
