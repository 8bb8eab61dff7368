#include "redis_files/dump_writer.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "redis_files/dump_format.h"

namespace armazem::redis_files {
namespace {

// These are the defaults of Redis for a node of a stream.
constexpr std::uint64_t node_entries_max = 100;
constexpr std::uint64_t node_bytes = 4096;

void write_number(std::string& out, std::uint64_t number) {
  if (number < number_of_14_bits) return out.push_back(static_cast<char>(number));
  if (number < 1U << 14U) return put_big_endian(out, static_cast<std::uint16_t>(number | number_of_14_bits << 8U));
  const bool is_short = std::in_range<std::uint32_t>(number);
  out.push_back(static_cast<char>(is_short ? number_of_32_bits : number_of_64_bits));
  is_short ? put_big_endian(out, static_cast<std::uint32_t>(number)) : put_u64(out, number);
}

void write_string(std::string& out, std::string_view text) {
  write_number(out, text.size());
  out.append(text);
}

void write_id(std::string& out, StreamId id) {
  write_number(out, id.ms);
  write_number(out, id.sequence);
}

DumpType plain_type_of(Shape shape) noexcept {
  switch (shape) {
    case Shape::hash: return DumpType::hash;
    case Shape::set: return DumpType::set;
    case Shape::list: return DumpType::list;
    case Shape::sorted_set: return DumpType::sorted_set;
    case Shape::stream: return DumpType::stream;
    default: return DumpType::string;
  }
}

}  // namespace

void DumpWriter::begin_key(const DumpedKey& key, Shape shape) {
  if (std::exchange(database_, key.database) != key.database) {
    out_.push_back(static_cast<char>(DumpRecord::database));
    write_number(out_, static_cast<std::uint64_t>(key.database));
  }
  if (key.expires_at_ms) {
    out_.push_back(static_cast<char>(DumpRecord::expiry_ms));
    put_little_endian(out_, *key.expires_at_ms, 8);
  }
  out_.push_back(static_cast<char>(plain_type_of(shape)));
  write_string(out_, key.name);
}

void DumpWriter::add_string(const DumpedKey& key, std::string_view value) {
  begin_key(key, Shape::string);
  write_string(out_, value);
}

void DumpWriter::begin_collection(const DumpedKey& key, Shape shape, std::uint64_t count, std::uint64_t bytes) {
  begin_key(key, shape);
  shape_ = shape;
  announced_ = count;
  added_ = 0;
  // The number of nodes comes first, so all have the same number of entries.
  node_entries_ = std::clamp<std::uint64_t>(node_bytes * count / (bytes + 1), 1, node_entries_max);
  write_number(out_, shape == Shape::stream ? (count + node_entries_ - 1) / node_entries_ : count);
}

void DumpWriter::add_members(const Collection& members) {
  for (const CollectionMember& member : members) {
    if (shape_ == Shape::stream) {
      const std::optional<StreamMember> decoded = decode_stream_member(member);
      if (decoded) add_to_stream(*decoded);
      is_damaged_ = is_damaged_ || !decoded;
      continue;
    }
    ++added_;
    write_string(out_, member.name);
    if (shape_ == Shape::hash) write_string(out_, member.value);
    if (shape_ == Shape::sorted_set) put_little_endian(out_, std::bit_cast<std::uint64_t>(score_in(member.value)), 8);
  }
}

bool DumpWriter::end_collection() {
  if (shape_ == Shape::stream) end_stream();
  return added_ == announced_ && !is_damaged_;
}

void DumpWriter::finish() {
  out_.push_back(static_cast<char>(DumpRecord::end));
  put_little_endian(out_, extend_checksum(checksum_, out_), 8);
}

std::string DumpWriter::take() {
  checksum_ = extend_checksum(checksum_, out_);
  return std::exchange(out_, {});
}

// ---- streams, whose form dump_streams.cc describes

void DumpWriter::add_to_stream(const StreamMember& member) {
  if (const auto* const entry = std::get_if<StreamEntry>(&member)) {
    add_entry(*entry);
    last_id_ = std::max(last_id_, entry->id);
  } else if (const auto* const state = std::get_if<StreamState>(&member)) {
    last_id_ = state->last_id;
  } else if (const auto* const group = std::get_if<StreamGroup>(&member)) {
    groups_[group->name].last_id = group->last_id;
  } else if (const auto* const consumer = std::get_if<StreamConsumer>(&member)) {
    groups_[consumer->group].consumers[consumer->name].seen_ms = consumer->seen_ms;
  } else {
    const auto& pending = std::get<PendingEntry>(member);
    Group& owner = groups_[pending.group];
    ++owner.pending_count;
    pending.id.append_to(owner.pending);
    put_little_endian(owner.pending, pending.delivered_ms, 8);
    write_number(owner.pending, pending.deliveries);
    pending.id.append_to(owner.consumers[pending.consumer].pending_ids);
  }
}

void DumpWriter::add_entry(const StreamEntry& entry) {
  const std::vector<std::string_view> fields = decode_fields(entry.fields);
  std::vector<std::string> names;
  for (std::size_t i = 0; i < fields.size(); i += 2) names.emplace_back(fields[i]);
  if (added_ % node_entries_ == 0) {
    node_id_ = entry.id;
    node_names_ = names;
    node_.add_number(std::min(node_entries_, announced_ - added_));
    node_.add_number(0);
    node_.add_number(names.size());
    for (const std::string& name : names) node_.add_text(name);
    node_.add_number(0);
  }
  const bool has_own_names = names != node_names_;
  node_.add_number(has_own_names ? 0 : entry_has_node_fields);
  node_.add_number(entry.id.ms - node_id_.ms);
  node_.add_number(entry.id.sequence - node_id_.sequence);
  if (has_own_names) node_.add_number(names.size());
  for (std::size_t i = 0; i < fields.size(); ++i) {
    if (has_own_names || i % 2 == 1) node_.add_text(fields[i]);
  }
  node_.add_number(3 + (has_own_names ? 1 + fields.size() : names.size()));
  ++added_;
  if (added_ % node_entries_ != 0 && added_ != announced_) return;
  write_number(out_, stream_id_bytes);
  node_id_.append_to(out_);
  write_string(out_, node_.finish());
}

void DumpWriter::end_stream() {
  write_number(out_, announced_);
  write_id(out_, std::exchange(last_id_, {}));
  write_number(out_, groups_.size());
  for (const auto& [name, group] : groups_) {
    write_string(out_, name);
    write_id(out_, group.last_id);
    write_number(out_, group.pending_count);
    out_.append(group.pending);
    write_number(out_, group.consumers.size());
    for (const auto& [consumer_name, consumer] : group.consumers) {
      write_string(out_, consumer_name);
      put_little_endian(out_, consumer.seen_ms, 8);
      write_number(out_, consumer.pending_ids.size() / stream_id_bytes);
      out_.append(consumer.pending_ids);
    }
  }
  groups_.clear();
}

}  // namespace armazem::redis_files
