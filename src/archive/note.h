// A text that servers leave for each other in the archive. It needs no more of the storage than the objects do.
//
// It is written over its last text, where 0.5.0 looks for it. If the storage refuses that, the text is created under the
// next free name: NAME-1, NAME-2, and so on. A reader gets both. The refusal may pass, so the writer goes on trying.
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
  // `bucket` and `name` must outlive it.
  Note(Bucket& bucket, std::string_view name) noexcept : bucket_(bucket), name_(name) {}

  // The result contains the text that was written last, and is empty if there is none.
  [[nodiscard]] Result<std::string> read();
  [[nodiscard]] bool has_numbered_names() const noexcept { return newest_ > 0; }
  // If it `expects_refusal`, it saves a call, and leaves the usual name to `try_again`.
  [[nodiscard]] Result<void> write(std::string_view text, bool expects_refusal = false);
  // Finds the next free name in advance, so that `write` needs no search. Once it was called, call it regularly.
  [[nodiscard]] Result<void> prepare_write();
  // Call it at each step. Returns true if the last text has only now reached the name that 0.5.0 reads.
  bool try_again();

 private:
  [[nodiscard]] std::string numbered(std::uint64_t number) const;
  // Sets `newest_`, and returns its text.
  [[nodiscard]] Result<std::string> read_newest();

  Bucket& bucket_;
  const std::string_view name_;
  std::atomic<std::uint64_t> newest_{0};  // The next search begins here.
  std::atomic<bool> is_prepared_{false};
  Mutex mutex_;
  std::optional<std::string> overwritten_ GUARDED_BY(mutex_);  // These two texts were read last.
  std::string created_ GUARDED_BY(mutex_);
  std::string refused_ GUARDED_BY(mutex_);
  int tries_left_ GUARDED_BY(mutex_) = 0;
};

}  // namespace armazem::archive
