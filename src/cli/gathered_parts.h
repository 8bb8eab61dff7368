// A collection that the server's list sends in several lines, because it is larger than a value may be.
//
// The server gives up if such a collection changes while it is sent. So the client keeps the parts until it has the
// last one, and its output never has half of a collection or parts of two moments.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "cli/answer_formats.h"
#include "cli/export_formats.h"
#include "cli/spool.h"

namespace armazem::cli {

// Returns whether the line of an export is a part that others must follow.
[[nodiscard]] bool is_unfinished_part(std::string_view line);

// Thread rule: one thread at a time. Calls may block.
class GatheredParts {
 public:
  // Takes the next line. An entry that is not in parts counts as its only part. internal: the line does not continue
  // the collection. invalid_argument: as in Spool.
  Result<void> add(std::string_view line);
  [[nodiscard]] bool is_complete() const noexcept { return is_complete_; }

  // Returns key, type and expiry, without bytes.
  [[nodiscard]] const ExportedEntry& entry() const noexcept { return entry_; }
  [[nodiscard]] const std::string& version() const noexcept { return version_; }
  // Returns the size of the flat form.
  [[nodiscard]] std::uint64_t bytes() const noexcept { return bytes_; }
  [[nodiscard]] std::uint64_t members() const noexcept { return members_; }

  // Writes the lines of an export. They have "part_base64" in place of a value, so that a program that knows no parts
  // refuses them. It would otherwise store each part over the one before.
  Result<void> write_lines(const UseText& write);
  // Writes the members as one JSON value, in pieces.
  Result<void> write_json(const UseText& write);

 private:
  Spool lines_;
  ExportedEntry entry_;
  std::string version_;
  std::uint64_t parts_ = 0;
  std::uint64_t bytes_ = 0;
  std::uint64_t members_ = 0;
  bool has_binary_name_ = false;  // A hash is then written as pairs.
  bool is_complete_ = false;
};

}  // namespace armazem::cli
