// Scores as clients write them, and the three ways to name a range of a sorted set.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "collections/sorted_set.h"
#include "resp/commands/call.h"

namespace armazem::resp {

// Returns nullopt for NaN, and for a number that a double cannot hold.
[[nodiscard]] std::optional<double> parse_score(std::string_view text);

class MemberRange {
 public:
  enum class By : std::uint8_t { rank, score, name };

  // Returns nullopt if it has answered with an error. The texts must outlive the range.
  [[nodiscard]] static std::optional<MemberRange> parse(Call& call, By by, std::string_view min, std::string_view max);

  // Ranks count from the end at which a walk in this direction begins.
  [[nodiscard]] RankRange in(SortedSet& set, Direction direction = Direction::forward) const;

 private:
  struct Bound {
    enum class Kind : std::uint8_t { included, excluded, lowest, highest };
    Kind kind = Kind::included;
    std::int64_t rank = 0;
    double score = 0;
    std::string_view name = {};
  };

  MemberRange(By by, Bound min, Bound max) noexcept : by_(by), min_(min), max_(max) {}
  [[nodiscard]] static std::optional<Bound> parse_bound(By by, std::string_view text);
  [[nodiscard]] std::uint64_t rank_of(SortedSet& set, const Bound& bound, bool is_min) const;

  By by_;
  Bound min_;
  Bound max_;
};

}  // namespace armazem::resp
