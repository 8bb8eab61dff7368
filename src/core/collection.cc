#include "core/collection.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <iterator>
#include <utility>

#include "core/byte_codec.h"
#include "core/member_reader.h"

namespace armazem {
namespace {

constexpr std::uint64_t score_sign_bit = std::uint64_t{1} << 63;

std::size_t size_with_length(std::string_view text) noexcept {
  std::size_t bytes = text.size() + 1;
  for (std::size_t rest = text.size() >> 7U; rest != 0; rest >>= 7U) ++bytes;
  return bytes;
}

// As `put_text`, into memory that has room for it.
char* write_text(char* out, std::string_view text) noexcept {
  std::size_t size = text.size();
  for (; size >= 0x80; size >>= 7U) *out++ = static_cast<char>(size | 0x80U);
  *out++ = static_cast<char>(size);
  return out + text.copy(out, text.size());
}

}  // namespace

// Positive numbers get their sign bit set, and negative ones have all bits inverted.
ScoreBytes score_bytes(double score) noexcept {
  const auto bits = std::bit_cast<std::uint64_t>(score == 0 ? 0.0 : score);
  const std::uint64_t ordered = (bits & score_sign_bit) != 0 ? ~bits : bits | score_sign_bit;
  return std::bit_cast<ScoreBytes>(__builtin_bswap64(ordered));
}

double score_in(std::string_view bytes) noexcept {
  const std::uint64_t ordered = get_u64(bytes);
  return std::bit_cast<double>((ordered & score_sign_bit) != 0 ? ordered ^ score_sign_bit : ~ordered);
}

bool is_score(std::string_view bytes) noexcept {
  const double score = score_in(bytes);
  return bytes.size() == sizeof(ScoreBytes) && !std::isnan(score) && (score != 0 || !std::signbit(score));
}

bool is_before_by_score(const CollectionMember& a, const CollectionMember& b) noexcept {
  const int by_score = a.value.compare(b.value);
  return by_score != 0 ? by_score < 0 : a.name < b.name;
}

// One job decodes ten collections, so the reader must be inlined.
[[gnu::flatten]] std::optional<Collection> decode_collection(std::string_view bytes, Shape shape) {
  const std::size_t usual_members = shape == Shape::list ? 64 : 16;
  Collection members;
  members.reserve(usual_members);
  MemberReader reader(bytes, shape);
  do {
    const std::optional<CollectionMember> member = reader.next();
    if (!member) return std::nullopt;
    members.push_back(*member);
  } while (!reader.is_at_end());
  return members;
}

Value encode_collection(std::span<const CollectionMember> members, Shape shape) {
  Value value{{}, std::string(row_of(shape).content_type), ValueForm::bytes};
  std::size_t bytes = 0;
  for (const CollectionMember& member : members) bytes += flat_size_of(member, shape);
  value.bytes.resize(bytes);
  char* out = value.bytes.data();
  for (const CollectionMember& member : members) {
    out = write_text(out, member.name);
    if (has_values(shape)) out = write_text(out, member.value);
    if (shape == Shape::sorted_set) out += member.value.copy(out, member.value.size());
  }
  value.bytes.resize(static_cast<std::size_t>(out - value.bytes.data()));
  return value;
}

std::size_t count_of(std::span<const CollectionMember> members, Shape shape) noexcept {
  if (shape != Shape::stream) return members.size();
  const auto is_entry = [](const CollectionMember& member) { return has_kind(member, StreamKind::entry); };
  return static_cast<std::size_t>(std::ranges::count_if(members, is_entry));
}

std::size_t flat_size_of(const CollectionMember& member, Shape shape) noexcept {
  return size_with_length(member.name) + (has_values(shape) ? size_with_length(member.value) : member.value.size());
}

// Each write of a small paged hash sorts its names. The eight bytes after their common beginning, as a number, decide
// most comparisons without a call of memcmp. It copies the vector, so huge collections are better sorted in place.
void sort_by_name(Collection& members) {
  struct Keyed {
    std::uint64_t prefix;
    const CollectionMember* member;
  };
  std::string_view common = members.empty() ? "" : members.front().name;
  for (const CollectionMember& member : members) {
    if (common.empty()) break;
    common = {common.begin(), std::ranges::mismatch(common, member.name).in1};
  }
  std::vector<Keyed> order;
  order.reserve(members.size());
  for (const CollectionMember& member : members) {
    std::uint64_t prefix = 0;
    const std::string_view rest = member.name.substr(common.size());
    for (std::size_t i = 0; i < std::min(rest.size(), sizeof prefix); ++i) {
      prefix |= std::uint64_t{static_cast<unsigned char>(rest[i])} << (56 - 8 * i);
    }
    order.push_back({prefix, &member});
  }
  std::ranges::sort(order, [](const Keyed& a, const Keyed& b) {
    return a.prefix != b.prefix ? a.prefix < b.prefix : a.member->name < b.member->name;
  });
  Collection sorted;
  sorted.reserve(members.size());
  for (const Keyed& keyed : order) sorted.push_back(*keyed.member);
  members = std::move(sorted);
}

const CollectionMember* find_member(const Collection& members, std::string_view name) noexcept {
  const auto found = std::ranges::lower_bound(members, name, {}, &CollectionMember::name);
  return found != members.end() && found->name == name ? &*found : nullptr;
}

std::size_t merge_members(Collection& members, Collection more) {
  constexpr std::size_t inserted_singly_max = 8;
  if (more.size() <= inserted_singly_max) {
    const std::size_t before = members.size();
    members.reserve(before + more.size());
    for (const CollectionMember& member : more) {
      const auto at = std::ranges::lower_bound(members, member.name, {}, &CollectionMember::name);
      if (at != members.end() && at->name == member.name) {
        *at = member;
      } else {
        members.insert(at, member);
      }
    }
    return members.size() - before;
  }
  std::ranges::reverse(more);
  std::ranges::stable_sort(more, {}, &CollectionMember::name);
  more.erase(std::ranges::unique(more, {}, &CollectionMember::name).begin(), more.end());
  Collection merged;
  merged.reserve(members.size() + more.size());
  // Of equal names, it takes the one of its first range.
  std::ranges::set_union(more, members, std::back_inserter(merged), {}, &CollectionMember::name,
                         &CollectionMember::name);
  const std::size_t added = merged.size() - members.size();
  members = std::move(merged);
  return added;
}

std::size_t erase_members(Collection& members, std::span<const std::string_view> names) {
  std::vector<std::string_view> sorted(names.begin(), names.end());
  std::ranges::sort(sorted);
  return std::erase_if(members,
                       [&](const CollectionMember& member) { return std::ranges::binary_search(sorted, member.name); });
}

}  // namespace armazem
