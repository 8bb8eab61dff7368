#include "core/stream_members.h"

#include <algorithm>
#include <charconv>

#include "core/byte_codec.h"
#include "core/limits.h"

namespace armazem {
namespace {

constexpr std::size_t id_part_bytes = sizeof(std::uint64_t);

std::optional<std::uint64_t> id_part_of(std::string_view digits) noexcept {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(digits.begin(), digits.end(), number);
  return error == std::errc() && end == digits.end() ? std::optional(number) : std::nullopt;
}

// ---- encoding

void put_stream_id(std::string& value, StreamId id) {
  put_varint(value, id.ms);
  put_varint(value, id.sequence);
}

void put_if_known(std::string& value, std::optional<std::uint64_t> number) {
  put_varint(value, number ? *number + 1 : 0);
}

EncodedMember encoded_member(const StreamState& state) {
  EncodedMember member{stream_prefix(StreamKind::state), {}};
  put_stream_id(member.value, state.last_id);
  put_stream_id(member.value, state.max_deleted_id);
  put_varint(member.value, state.entries_added);
  return member;
}

EncodedMember encoded_member(const StreamEntry& entry) {
  EncodedMember member{stream_prefix(StreamKind::entry), std::string(entry.fields)};
  entry.id.append_to(member.name);
  return member;
}

EncodedMember encoded_member(const StreamGroup& group) {
  EncodedMember member{stream_prefix(StreamKind::group) + group.name, {}};
  put_stream_id(member.value, group.last_id);
  put_if_known(member.value, group.entries_read);
  return member;
}

EncodedMember encoded_member(const StreamConsumer& consumer) {
  EncodedMember member{stream_prefix(StreamKind::consumer, consumer.group) + consumer.name, {}};
  put_varint(member.value, consumer.seen_ms);
  put_if_known(member.value, consumer.active_ms);
  return member;
}

EncodedMember encoded_member(const PendingEntry& pending) {
  EncodedMember member{stream_prefix(StreamKind::pending, pending.group), {}};
  pending.id.append_to(member.name);
  put_text(member.value, pending.consumer);
  put_varint(member.value, pending.delivered_ms);
  put_varint(member.value, pending.deliveries);
  return member;
}

// ---- decoding

// Braced lists are evaluated from left to right, so the parts are read in their stored order.
class StreamMemberDecoder {
 public:
  explicit StreamMemberDecoder(CollectionMember member) noexcept : name_(member.name), value_(member.value) {}

  std::optional<StreamMember> run() {
    std::optional<StreamMember> member = of_kind(static_cast<StreamKind>(name_.byte()));
    const bool has_read_all = name_.ok() && name_.rest().empty() && value_.ok() && value_.rest().empty();
    if (!has_read_all || !is_valid_) member.reset();
    return member;
  }

 private:
  std::optional<StreamMember> of_kind(StreamKind kind) {
    switch (kind) {
      case StreamKind::state: return StreamState{id_in_value(), id_in_value(), number()};
      case StreamKind::entry: return StreamEntry{id_in_name(), fields()};
      case StreamKind::group: return StreamGroup{end_of_name(), id_in_value(), number_if_known()};
      case StreamKind::consumer: return StreamConsumer{text(name_), end_of_name(), number(), number_if_known()};
      case StreamKind::pending: return PendingEntry{text(name_), id_in_name(), text(value_), number(), number()};
    }
    return std::nullopt;
  }

  void expect(bool rule) noexcept { is_valid_ = is_valid_ && rule; }

  static std::string text(ByteReader& in) { return std::string(in.text(limits::stream_name_bytes_max)); }

  std::string end_of_name() {
    return std::string(name_.take(std::min(name_.rest().size(), limits::stream_name_bytes_max)));
  }

  StreamId id_in_name() noexcept {
    const StreamId id = StreamId::of_bytes(name_.take(2 * id_part_bytes)).value_or(StreamId());
    expect(id != StreamId());
    return id;
  }

