#include "cli/flat_parts.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <deque>
#include <utility>

#include "core/text.h"

namespace armazem::cli {
namespace {

constexpr std::size_t flat_part_bytes = std::size_t{256} << 10;
// Each member may change pages of its own, so this bounds what a transaction writes.
constexpr std::size_t flat_part_members_max = 1'000;
constexpr std::size_t member_lengths_bytes_max = 8;

std::optional<ScoreBytes> score_of_text(std::string_view text) {
  double score = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), score);
  if (error != std::errc() || end != text.data() + text.size() || std::isnan(score)) return std::nullopt;
  return score_bytes(score);
}

}  // namespace

Result<std::vector<std::string>> split_flat(std::string_view flat, Shape shape, std::size_t value_bytes_max) {
  const std::optional<Collection> members = shape == Shape::string ? std::nullopt : decode_collection(flat, shape);
  if (!members) return fail(ErrorCode::invalid_argument, "the bytes are no collection of this content type");
  const std::size_t bytes_max = std::min(flat_part_bytes, value_bytes_max);
  std::vector<std::string> parts;
  Collection part;
  std::size_t bytes = 0;
  for (const CollectionMember& member : *members) {
    if (std::max(member.name.size(), member.value.size()) > value_bytes_max) {
      return fail(ErrorCode::invalid_argument,
                  "a member has more than " + std::to_string(value_bytes_max) + " bytes (--value-max of the server)");
    }
    const std::size_t size = member.name.size() + member.value.size() + member_lengths_bytes_max;
    if (!part.empty() && (bytes + size > bytes_max || part.size() == flat_part_members_max)) {
      parts.push_back(encode_collection(part, shape).bytes);
      part.clear();
      bytes = 0;
    }
    part.push_back(member);
    bytes += size;
  }
  parts.push_back(encode_collection(part, shape).bytes);
  return parts;
}

std::optional<Value> flat_of_strings(std::span<const std::string> strings, Shape shape) {
  const std::size_t step = has_values(shape) || shape == Shape::sorted_set ? 2 : 1;
  std::deque<ScoreBytes> scores;  // The members point into it.
  Collection given;
  for (std::size_t i = 0; i + step <= strings.size(); i += step) {
    CollectionMember& member = given.emplace_back(CollectionMember{strings[i]});
    if (has_values(shape)) member.value = strings[i + 1];
    if (shape != Shape::sorted_set) continue;
    const std::optional<ScoreBytes> score = score_of_text(strings[i + 1]);
    if (!score) return std::nullopt;
    member.value = {scores.emplace_back(*score).data(), sizeof(ScoreBytes)};
  }
  if (shape == Shape::list) return encode_collection(given, shape);
  Collection members;
  merge_members(members, std::move(given));
  if (shape == Shape::sorted_set) std::ranges::sort(members, is_before_by_score);
  return encode_collection(members, shape);
}

bool has_binary_field_name(std::string_view flat, Shape shape) {
  const std::optional<Collection> fields = shape == Shape::hash ? decode_collection(flat, shape) : std::nullopt;
  return fields && !std::ranges::all_of(*fields, is_utf8, &CollectionMember::name);
}

}  // namespace armazem::cli
