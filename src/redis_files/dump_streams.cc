// The part of DumpReader that reads streams: nodes of entries, the counters, and then the groups.
//
// A node is an id and a listpack. The listpack begins with the numbers of live and of deleted entries, the names of the
// usual fields, and a 0. An entry has flags, its distance from the node's id, its fields or only their values, and the
// number of its items.
#include <algorithm>
#include <vector>

#include "core/limits.h"
#include "redis_files/dump_input.h"
#include "redis_files/dump_reader.h"

namespace armazem::redis_files {
namespace {

// Each entry repeats the names that its node has once, so a small node could fill the memory.
constexpr std::size_t unpacked_node_bytes_max = 2 * limits::value_bytes_max;

struct Delivery {
  StreamId id;
  std::uint64_t time_ms = 0;
  std::uint64_t count = 0;
};

StreamId read_id_numbers(FileInput& in) { return {read_number(in), read_number(in)}; }

StreamId read_id_bytes(FileInput& in) { return StreamId::of_bytes(in.take(stream_id_bytes)).value_or(StreamId()); }

// Redis writes -1 for what it does not know.
std::optional<std::uint64_t> if_known(std::uint64_t number) noexcept {
  return number <= stream_number_max ? std::optional(number) : std::nullopt;
}

std::optional<std::uint64_t> read_known_time(FileInput& in) { return if_known(little_endian(in.take(8))); }

// They are in the order of their ids.
std::vector<Delivery> read_deliveries(FileInput& in) {
  std::vector<Delivery> all;
  for (std::uint64_t left = read_number(in); left > 0 && in.ok(); --left) {
    all.push_back({read_id_bytes(in), read_known_time(in).value_or(0), std::min(read_number(in), stream_number_max)});
  }
  std::ranges::sort(all, {}, &Delivery::id);
  return all;
}

std::vector<std::string> next_texts(PackedItems& items, std::uint64_t count) {
  std::vector<std::string> texts;
  while (texts.size() < count && items.ok()) texts.emplace_back(items.next());
  return texts;
}

// `names` is null if the entry has its own.
std::string next_fields(PackedItems& items, const std::vector<std::string>* names) {
  const std::vector<std::string> texts = next_texts(items, names != nullptr ? names->size() : 2 * items.next_number());
  std::vector<std::string_view> fields;
  for (std::size_t i = 0; i < texts.size(); ++i) {
    if (names != nullptr) fields.emplace_back((*names)[i]);
    fields.emplace_back(texts[i]);
  }
  return encode_fields(fields);
}

}  // namespace

void DumpReader::read_stream_node() {
  const auto node_id = read_string(in_, name_, stream_id_bytes) ? StreamId::of_bytes(name_) : std::nullopt;
  if (!node_id) return in_.refuse("the id of a stream's node is malformed");
  if (!read_packed()) return;
  PackedItems items(packed_, Packing::listpack);
  std::uint64_t live_left = items.next_number();
  items.next();
  const std::vector<std::string> names = next_texts(items, items.next_number());
  items.next();
  for (std::size_t bytes = 0; items.has_more() && bytes < unpacked_node_bytes_max;) {
    const std::uint64_t flags = items.next_number();
    const StreamId id{node_id->ms + items.next_number(), node_id->sequence + items.next_number()};
    const std::string fields = next_fields(items, (flags & entry_has_node_fields) != 0 ? &names : nullptr);
    items.next();
    bytes += fields.size();
    if ((flags & entry_is_deleted) != 0) continue;
    if (id <= std::exchange(last_entry_, id)) in_.refuse("the entries of a stream are out of order");
    --live_left;
    add_to_stream(StreamEntry{id, fields});
  }
  if (!items.has_ended_well() || live_left != 0) in_.refuse("the entries of a stream are malformed");
}

void DumpReader::read_stream_end() {
  StreamState state;
  state.entries_added = read_number(in_);  // This is the length, which has to do in the oldest form.
  state.last_id = std::max(read_id_numbers(in_), last_entry_);
  if (layout_.type >= DumpType::stream_with_counters) {
    skip_numbers(in_, 2);  // They are the first id.
    state.max_deleted_id = read_id_numbers(in_);
    state.entries_added = read_number(in_);
  }
  add_to_stream(state);
  for (std::uint64_t left = read_number(in_); left > 0 && in_.ok(); --left) read_stream_group();
  if (layout_.type >= DumpType::stream_with_producers) read_stream_producers();
}

void DumpReader::read_stream_group() {
  const auto read_name = [this](std::string& name) {
    const bool fits = read_string(in_, name, limits::stream_name_bytes_max);
    if (!fits) lose("a group or a consumer whose name is too long");
    return fits;
  };
  StreamGroup group;
  const bool has_group = read_name(group.name);
  group.last_id = read_id_numbers(in_);
  if (layout_.type >= DumpType::stream_with_counters) group.entries_read = if_known(read_number(in_));
  if (has_group) add_to_stream(group);

  const std::vector<Delivery> deliveries = read_deliveries(in_);
  std::size_t owned = 0;
  for (std::uint64_t consumers = read_number(in_); consumers > 0 && in_.ok(); --consumers) {
    const bool is_kept = read_name(name_) && has_group;
    const std::uint64_t seen_ms = read_known_time(in_).value_or(0);
    const auto active_ms = layout_.type >= DumpType::stream_with_activity ? read_known_time(in_) : seen_ms;
    if (is_kept) add_to_stream(StreamConsumer{group.name, name_, seen_ms, active_ms});
    for (std::uint64_t left = read_number(in_); left > 0 && in_.ok(); --left, ++owned) {
      const StreamId id = read_id_bytes(in_);
      const auto found = std::ranges::lower_bound(deliveries, id, {}, &Delivery::id);
      if (found == deliveries.end() || found->id != id) return in_.refuse("a group lacks an entry of its consumer");
      if (is_kept) add_to_stream(PendingEntry{group.name, id, name_, found->time_ms, found->count});
    }
  }
  if (owned < deliveries.size()) lose("pending entries without a consumer (XNACK)");
  if (layout_.type >= DumpType::stream_with_released) in_.skip(read_number(in_) * stream_id_bytes);
}

void DumpReader::read_stream_producers() {
  skip_numbers(in_, 2);
  for (std::uint64_t producers = read_number(in_); producers > 0 && in_.ok(); --producers) {
    skip_string(in_);
    for (std::uint64_t left = read_number(in_); left > 0 && in_.ok(); --left) {
      skip_string(in_);
      skip_numbers(in_, 2);
      lose(lost_producers);
    }
  }
  skip_numbers(in_, 2);
}

void DumpReader::add_to_stream(const StreamMember& member) {
  const EncodedMember encoded = encode_stream_member(member);
  if (!decode_stream_member({encoded.name, encoded.value})) return in_.refuse("a stream is malformed");
  if (std::holds_alternative<StreamEntry>(member)) return add_member(encoded.name, encoded.value);
  part_.add({encoded.name, encoded.value});
}

}  // namespace armazem::redis_files
