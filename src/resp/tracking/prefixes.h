// The prefixes of BCAST. None begins with another, so one search tells whether a name matches.
#pragma once

#include <cstddef>
#include <iterator>
#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace armazem::resp {

class Prefixes {
 public:
  using Set = std::set<std::string, std::less<>>;

  // It replaces the prefixes that begin with it.
  void add(std::string_view prefix) {
    if (match(prefix)) return;
    auto next = all_.lower_bound(prefix);
    while (next != all_.end() && next->starts_with(prefix)) next = all_.erase(next);
    all_.emplace_hint(next, prefix);
  }

  // Returns the prefix with which the name begins.
  [[nodiscard]] std::optional<std::string_view> match(std::string_view name) const {
    const auto next = all_.upper_bound(name);
    if (next == all_.begin() || !name.starts_with(*std::prev(next))) return std::nullopt;
    return *std::prev(next);
  }
  // Also finds a prefix that begins with the text.
  [[nodiscard]] std::optional<std::string_view> overlap(std::string_view text) const {
    const auto next = all_.lower_bound(text);
    if (next != all_.end() && next->starts_with(text)) return *next;
    return match(text);
  }

  [[nodiscard]] const Set& all() const noexcept { return all_; }

 private:
  Set all_;
};

}  // namespace armazem::resp
