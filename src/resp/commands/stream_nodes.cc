#include "resp/commands/stream_nodes.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string_view>
#include <vector>

#include "core/counter_text.h"

namespace armazem::resp {
namespace {

// A node is a listpack. These are its limit, and the sizes of what it has besides names and values.
constexpr std::size_t node_bytes_max = 4'096;
constexpr std::size_t node_header_bytes = 15;
constexpr std::size_t node_entry_bytes = 8;
constexpr std::size_t small_number_bytes = 2;

// Returns about the size of a text in a listpack, which stores integers as such.
std::size_t listpack_bytes(std::string_view text) noexcept {
  constexpr std::size_t short_text_max = 63;
  constexpr std::size_t number_bytes_max = 10;
  if (parse_counter(text)) return std::clamp(text.size(), small_number_bytes, number_bytes_max);
  return text.size() + (text.size() <= short_text_max ? 2 : 4);
}

class RedisNode {
 public:
  // Returns true if the entry begins a new node. Only names that differ from those of its first entry take space.
  bool add(const StreamEntry& entry) {
    const std::vector<std::string_view> texts = decode_fields(entry.fields);
    const bool is_first = entries_ == node_entries_max || bytes_ + entry.fields.size() - texts.size() >= node_bytes_max;
    if (is_first) {
      first_ = texts;
      entries_ = 0;
      bytes_ = node_header_bytes - small_number_bytes;
    }
    bool stores_names = is_first || texts.size() != first_.size();
    std::size_t name_bytes = small_number_bytes;
    for (std::size_t i = 0; i + 1 < texts.size(); i += 2) {
      stores_names = stores_names || texts[i] != first_[i];
      name_bytes += listpack_bytes(texts[i]);
      bytes_ += listpack_bytes(texts[i + 1]);
    }
    bytes_ += node_entry_bytes + (stores_names ? name_bytes : 0);
    ++entries_;
    return is_first;
  }

 private:
  std::vector<std::string_view> first_;
  std::uint64_t entries_ = node_entries_max;
  std::size_t bytes_ = 0;
};

}  // namespace

std::uint64_t entries_in_whole_nodes(Stream& stream, std::uint64_t count) {
  // Reading the oldest entries at each append would cost a job of BullMQ a tenth more.
  constexpr std::uint64_t percent = 100;
  if (count < node_entries_max && count < stream.length() / percent) return 0;
  // A long trim reads only its last entries.
  std::uint64_t whole = (std::max<std::uint64_t>(count / node_entries_max, 3) - 3) * node_entries_max;
  const RankRange ranks{whole, count - whole + 1};
  // Most calls come while the oldest node cannot be full, and need not decode its fields.
  std::size_t bytes_max = node_header_bytes;
  stream.walk_entries(ranks, Direction::forward, [&bytes_max](const StreamEntry& entry) {
    bytes_max += node_entry_bytes + small_number_bytes + entry.fields.size() + entry.fields.size() / 4;
    return bytes_max < node_bytes_max;
  });
  if (count < node_entries_max && bytes_max < node_bytes_max) return 0;
  RedisNode node;
  stream.walk_entries(ranks, Direction::forward, [&, rank = ranks.first](const StreamEntry& entry) mutable {
    if (node.add(entry)) whole = rank;
    ++rank;
    return true;
  });
  return whole;
}

}  // namespace armazem::resp
