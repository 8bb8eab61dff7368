// Imports one collection of any size. The server builds it from the parts under a key of its own, which expires, and
// gives it its name with the last part. So an upload that is abandoned needs no clean-up, and nobody sees half of it.
//
// Thread rule: the session's loop. One call at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "cli/client.h"
#include "cli/import/entry_source.h"

namespace armazem::cli {

struct UploadStep {
  enum class Kind : std::uint8_t {
    none,  // More parts must follow, or there is nothing more to say about the collection.
    created,
    replaced,
    superseded,  // The key has a newer version, which stays.
    expired,
    refused,  // This collection cannot be imported. Its further parts are ignored.
    failed,   // The import cannot go on.
  };
  Kind kind = Kind::none;
  Failure why = {};  // It is set with `refused` and `failed`.
};

class CollectionUpload {
 public:
  // With --dry-run, it checks the parts and sends nothing.
  CollectionUpload(ClientSession& session, const ImportEntry& first, std::size_t value_bytes_max);

  [[nodiscard]] bool is_continued_by(const ImportEntry& entry) const noexcept;
  // Takes the first entry, and then those that continue it. An entry that is no part is the whole collection.
  Task<UploadStep> take(const ImportEntry& entry);

  // Returns whether `take` has already said what became of the collection.
  [[nodiscard]] bool is_decided() const noexcept { return is_decided_; }
  [[nodiscard]] const std::string& key() const noexcept { return key_; }
  [[nodiscard]] std::uint64_t first_line() const noexcept { return first_line_; }

 private:
  Task<UploadStep> upload(const ImportEntry& entry);
  // Sends `held_`. `last` is null unless it is the last piece.
  Task<UploadStep> send_held(const ImportEntry* last);

  ClientSession& session_;
  const std::string key_;
  const std::string version_;
  const std::string content_type_;
  const std::uint64_t first_line_;
  const bool lacks_beginning_;
  const std::size_t value_bytes_max_;
  const std::string id_;
  std::uint64_t next_part_ = 0;  // The source numbers its parts, which may be cut into several pieces.
  std::uint64_t pieces_sent_ = 0;
  std::string held_;  // The newest piece waits, because the last one must say that it is the last.
  bool is_decided_ = false;
};

}  // namespace armazem::cli
