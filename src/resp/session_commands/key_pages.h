// The keys of one database that begin alike, and for which the API key has a permission, a page at a time.
//
// Thread rule: the connection's loop.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "resp/commands/command.h"
#include "resp/session/session.h"
#include "service/lister.h"

namespace armazem::resp {

class KeyPages {
 public:
  struct Options {
    int database = 0;
    Needs wanted = needs::sight;
    std::string beginning = {};
    std::string position = {};
    std::optional<std::string> type = {};  // Only keys of this type match.
    std::size_t read_bytes_max = limits::scan_bytes_max;  // See ScanRequest.
    StoreMoment* moment = nullptr;  // It must outlive the pages.
  };
  KeyPages(Session& session, Options options);

  struct Found {
    Key key;
    std::string name;
  };
  // Returns the keys of the next page that match. It fails as invalid_argument if the pattern cannot decide that.
  Task<Result<std::vector<Found>>> next(std::string_view pattern, std::size_t keys_max = limits::scan_entries_max);
  // Returns how many keys the pages have had, matching or not.
  [[nodiscard]] std::size_t looked_at() const noexcept { return looked_at_; }
  [[nodiscard]] bool ended() const noexcept { return prefixes_.empty(); }
  [[nodiscard]] const std::string& position() const noexcept { return options_.position; }
  [[nodiscard]] bool is_within_a_prefix() const noexcept { return !ended() && request_.after.has_value(); }

 private:
  Task<Result<ListPage>> read_page();
  void go_on_after(std::string position);

  Session& session_;
  Options options_;
  std::vector<std::string> prefixes_;  // These are left.
  ListRequest request_;
  std::size_t looked_at_ = 0;
};

}  // namespace armazem::resp
