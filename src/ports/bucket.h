// A place for numbered objects that never change: a directory, or a prefix in a bucket of S3.
//
// Numbers begin at 1. Beside the objects lie a few small notes, which do change. Whatever else lies in the place is
// neither listed nor touched. A failure has no credentials in its message, and is never reported as absence. It is
// `unavailable`, except that reading from cold storage is `data_damaged`.
//
// Thread rule: any thread, several at once. Every call blocks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/result.h"
#include "core/text.h"

namespace armazem {

class Bucket {
 public:
  static constexpr std::size_t whole = std::numeric_limits<std::size_t>::max();
  static constexpr std::size_t page_objects_max = 1000;  // S3 lists no more at once.
  static constexpr std::size_t note_bytes_max = 256;

  struct Listed {
    std::uint64_t number = 0;
    std::uint64_t bytes = 0;
  };

  virtual ~Bucket() = default;

  // Stores the object durably, and all at once. Returns false, and changes nothing, if the number is taken. After a
  // failure, the object may exist or not, and faulty storage may keep a part of it.
  virtual Result<bool> create(std::uint64_t number, std::string_view bytes) = 0;
  // Stores the object over such a part. The number is never free meanwhile.
  virtual Result<void> replace(std::uint64_t number, std::string_view bytes) = 0;
  // Returns at most the first `bytes_max` bytes, or nullopt if there is no such object.
  virtual Result<std::optional<std::string>> read(std::uint64_t number, std::size_t bytes_max) = 0;
  // Returns the next objects above `after` in order, at most `count_max`. Only an empty result means that none follows.
  virtual Result<std::vector<Listed>> list(std::uint64_t after, std::size_t count_max) = 0;
  // Removes the object durably. An absent one is no error.
  virtual Result<void> remove(std::uint64_t number) = 0;
  // The name of a note begins with a letter. Only an absent note reads as empty.
  virtual Result<std::string> read_note(std::string_view name) = 0;
  // Returns false, and changes nothing, if the storage refuses it. It may forbid every write that could replace something.
  virtual Result<bool> write_note(std::string_view name, std::string_view text) = 0;
  // It works wherever `create` does. Returns false, and changes nothing, if the name is taken.
  virtual Result<bool> create_note(std::string_view name, std::string_view text) = 0;
  // Returns the rest of the lowest name of a note that begins with `prefix`, or an empty text if there is none.
  virtual Result<std::string> first_note(std::string_view prefix) = 0;
  // Returns whether an earlier call has shown that the storage keeps versions of objects.
  [[nodiscard]] virtual bool keeps_versions() const noexcept { return false; }
  // Returns whether a mount can put other content in its place, without any call failing.
  [[nodiscard]] virtual bool can_be_swapped() const noexcept { return false; }
  // Makes running and later calls fail soon, where they can be interrupted.
  virtual void cancel() noexcept {}

  // Returns the lowest number above `number` that has an object, or nullopt.
  Result<std::optional<std::uint64_t>> first_after(std::uint64_t number) {
    const Result<std::vector<Listed>> page = list(number, 1);
    if (!page) return fail(page.error());
    return page->empty() ? std::nullopt : std::optional(page->front().number);
  }
};

// A note that was torn, or cannot be read, still shows that it exists.
[[nodiscard]] inline std::string text_of_note(const std::optional<std::string>& stored) {
  return stored && stored->empty() ? "?" : stored.value_or("");
}

inline constexpr std::uint64_t object_number_max = 99'999'999'999;
inline constexpr std::size_t object_folder_chars = 8;

// Object 12345 is "00000001/2345". So names sort like numbers, and no folder of a directory gets too large.
[[nodiscard]] inline std::string object_name(std::uint64_t number) {
  constexpr std::size_t digits = 12;
  std::string name = std::to_string(number);
  if (name.size() < digits) name.insert(0, digits - name.size(), '0');
  return name.insert(object_folder_chars, 1, '/');
}

// Returns nullopt for every text that is not the name of an object.
[[nodiscard]] inline std::optional<std::uint64_t> object_number(std::string_view name) {
  std::string digits(name);
  std::erase(digits, '/');
  const std::uint64_t number = parse_digits<std::uint64_t>(digits).value_or(0);
  if (number == 0 || number > object_number_max || object_name(number) != name) return std::nullopt;
  return number;
}

}  // namespace armazem
