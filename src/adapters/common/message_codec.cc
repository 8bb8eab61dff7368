#include "adapters/common/message_codec.h"

#include <algorithm>

#include "core/byte_codec.h"
#include "core/assert.h"

namespace armazem {
namespace {

constexpr char format = 1;
constexpr std::size_t checksum_at = 2;
constexpr std::size_t head_size = 6;
constexpr char mutations_kind = 'M';
constexpr char replies_kind = 'R';

constexpr unsigned mutation_flags_used = 0x0F;
constexpr std::uint8_t effect_mask = 3;
constexpr std::uint8_t replayed_flag = 4;
constexpr std::uint8_t version_flag = 8;
constexpr std::uint8_t current_flag = 16;
constexpr std::uint8_t reply_flags_used = 0x1F;

std::unexpected<Error> damaged(std::string_view what) {
  return fail(ErrorCode::data_damaged, "queued message: " + std::string(what));
}

std::uint32_t checksum_of(std::string_view body) noexcept {
  return crc32c({body.substr(0, checksum_at), body.substr(head_size)});
}

void put_mutation(std::string& out, const Mutation& mutation) {
  const bool remove = mutation.kind == Mutation::Kind::remove;
  ARMAZEM_ASSERT(mutation.condition.kind == Condition::Kind::none && !mutation.may_restamp);
  ARMAZEM_ASSERT(!mutation.version.is_nil());
  ARMAZEM_ASSERT(!remove || (mutation.value == Value{} && !mutation.expires_at_ms));
  const unsigned flags = flags_of(mutation.value.form, mutation.expires_at_ms.has_value());
  out.push_back(static_cast<char>(remove ? removed_flag : flags));
  out.append(bytes_of(mutation.version));
  put_text(out, mutation.key.text());
  if (remove) return;
  put_text(out, mutation.value.content_type);
  if (mutation.expires_at_ms) put_varint(out, *mutation.expires_at_ms);
  put_text(out, mutation.value.bytes);
}

Result<Mutation> read_mutation(ByteReader& in) {
  const std::uint8_t flags = in.byte();
  const bool remove = (flags & removed_flag) != 0;
  const std::optional<ValueForm> form = form_in(flags);
  if (!in.ok() || flags > mutation_flags_used || !form || (remove && flags != removed_flag)) {
    return damaged("wrong flags");
  }
  const auto version = Version::from_bytes(in.take(sizeof(Version)));
  if (!version) return damaged("wrong version");
  auto key = Key::parse(std::string(in.text(limits::key_bytes_max)));
  if (!key) return damaged("wrong key");
  Mutation mutation{remove ? Mutation::Kind::remove : Mutation::Kind::put, std::move(*key), {}, *version, {}, {}};
  if (remove) return mutation;
  mutation.value.form = *form;
  mutation.value.content_type = in.text(limits::content_type_bytes_max);
  if ((flags & expiry_flag) != 0) mutation.expires_at_ms = in.varint();
  mutation.value.bytes = in.text(limits::value_bytes_max);
  if (!in.ok()) return damaged("wrong value");
  return mutation;
}

void put_reply(std::string& out, const Reply& reply) {
  const Outcome& outcome = reply.outcome;
  ARMAZEM_ASSERT(!reply.sent.is_nil());
  unsigned flags = static_cast<unsigned>(outcome.effect);
  if (outcome.replayed) flags |= replayed_flag;
  if (!outcome.version.is_nil()) flags |= version_flag;
  if (!outcome.current.is_nil()) flags |= current_flag;
  out.push_back(static_cast<char>(outcome.verdict));
  out.push_back(static_cast<char>(flags));
  out.append(bytes_of(reply.sent));
  if (!outcome.version.is_nil()) out.append(bytes_of(outcome.version));
  if (!outcome.current.is_nil()) out.append(bytes_of(outcome.current));
}

Result<Reply> read_reply(ByteReader& in) {
  const std::uint8_t verdict = in.byte();
  const std::uint8_t flags = in.byte();
  const bool known = verdict < verdict_count && (flags & ~reply_flags_used) == 0;
  if (!in.ok() || !known) return damaged("wrong outcome");
  Reply reply;
  reply.outcome.verdict = Verdict{verdict};
  reply.outcome.effect = Effect{static_cast<std::uint8_t>(flags & effect_mask)};
  reply.outcome.replayed = (flags & replayed_flag) != 0;
  const std::pair<Version*, bool> versions[] = {{&reply.sent, true},
                                                {&reply.outcome.version, (flags & version_flag) != 0},
                                                {&reply.outcome.current, (flags & current_flag) != 0}};
  for (const auto& [into, is_there] : versions) {
    if (!is_there) continue;
    const auto version = Version::from_bytes(in.take(sizeof(Version)));
    if (!version) return damaged("wrong version");
    *into = *version;
  }
  return reply;
}

template <class Item, class PutItem>
std::string encode_items(std::span<const Item> items, char kind, std::size_t size_hint, PutItem put_item) {
  std::string body;
  body.reserve(head_size + 2 + size_hint);
  body.append({kind, format, 0, 0, 0, 0});
  put_varint(body, items.size());
  for (const Item& item : items) put_item(body, item);
  std::string checksum;
  put_big_endian(checksum, checksum_of(body));
  body.replace(checksum_at, checksum.size(), checksum);
  return body;
}

template <class Item, class ReadItem>
Result<std::vector<Item>> decode_items(std::string_view body, char kind, std::size_t count_max, ReadItem read_item) {
  if (body.size() <= head_size) return damaged("too short");
  if (body[0] != kind) return damaged("wrong kind");
  if (body[1] != format) return damaged("unknown format");
  if (get_u64(body.substr(checksum_at, 4)) != checksum_of(body)) return damaged("wrong checksum");
  ByteReader in(body.substr(head_size));
  const std::uint64_t count = in.varint();
  if (!in.ok() || count == 0 || count > count_max) return damaged("wrong count");
  std::vector<Item> items;
  // What is not there needs no room: every item has more than 16 bytes.
  items.reserve(std::min<std::size_t>(count, in.rest().size() / sizeof(Version)));
  for (std::uint64_t i = 0; i < count; ++i) {
    Result<Item> item = read_item(in);
    if (!item) return fail(std::move(item.error()));
    items.push_back(std::move(*item));
  }
  if (!in.rest().empty()) return damaged("more bytes than it has content");
  return items;
}

}  // namespace

std::string encode_message(std::span<const Mutation> mutations) {
  ARMAZEM_ASSERT(!mutations.empty() && mutations.size() <= limits::message_mutations_max);
  std::size_t size = 0;
  for (const Mutation& mutation : mutations) size += mutation.size_bytes() + 20;
  return encode_items(mutations, mutations_kind, size, put_mutation);
}

Result<std::vector<Mutation>> decode_message(std::string_view body) {
  return decode_items<Mutation>(body, mutations_kind, limits::message_mutations_max, read_mutation);
}

std::string encode_replies(std::span<const Reply> replies) {
  ARMAZEM_ASSERT(!replies.empty() && replies.size() <= replies_max);
  return encode_items(replies, replies_kind, replies.size() * sizeof(Version) * 4, put_reply);
}

Result<std::vector<Reply>> decode_replies(std::string_view body) {
  return decode_items<Reply>(body, replies_kind, replies_max, read_reply);
}

}  // namespace armazem
