// A place for numbered objects that never change: a directory, or a prefix in a bucket of S3.
//
// Numbers begin at 1. Whatever else lies in the place is neither listed nor touched. Every failure is `unavailable`, has
// no credentials in its message, and is never reported as absence.
//
// Thread rule: any thread, several at once. Every call blocks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>

#include "core/result.h"
#include "core/text.h"

namespace armazem {

class Bucket {
 public:
  static constexpr std::size_t whole = std::numeric_limits<std::size_t>::max();

  virtual ~Bucket() = default;

  // Stores the object durably, and all at once. Returns false, and changes nothing, if the number is taken. After a
  // failure, the object may exist or not.
  virtual Result<bool> create(std::uint64_t number, std::string_view bytes) = 0;
  // Returns at most the first `bytes_max` bytes, or nullopt if there is no such object.
  virtual Result<std::optional<std::string>> read(std::uint64_t number, std::size_t bytes_max) = 0;
  // Returns the lowest number above `number` that has an object, or nullopt.
  virtual Result<std::optional<std::uint64_t>> first_after(std::uint64_t number) = 0;
  // Removes the object durably. An absent one is no error.
  virtual Result<void> remove(std::uint64_t number) = 0;
  // Makes running and later calls fail soon, where they can be interrupted.
  virtual void cancel() noexcept {}
};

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
