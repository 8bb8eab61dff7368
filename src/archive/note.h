// A text that servers leave for each other in the archive. It needs no more of the storage than the objects do.
//
// It is written over its last text. If the storage refuses that, the text becomes part of a new name, after a number
// that counts down. So one list finds the newest, however many there are. A reader gets both texts.
//
// Thread rule: any thread, several at once.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/mutex.h"
#include "ports/bucket.h"

namespace armazem::archive {

class Note {
 public:
  // A list costs ten times a read. So a note that is read all day is listed only after a writer has asked for that.
  enum class Listed : std::uint8_t { always, on_request };

  // `bucket` must outlive it.
  Note(Bucket& bucket, std::string_view name, Listed listed = Listed::always);

  // The result contains the text that was written last, and is empty if there is none.
  [[nodiscard]] Result<std::string> read();
  // A name keeps only the text's digits and hyphens.
  [[nodiscard]] Result<void> write(std::string_view text);

 private:
  [[nodiscard]] Result<std::string> read_numbered();
  [[nodiscard]] Result<void> write_numbered(std::string_view text);

  Bucket& bucket_;
  const std::string name_;
  const std::string prefix_;  // All numbered names begin with it.
  const Listed listed_;
  std::atomic<bool> is_list_requested_{false};
  Mutex mutex_;
  std::optional<std::string> overwritten_ GUARDED_BY(mutex_);  // These two texts were read last.
  std::string created_ GUARDED_BY(mutex_);
};

}  // namespace armazem::archive
