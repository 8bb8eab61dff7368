// From bytes to a request.
//
// Two parsers in a chain must not read the same bytes differently, or requests can be smuggled (docs/adr/0006). So
// everything is refused that RFC 9112 allows to be read in two ways and that honest clients do not send. After any
// error the connection must be closed: where the next request begins is unknown.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "core/assert.h"
#include "core/text.h"
#include "http/protocol/message.h"
#include "http/protocol/problem.h"

namespace armazem::http {

inline constexpr std::size_t header_bytes_max = 32 * 1024;
inline constexpr std::size_t header_fields_max = 100;
inline constexpr std::size_t target_bytes_max = 8192;
inline constexpr std::size_t chunk_extension_bytes_max = 256;  // over one whole body
inline constexpr std::size_t trailer_bytes_max = 8 * 1024;

// How far the scan of one header block has come, so that bytes that trickle in are looked at once.
struct HeadScan {
  std::size_t skip = 0;  // an empty line before the request, which RFC 9112 section 2.2 asks to ignore
  std::optional<std::size_t> size;  // of the block after it, with its final CRLFCRLF; nullopt: more bytes are needed
  std::size_t line = 0;  // where the first unfinished line begins
  std::size_t seen = 0;  // bytes looked at
  std::size_t fields = 0;
};
// Looks for the end of the header block at the start of `bytes`, which may only grow between calls. Control bytes and
// the form of the request line are checked as they come, so that other protocols get their answer at once.
[[nodiscard]] std::optional<Problem> scan_head(std::string_view bytes, HeadScan& scan);

// Content-Length, Transfer-Encoding and Connection, of a request or an answer. Ignores other fields.
[[nodiscard]] std::optional<Problem> parse_framing(std::string_view name, std::string_view value, RequestHead& head);

// `block` is a complete header block as found by scan_head. `head` gets views into it.
[[nodiscard]] std::optional<Problem> parse_head(std::string_view block, RequestHead& head);

// Decodes a chunked body (RFC 9112, section 7.1).
class ChunkedBody {
 public:
  // A body with more than `keep_bytes_max` decoded bytes is too large. It is still read, up to `read_bytes_max`, and
  // dropped, so that the connection can be used again. 0 keeps nothing from the start.
  ChunkedBody(std::size_t keep_bytes_max, std::size_t read_bytes_max) noexcept
      : keep_bytes_max_(keep_bytes_max), read_bytes_max_(read_bytes_max) {}

  struct Progress {
    std::size_t used = 0;  // call again with the rest, and more after it
    bool done = false;  // the body and its trailers, which are dropped, are complete
    bool over_read_limit = false;  // the connection must be closed
    std::optional<Problem> problem;  // the connection must be closed
  };
  // Takes bytes that follow the header block and appends the decoded ones to `body`.
  [[nodiscard]] Progress feed(std::string_view bytes, std::string& body);
  [[nodiscard]] bool too_large() const noexcept { return decoded_ > keep_bytes_max_; }

 private:
  enum class Next : std::uint8_t { size, data, end_of_data, trailer };
  void take_data(std::string_view data, std::string& body);
  void take_line(std::string_view line, Progress& progress);

  const std::size_t keep_bytes_max_;
  const std::size_t read_bytes_max_;
  Next next_ = Next::size;
  std::size_t decoded_ = 0;
  std::size_t chunk_bytes_left_ = 0;
  std::size_t extension_bytes_ = 0;
  std::size_t trailer_bytes_ = 0;
};

}  // namespace armazem::http
