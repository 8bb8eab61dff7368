#include "resp/commands/score_ranges.h"

#include <cctype>
#include <cerrno>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <string>

#include "core/counter_text.h"
#include "resp/commands/collections.h"

namespace armazem::resp {
namespace {

struct ReadDouble {
  double number = 0;
  bool is_whole = false;  // No text is left over.
  bool is_out_of_range = false;
};

// strtod also takes a plus sign, leading blanks and hexadecimal numbers, as Redis does. But it is slow.
ReadDouble read_double(std::string_view text) {
  double number = 0;
  if (const auto [stop, error] = std::from_chars(text.data(), text.data() + text.size(), number);
      stop == text.data() + text.size() && error == std::errc()) {
    return {number, true};
  }
  const std::string terminated(text);
  char* end = nullptr;
  errno = 0;
  number = std::strtod(terminated.c_str(), &end);
  return {number, end == terminated.c_str() + terminated.size(),
          errno == ERANGE && (std::isinf(number) || number == 0)};
}

}  // namespace

std::optional<double> parse_score(std::string_view text) {
  if (text.empty() || std::isspace(static_cast<unsigned char>(text.front())) != 0) return std::nullopt;
  const ReadDouble read = read_double(text);
  if (!read.is_whole || read.is_out_of_range || std::isnan(read.number)) return std::nullopt;
  return read.number;
}

std::optional<MemberRange::Bound> MemberRange::parse_bound(By by, std::string_view text) {
  if (by == By::rank) {
    const std::optional<std::int64_t> rank = parse_counter(text);
    return rank ? std::optional(Bound{.rank = *rank}) : std::nullopt;
  }
  const bool is_excluded = text.starts_with('(');
  const Bound::Kind kind = is_excluded ? Bound::Kind::excluded : Bound::Kind::included;
  if (by == By::score) {
    const ReadDouble read = read_double(text.substr(is_excluded ? 1 : 0));
    if (!read.is_whole || std::isnan(read.number)) return std::nullopt;
    return Bound{.kind = kind, .score = read.number};
  }
  if (text == "-" || text == "+") return Bound{text == "-" ? Bound::Kind::lowest : Bound::Kind::highest};
  if (!is_excluded && !text.starts_with('[')) return std::nullopt;
  return Bound{.kind = kind, .name = text.substr(1)};
}

std::optional<MemberRange> MemberRange::parse(Call& call, By by, std::string_view min, std::string_view max) {
  const std::optional<Bound> lower = parse_bound(by, min);
  const std::optional<Bound> upper = parse_bound(by, max);
  if (lower && upper) return MemberRange(by, *lower, *upper);
  switch (by) {
    case By::rank: call.reply.error(not_an_integer); break;
    case By::score: call.reply.error("ERR min or max is not a float"); break;
    case By::name: call.reply.error("ERR min or max not valid string range item"); break;
  }
  return std::nullopt;
}

std::uint64_t MemberRange::rank_of(SortedSet& set, const Bound& bound, bool is_min) const {
  if (bound.kind == Bound::Kind::lowest) return 0;
  if (bound.kind == Bound::Kind::highest) return set.size();
  const bool is_before = (bound.kind == Bound::Kind::included) == is_min;
  const SortedSet::Side side = is_before ? SortedSet::Side::before : SortedSet::Side::after;
  return by_ == By::score ? set.rank_at(bound.score, side) : set.rank_at_name(bound.name, side);
}

RankRange MemberRange::in(SortedSet& set, Direction direction) const {
  if (by_ == By::rank) {
    const RankRange range = range_between(min_.rank, max_.rank, set.size());
    if (direction == Direction::forward) return range;
    return {set.size() - range.first - range.count, range.count};
  }
  const std::uint64_t first = rank_of(set, min_, true);
  const std::uint64_t end = rank_of(set, max_, false);
  return first < end ? RankRange{first, end - first} : RankRange();
}

}  // namespace armazem::resp
