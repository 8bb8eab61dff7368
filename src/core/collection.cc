#include "core/collection.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "core/byte_codec.h"
#include "core/text.h"

namespace armazem {
namespace {

void append_text_or_base64(std::string& out, std::string_view bytes) {
  if (is_utf8(bytes)) return append_json_string(out, bytes);
  out.append(R"({"base64":")");
  append_base64(out, bytes);
  out.append("\"}");
}

}  // namespace

std::optional<Collection> decode_collection(std::string_view bytes, Shape shape) {
  constexpr std::size_t usual_members = 16;
  Collection members;
  members.reserve(usual_members);
  ByteReader in(bytes);
  do {
    CollectionMember member{in.text(bytes.size())};
    if (shape == Shape::hash) member.value = in.text(bytes.size());
    if (!in.ok() || (!members.empty() && members.back().name >= member.name)) return std::nullopt;
    members.push_back(member);
  } while (!in.rest().empty());
  return members;
}

Value encode_collection(std::span<const CollectionMember> members, Shape shape) {
  Value value{{}, std::string(shape == Shape::hash ? hash_content_type : set_content_type), ValueForm::bytes};
  std::size_t bytes = 0;
  for (const CollectionMember& member : members) bytes += member.name.size() + member.value.size() + 4;
  value.bytes.reserve(bytes);
  for (const CollectionMember& member : members) {
    put_text(value.bytes, member.name);
    if (shape == Shape::hash) put_text(value.bytes, member.value);
  }
  return value;
}

const CollectionMember* find_member(const Collection& members, std::string_view name) noexcept {
  const auto found = std::ranges::lower_bound(members, name, {}, &CollectionMember::name);
  return found != members.end() && found->name == name ? &*found : nullptr;
}

std::size_t merge_members(Collection& members, Collection more) {
  if (more.size() > 1) {
    std::ranges::reverse(more);
    std::ranges::stable_sort(more, {}, &CollectionMember::name);
    more.erase(std::ranges::unique(more, {}, &CollectionMember::name).begin(), more.end());
  }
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

std::optional<std::string> collection_as_json(std::string_view bytes, Shape shape) {
  const std::optional<Collection> members = decode_collection(bytes, shape);
  if (!members) return std::nullopt;
  const bool is_hash = shape == Shape::hash;
  std::string out(1, is_hash ? '{' : '[');
  for (const CollectionMember& member : *members) {
    if (is_hash && !is_utf8(member.name)) return std::nullopt;
    append_text_or_base64(out, member.name);
    if (is_hash) append_text_or_base64(out.append(":"), member.value);
    out.push_back(',');
  }
  out.back() = is_hash ? '}' : ']';
  return out;
}

}  // namespace armazem
