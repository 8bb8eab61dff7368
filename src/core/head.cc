#include "core/head.h"

#include <algorithm>
#include <utility>

#include "core/byte_codec.h"
#include "core/collection.h"

namespace armazem {
namespace {

constexpr unsigned first_head_format = 1;
// These bits are added to the format.
constexpr unsigned head_with_state = 1;
constexpr unsigned head_with_sizes = 2;
constexpr std::size_t usual_head_bytes = 40;
// Sums and differences of these numbers cannot overflow.
constexpr std::uint64_t head_number_max = std::uint64_t{1} << 60;

}  // namespace

std::string Head::encode() const {
  std::string bytes;
  bytes.reserve(usual_head_bytes);
  const unsigned parts = (state.empty() ? 0 : head_with_state) | (has_sizes ? head_with_sizes : 0);
  bytes.push_back(static_cast<char>(first_head_format + parts));
  bytes.append(id.data(), id.size());
  put_varint(bytes, next_page);
  if (!state.empty()) put_text(bytes, state);
  for (const TreeRoot& tree : trees) {
    put_varint(bytes, tree.page);
    put_varint(bytes, tree.count);
    if (has_sizes) put_varint(bytes, tree.flat_bytes);
  }
  return bytes;
}

std::optional<Head> Head::decode(std::string_view bytes) {
  ByteReader in(bytes);
  const unsigned parts = in.byte() - first_head_format;
  if (parts > (head_with_state | head_with_sizes)) return std::nullopt;
  Head head;
  head.has_sizes = (parts & head_with_sizes) != 0;
  in.take(head.id.size()).copy(head.id.data(), head.id.size());
  head.next_page = in.varint();
  if (head.next_page == 0 || head.next_page > head_number_max) return std::nullopt;
  if ((parts & head_with_state) != 0) {
    head.state = in.text(bytes.size());
    if (head.state.empty()) return std::nullopt;
  }
  do {
    const TreeRoot tree{in.varint(), in.varint(), head.has_sizes ? in.varint() : 0};
    const bool is_valid = tree.page < head.next_page && std::max(tree.count, tree.flat_bytes) <= head_number_max &&
                          (tree.page == 0) == (tree.count == 0);
    if (!in.ok() || !is_valid || head.trees.size() == trees_max) return std::nullopt;
    head.trees.push_back(tree);
  } while (!in.rest().empty());
  return head;
}

std::uint64_t Head::flat_size() const noexcept {
  if (!has_sizes) return 0;
  constexpr std::string_view name_of_state = "\1";
  std::uint64_t bytes = state.empty() ? 0 : flat_size_of({name_of_state, state}, Shape::stream);
  for (const TreeRoot& tree : trees) bytes += tree.flat_bytes;
  return bytes;
}

std::uint64_t flat_size_in_head(std::string_view bytes) {
  const std::optional<Head> head = Head::decode(bytes);
  return head ? head->flat_size() : 0;
}

bool Head::have_same_id(std::string_view bytes, std::string_view other_bytes) noexcept {
  constexpr std::size_t id_end = 1 + sizeof(CollectionId);
  return bytes.substr(0, id_end) == other_bytes.substr(0, id_end);
}

Key PageName::key() const {
  const KeyBytes bytes = key_bytes();
  return Key::internal({bytes.data() + 1, bytes.size() - 1});
}

PageName::KeyBytes PageName::key_bytes() const noexcept {
  KeyBytes bytes{};
  char* const id_at = std::ranges::copy(page_key_prefix, bytes.data()).out;
  char* const number_at = std::ranges::copy(collection, id_at).out;
  std::ranges::copy(std::bit_cast<std::array<char, sizeof number>>(__builtin_bswap64(number)), number_at);
  return bytes;
}

std::optional<PageName> PageName::of_key(std::string_view key) noexcept {
  PageName name;
  const std::size_t number_at = page_key_prefix.size() + name.collection.size();
  if (key.size() != number_at + sizeof name.number || !key.starts_with(page_key_prefix)) return std::nullopt;
  std::copy_n(key.begin() + page_key_prefix.size(), name.collection.size(), name.collection.begin());
  name.number = get_u64(key.substr(number_at));
  return name;
}

}  // namespace armazem
