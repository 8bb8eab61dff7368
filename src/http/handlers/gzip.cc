#include <endian.h>
#include <zlib.h>

#include <cstring>

#include "core/assert.h"
#include "http/handlers/handlers.h"
#include "http/protocol/field_values.h"

namespace armazem::http {
namespace {

// Neither so short that nothing is gained, nor so long that other connections of the loop would wait for it: about two
// and a half milliseconds at level 1 (zlib 1.2.13 on one core of a small virtual machine).
constexpr std::size_t bytes_min = 1024;
constexpr std::size_t bytes_max = 128 * 1024;
constexpr int level = 1;
constexpr int gzip_window = 15 + 16;  // the largest, with a gzip header

z_stream stream_between(std::string_view from, std::string& to) noexcept {
  z_stream stream{};
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(from.data()));
  stream.avail_in = static_cast<uInt>(from.size());
  stream.next_out = reinterpret_cast<Bytef*>(to.data());
  stream.avail_out = static_cast<uInt>(to.size());
  return stream;
}

}  // namespace

bool accepts_gzip(const RequestHead& head) {
  return accepts_coding(head.header(Header::accept_encoding).value_or(""), "gzip");
}

bool compress(const RequestHead& head, std::string_view content_type, Response& response) {
  const std::size_t size = response.body.size();
  if (size < bytes_min || size > bytes_max || !accepts_gzip(head)) return false;
  const auto media = parse_media_type(content_type);
  if (!media || !is_text_type(*media)) return false;
  constexpr int memory_level = 8;
  std::string packed(size - 1, '\0');
  z_stream stream = stream_between(response.body, packed);
  ARMAZEM_ASSERT(deflateInit2(&stream, level, Z_DEFLATED, gzip_window, memory_level, Z_DEFAULT_STRATEGY) == Z_OK);
  const bool smaller = deflate(&stream, Z_FINISH) == Z_STREAM_END;
  packed.resize(stream.total_out);
  deflateEnd(&stream);
  if (!smaller) return false;
  response.body = std::move(packed);
  response.headers.append("Content-Encoding: gzip\r\n");
  return true;
}

std::string gunzip(std::string_view packed) {
  std::uint32_t size = 0;  // the last four bytes (RFC 1952, section 2.3.1)
  ARMAZEM_ASSERT(packed.size() > sizeof size);
  std::memcpy(&size, packed.end() - sizeof size, sizeof size);
  std::string plain(le32toh(size), '\0');
  z_stream stream = stream_between(packed, plain);
  ARMAZEM_ASSERT(inflateInit2(&stream, gzip_window) == Z_OK);
  ARMAZEM_ASSERT(inflate(&stream, Z_FINISH) == Z_STREAM_END);
  inflateEnd(&stream);
  return plain;
}

}  // namespace armazem::http
