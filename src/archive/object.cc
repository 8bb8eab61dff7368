#include "archive/object.h"

#include <openssl/sha.h>
#include <zstd.h>

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "core/assert.h"
#include "core/byte_codec.h"
#include "ports/archive_source.h"
#include "ports/bucket.h"

namespace armazem::archive {
namespace {

constexpr std::string_view object_magic = "ARMAZEM\x1A";
constexpr std::uint64_t archive_format = 2;
constexpr std::size_t hash_bytes = SHA256_DIGEST_LENGTH;
constexpr int compression_level = 1;
constexpr std::uint64_t compression_ratio_max = 32'768;  // A block of 128 KiB takes at least 4 bytes.
constexpr std::uint64_t file_bytes_min = 4096;
constexpr std::uint64_t clock_step_ms_max = 2 * silence_ms_max;

// The order is part of the format.
constexpr std::array head_numbers{&ObjectHead::record_format, &ObjectHead::chain,           &ObjectHead::writer,
                                  &ObjectHead::number,        &ObjectHead::position,        &ObjectHead::time_ms,
                                  &ObjectHead::clock_from,    &ObjectHead::age_ms,          &ObjectHead::covered_age_ms,
                                  &ObjectHead::restore_from,  &ObjectHead::last_restorable, &ObjectHead::pass_from,
                                  &ObjectHead::pass_age_ms,   &ObjectHead::pass_bytes,      &ObjectHead::change_bytes,
                                  &ObjectHead::queued_bytes,  &ObjectHead::entry_bytes};
constexpr std::array head_texts{&ObjectHead::next_slice, &ObjectHead::previous_hash, &ObjectHead::body_hash};
constexpr std::array numbers_of_format_2{&ObjectHead::site, &ObjectHead::address, &ObjectHead::keep_ms,
                                         &ObjectHead::inherited_ms};

std::string hash_of(std::string_view bytes) {
  std::string hash(hash_bytes, '\0');
  SHA256(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(),
         reinterpret_cast<unsigned char*>(hash.data()));
  return hash;
}

// Leaves `in` at the body.
Result<ObjectHead> take_head(std::uint64_t number, ByteReader& in) {
  ObjectHead head;
  const bool has_magic = in.take(object_magic.size()) == object_magic;
  ByteReader fields(in.text(head_bytes_max));
  head.hash = in.take(hash_bytes);
  if (!has_magic || head.hash != hash_of(fields.rest())) return bad_object(number, "is damaged");
  const std::uint64_t format = fields.varint();
  if (format == 0 || format > archive_format) {
    return fail(ErrorCode::precondition, "object " + object_name(number) + " has format " + std::to_string(format) +
                                             ". Use the newer program that wrote it");
  }
  for (const auto field : head_numbers) head.*field = fields.varint();
  if (format >= 2) {
    for (const auto field : numbers_of_format_2) head.*field = fields.varint();
    head.occasion = static_cast<Occasion>(fields.byte());
  } else {
    head.inherited_ms = head.time_ms;
  }
  for (const auto field : head_texts) head.*field = fields.text(head_bytes_max);
  const std::uint64_t latest = std::max({head.clock_from, head.restore_from, head.last_restorable, head.pass_from});
  if (!fields.ok() || !fields.rest().empty() || latest > head.number || head.clock_from == 0) {
    return bad_object(number, "is damaged");
  }
  if (head.number != number) return bad_object(number, "is a copy of object " + object_name(head.number));
  return head;
}

Result<ObjectHead> take_verified_head(std::uint64_t number, ByteReader& in) {
  Result<ObjectHead> head = take_head(number, in);
  if (head && head->body_hash != hash_of(in.rest())) return bad_object(number, "is damaged");
  return head;
}

bool are_entries(std::string_view bytes) noexcept {
  ByteReader in(bytes);
  while (in.ok() && !in.rest().empty()) ArchiveEntry::read_from(in);
  return in.ok();
}

// Appends piece by piece, so that only the memory of the result is touched.
void compress_into(std::string& out, std::string_view bytes) {
  const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context(ZSTD_createCCtx(), ZSTD_freeCCtx);
  ARMAZEM_ASSERT(context != nullptr);
  ZSTD_CCtx_setParameter(context.get(), ZSTD_c_compressionLevel, compression_level);
  std::string piece(std::min(ZSTD_CStreamOutSize(), ZSTD_compressBound(bytes.size())), '\0');
  ZSTD_inBuffer input{bytes.data(), bytes.size(), 0};
  for (std::size_t left = 1; left > 0;) {
    ZSTD_outBuffer output{piece.data(), piece.size(), 0};
    left = ZSTD_compressStream2(context.get(), &output, &input, ZSTD_e_end);
    ARMAZEM_ASSERT(ZSTD_isError(left) == 0);  // It can only lack memory.
    out.append(piece, 0, output.pos);
  }
}

}  // namespace

ObjectHead successor_of(const ObjectHead& previous, std::uint64_t time_ms, std::uint64_t age_ms) {
  ObjectHead head = previous;
  ++head.number;
  head.previous_hash = previous.hash;
  head.time_ms = time_ms;
  head.age_ms = age_ms;
  head.occasion = Occasion::routine;
  const bool has_jumped = time_ms < previous.time_ms || time_ms - previous.time_ms > clock_step_ms_max;
  // A search by time finds the last of equal times, so it would overlook the mark.
  const bool hides_mark = previous.occasion == Occasion::mark && time_ms == previous.time_ms;
  if (has_jumped || hides_mark || previous.number == 0) head.clock_from = head.number;
  return head;
}

SealedObject seal(ObjectHead head, std::string_view entries, bool is_counted) {
  std::string bytes;
  bytes.reserve(head_bytes_max + ZSTD_compressBound(entries.size()));
  compress_into(bytes, entries);
  head.entry_bytes = entries.size();
  head.body_hash = hash_of(bytes);
  if (is_counted) head.queued_bytes += bytes.size() + file_bytes_min;
  if (head.restore_from != 0) head.last_restorable = head.number;

  std::string fields;
  put_varint(fields, archive_format);
  for (const auto field : head_numbers) put_varint(fields, head.*field);
  for (const auto field : numbers_of_format_2) put_varint(fields, head.*field);
  fields.push_back(static_cast<char>(head.occasion));
  for (const auto field : head_texts) put_text(fields, head.*field);
  head.hash = hash_of(fields);
  std::string front(object_magic);
  put_text(front, fields);
  front += head.hash;
  ARMAZEM_ASSERT(front.size() <= head_bytes_max);
  bytes.insert(0, front);
  return {std::move(head), std::move(bytes)};
}

Result<ObjectHead> parse_head(std::uint64_t number, std::string_view bytes) {
  ByteReader in(bytes);
  return take_head(number, in);
}

Result<ObjectHead> verify_object(std::uint64_t number, std::string_view bytes) {
  ByteReader in(bytes);
  return take_verified_head(number, in);
}

Result<OpenedObject> open_object(std::uint64_t number, std::string_view bytes) {
  ByteReader in(bytes);
  Result<ObjectHead> head = take_verified_head(number, in);
  if (!head) return fail(std::move(head.error()));
  const std::string_view body = in.rest();
  if (head->entry_bytes > std::min(entry_bytes_max, compression_ratio_max * body.size())) {
    return bad_object(number, "is damaged");
  }
  std::string entries(head->entry_bytes, '\0');
  const std::size_t size = ZSTD_decompress(entries.data(), entries.size(), body.data(), body.size());
  if (size != entries.size() || !are_entries(entries)) return bad_object(number, "is damaged");
  return OpenedObject{std::move(*head), std::move(entries)};
}

std::uint64_t fingerprint_of(std::string_view text) { return get_u64(hash_of(text)); }

std::unexpected<Error> bad_object(std::uint64_t number, std::string_view what) {
  return fail(ErrorCode::data_damaged, "object " + object_name(number) + " " + std::string(what));
}

}  // namespace armazem::archive
