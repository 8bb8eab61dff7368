#include "adapters/redis/entry.h"

#include <openssl/evp.h>

#include <array>

#include "core/byte_codec.h"
#include "core/assert.h"
#include "core/text.h"

namespace armazem::redis {
namespace {

constexpr char token_tag = 'L';
constexpr char entry_tag = 'E';
constexpr std::size_t token_generation_at = 1;
constexpr std::size_t version_at = 1;
constexpr std::size_t entry_generation_at = 17;
constexpr unsigned known_flags = 0b1111;  // the common ones, no others

static_assert(limits::content_type_bytes_max <= 255, "its length is one byte");

std::unexpected<Error> damaged_entry(std::string_view what) {
  return fail(ErrorCode::data_damaged, "cached entry: " + std::string(what));
}

}  // namespace

std::string encode_entry(const Record& record, std::uint64_t generation, std::uint64_t stored_ms) {
  const unsigned flags =
      record.tombstone ? removed_flag : flags_of(record.value.form, record.expires_at_ms.has_value());
  const std::string& type = record.value.content_type;
  std::string out;
  out.reserve(entry_header_bytes + 9 + type.size() + record.value.bytes.size());
  out.push_back(entry_tag);
  out.append(bytes_of(record.version));
  put_u64(out, generation);
  put_u64(out, stored_ms);
  out.push_back(static_cast<char>(flags));
  if (record.tombstone) return out;
  if (record.expires_at_ms) put_u64(out, *record.expires_at_ms);
  out.push_back(static_cast<char>(type.size()));
  out.append(type).append(record.value.bytes);
  return out;
}

std::string encode_token(std::uint64_t token, std::uint64_t generation) {
  std::string out(1, token_tag);
  put_u64(out, generation);
  put_u64(out, token);
  return out;
}

EntryHead read_head(std::string_view encoded) noexcept {
  if (encoded.empty()) return {};
  if (encoded.front() == token_tag && encoded.size() == token_bytes) {
    return {EntryFormat::token, get_u64(encoded.substr(token_generation_at))};
  }
  if (encoded.front() == entry_tag && encoded.size() >= entry_header_bytes) {
    return {EntryFormat::entry, get_u64(encoded.substr(entry_generation_at))};
  }
  return {};
}

Result<CachedEntry> decode_entry(std::string_view encoded) {
  if (read_head(encoded).format != EntryFormat::entry) return damaged_entry("no header");
  ByteReader in(encoded.substr(version_at));
  CachedEntry entry;
  Record& record = entry.record;
  const std::string_view version_bytes = in.take(sizeof(Version));
  if (version_bytes.find_first_not_of('\0') != version_bytes.npos) {  // from_bytes refuses the nil version
    const auto version = Version::from_bytes(version_bytes);
    if (!version) return damaged_entry("wrong version");
    record.version = *version;
  }
  in.take(8);  // generation
  entry.stored_ms = get_u64(in.take(8));
  const unsigned flags = in.byte();
  const std::optional<ValueForm> form = stored_form_in(flags);
  if ((flags & ~known_flags) != 0 || !form) return damaged_entry("wrong flags");

  record.tombstone = (flags & removed_flag) != 0;
  if (record.tombstone) {
    if (flags != removed_flag || !in.rest().empty()) return damaged_entry("a tombstone with more");
    return entry;
  }
  if (record.version.is_nil()) return damaged_entry("a value without a version");
  record.value.form = *form;
  if ((flags & expiry_flag) != 0) record.expires_at_ms = get_u64(in.take(8));
  record.value.content_type = in.take(in.byte());
  if (!in.ok()) return damaged_entry("cut off");
  record.value.bytes = in.rest();
  return entry;
}

// ---- scripts

namespace {

// after(a, b, i, n): are the n bytes of `a` from i on greater than those of `b`? Four bytes at a time, because Lua's
// `<` on strings follows the locale, and its numbers are doubles. same(…): are they equal? Positions in Lua begin with
// 1: in an entry the version is 2..17 and the generation 18..25, in a token the generation is 2..9. The range is given
// as text, because Redis formats numbers slowly.
//
// Replicas get none of these writes. One that takes over belongs to a new generation, which could not serve them.
constexpr std::string_view prelude = R"lua(
redis.set_repl(redis.REPL_NONE)
local function after(a, b, i, n)
  for at = i, i + n - 1, 4 do
    local x, y = struct.unpack('>I4', a, at), struct.unpack('>I4', b, at)
    if x ~= y then return x > y end
  end
  return false
end
local function same(a, i, b, j, n)
  return string.sub(a, i, i + n - 1) == string.sub(b, j, j + n - 1)
end
local key = KEYS[1]
local now = redis.call('GETRANGE', key, '0', '24')
local is_entry = #now == 25 and string.byte(now, 1) == 69
local is_token = #now == 17 and string.byte(now, 1) == 76
)lua";

constexpr std::string_view token_body = R"lua(
local token, ttl = ARGV[1], ARGV[2]
if is_entry and same(now, 18, token, 2, 8) then return redis.call('GET', key) end
if is_token and same(now, 2, token, 2, 8) then return 0 end
redis.call('SET', key, token, 'PX', ttl)
return 1
)lua";

constexpr std::string_view fill_body = R"lua(
local token, entry, ttl = ARGV[1], ARGV[2], ARGV[3]
if now ~= token then return 0 end
redis.call('SET', key, entry, 'PX', ttl)
return 1
)lua";

constexpr std::string_view replace_body = R"lua(
local entry, ttl = ARGV[1], ARGV[2]
if #now == 0 then return 0 end
if is_entry and same(now, 18, entry, 18, 8) then
  if not after(entry, now, 2, 16) then return 0 end
  redis.call('SET', key, entry, 'PX', ttl)
  return 1
end
redis.call('DEL', key)
return 2
)lua";

std::string sha1_hex(std::string_view text) {
  std::array<char, EVP_MAX_MD_SIZE> digest{};
  unsigned size = 0;
  auto* const bytes = reinterpret_cast<unsigned char*>(digest.data());
  ARMAZEM_ASSERT(::EVP_Digest(text.data(), text.size(), bytes, &size, ::EVP_sha1(), nullptr) == 1);
  std::string hex;
  append_hex(hex, {digest.data(), size});
  return hex;
}

RedisScript make_script(std::string_view body) {
  const std::string text = std::string(prelude) + std::string(body);
  return {text, sha1_hex(text)};
}

}  // namespace

const RedisScripts& scripts() {
  static const RedisScripts all{make_script(token_body), make_script(fill_body), make_script(replace_body)};
  return all;
}

}  // namespace armazem::redis
