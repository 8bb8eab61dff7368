// Estimates the number of different elements, with a standard error of 0.81 %.
//
// The hash and the stored form are those of Redis, so values can move in both directions. A value begins with "HYLL", a
// byte for the encoding, three unused bytes, and eight for a cached count. The 16,384 registers follow:
//
//   dense (0)    six bits each, from the lowest bit of each byte on
//   sparse (1)   runs: 00llllll and 01llllll llllllll are l + 1 zeros, and 1vvvvvll is l + 1 times the value v + 1
//
// The cached count is never read, and is written as invalid.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace armazem {

class HyperLogLog {
 public:
  static constexpr std::size_t register_count = 16'384;

  enum class Check : std::uint8_t { valid, other_value, malformed };
  // Adds the elements of a stored value. After `malformed`, the object must not be used.
  [[nodiscard]] Check merge(std::string_view stored) noexcept;
  // Returns whether a register has changed.
  bool add(std::string_view element) noexcept;

  [[nodiscard]] std::int64_t count() const noexcept;
  // The form is sparse while that is short, and no dense value was merged.
  [[nodiscard]] std::string encode() const;

 private:
  void merge_dense(std::string_view packed) noexcept;
  [[nodiscard]] bool merge_sparse(std::string_view runs) noexcept;
  [[nodiscard]] std::string encode_dense() const;
  [[nodiscard]] std::optional<std::string> encode_sparse() const;

  std::array<std::uint8_t, register_count> registers_{};
  bool is_dense_ = false;
};

// Gives the same results for one dense value, without unpacking its registers. It copies the value at the first change.
class DenseHyperLogLog {
 public:
  // Returns nullopt for any other value. `stored` must outlive the result.
  [[nodiscard]] static std::optional<DenseHyperLogLog> of(std::string_view stored) noexcept;
  bool add(std::string_view element);

  [[nodiscard]] std::int64_t count() const noexcept;
  [[nodiscard]] std::string encode() const;

 private:
  explicit DenseHyperLogLog(std::string_view packed) noexcept : stored_(packed) {}
  [[nodiscard]] std::string_view packed() const noexcept { return changed_.empty() ? stored_ : changed_; }

  std::string_view stored_;
  std::string changed_;
};

}  // namespace armazem
