// What the reader of a dump gives: a string, a small collection, or some members of a large one.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/collection.h"

namespace armazem::redis_files {

struct DumpPart {
  int database = 0;
  std::string name;
  Shape shape = Shape::string;
  std::optional<std::uint64_t> expires_at_ms;  // It may have passed.
  std::uint64_t number = 0;  // The first part of a key has 0.
  bool is_last = true;
  std::string bytes;  // They are a string's value, or what `add` has appended.
  std::size_t count = 0;

  void add(CollectionMember member);
  [[nodiscard]] bool is_whole() const noexcept { return number == 0 && is_last; }
  // They are in the order of the file, and point into `bytes`. A stream's state and groups are in its last part.
  [[nodiscard]] Collection members() const;
  // Returns the string as SET would store it, or the flat form of the members.
  [[nodiscard]] Value value() const;
};

// Gathers what a file has and Armazém cannot keep.
class Losses {
 public:
  void add(std::string_view what);
  void add(int database, std::string_view name, std::string_view what);
  [[nodiscard]] bool empty() const noexcept { return count_ == 0; }
  // It names the first few, and counts the others.
  [[nodiscard]] std::string text() const;

 private:
  std::uint64_t count_ = 0;
  std::string named_;
};

inline constexpr std::string_view lost_field_expiry = "the expiry times of its fields";
inline constexpr std::string_view lost_producers = "the ids by which it detects repeated entries (IDMP)";
inline constexpr std::string_view lost_functions = "a library of functions";

}  // namespace armazem::redis_files