  StreamId id_in_value() noexcept { return {value_.varint(), value_.varint()}; }

  std::uint64_t number() noexcept {
    const std::uint64_t stored = value_.varint();
    expect(stored <= stream_number_max);
    return stored;
  }

  std::optional<std::uint64_t> number_if_known() noexcept {
    const std::uint64_t stored = value_.varint();
    expect(stored <= stream_number_max + 1);
    return stored != 0 ? std::optional(stored - 1) : std::nullopt;
  }

  std::string_view fields() noexcept {
    const std::string_view all = value_.rest();
    do {
      value_.text(all.size());
      value_.text(all.size());
    } while (value_.ok() && !value_.rest().empty());
    return all;
  }

  ByteReader name_;
  ByteReader value_;
  bool is_valid_ = true;
};

}  // namespace

// ---- ids

std::optional<StreamId> StreamId::next() const noexcept {
  if (sequence < part_max) return StreamId{ms, sequence + 1};
  return ms < part_max ? std::optional(StreamId{ms + 1, 0}) : std::nullopt;
}

std::optional<StreamId> StreamId::previous() const noexcept {
  if (sequence > 0) return StreamId{ms, sequence - 1};
  return ms > 0 ? std::optional(StreamId{ms - 1, part_max}) : std::nullopt;
}

std::string StreamId::text() const { return std::to_string(ms) + "-" + std::to_string(sequence); }

std::optional<StreamId> StreamId::of_text(std::string_view text) noexcept {
  const std::size_t dash = text.find('-');
  if (dash == std::string_view::npos) return std::nullopt;
  const std::optional<std::uint64_t> first = id_part_of(text.substr(0, dash));
  const std::optional<std::uint64_t> second = id_part_of(text.substr(dash + 1));
  return first && second ? std::optional(StreamId{*first, *second}) : std::nullopt;
}

void StreamId::append_to(std::string& name) const {
  put_u64(name, ms);
  put_u64(name, sequence);
}

std::optional<StreamId> StreamId::of_bytes(std::string_view bytes) noexcept {
  if (bytes.size() != 2 * id_part_bytes) return std::nullopt;
  return StreamId{get_u64(bytes), get_u64(bytes.substr(id_part_bytes))};
}

// ---- members

EncodedMember encode_stream_member(const StreamMember& member) {
  return std::visit([](const auto& one) { return encoded_member(one); }, member);
}

std::optional<StreamMember> decode_stream_member(CollectionMember member) { return StreamMemberDecoder(member).run(); }

std::string stream_prefix(StreamKind kind, std::string_view group) {
  std::string prefix(1, static_cast<char>(kind));
  if (kind == StreamKind::consumer || kind == StreamKind::pending) put_text(prefix, group);
  return prefix;
}

std::string encode_fields(std::span<const std::string_view> texts) {
  std::string fields;
  for (const std::string_view text : texts) put_text(fields, text);
  return fields;
}

std::vector<std::string_view> decode_fields(std::string_view fields) {
  std::vector<std::string_view> texts;
  for (ByteReader in(fields); in.ok() && !in.rest().empty();) texts.push_back(in.text(fields.size()));
  return texts;
}

bool is_whole_stream(const Collection& members) {
  return std::ranges::all_of(members, [&members](CollectionMember one) {
    if (!has_kind(one, StreamKind::consumer) && !has_kind(one, StreamKind::pending)) return true;
    const std::optional<StreamMember> member = decode_stream_member(one);
    if (!member) return false;
    const auto* const pending = std::get_if<PendingEntry>(&*member);
    const std::string needed = pending != nullptr
                                   ? stream_prefix(StreamKind::consumer, pending->group) + pending->consumer
                                   : stream_prefix(StreamKind::group) + std::get<StreamConsumer>(*member).group;
    return find_member(members, needed) != nullptr;
  });
}

}  // namespace armazem
