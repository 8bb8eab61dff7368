// Numbers, times, tags, queries and text in other charsets: what is read can be written again and is the same.
//
// The first line of the input is a Content-Type, the rest is the text.
#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "core/assert.h"
#include "core/text.h"
#include "http/handlers/json_body.h"
#include "http/protocol/charsets.h"
#include "http/protocol/digests.h"
#include "http/protocol/field_values.h"
#include "http/protocol/spellings.h"
#include "support/run_task.h"

using namespace armazem;

namespace {

void check_spellings(std::string_view text) {
  if (const auto number = http::parse_whole_number(text)) {
    ARMAZEM_ASSERT(http::parse_whole_number(std::to_string(*number) + "0e-1") == number);
  }
  if (const auto ms = http::parse_time(text)) ARMAZEM_ASSERT(http::parse_time(http::rfc3339(*ms)) == ms);
  (void)http::parse_http_date(text);
  ARMAZEM_ASSERT(http::is_spelling_of(text, text));
  ARMAZEM_ASSERT(text.contains(http::version_in_tag(text)));
  ARMAZEM_ASSERT(http::decode_parameter(percent_encode_path(text)) == text);
}

void check_pieces(http::EncodedText text) {
  std::string buffer;
  while (!text.bytes.empty()) {
    const std::size_t before = text.bytes.size();
    const auto piece = http::take_as_utf8(text, 7, buffer);
    if (!piece) return;
    ARMAZEM_ASSERT(is_utf8(*piece) && text.bytes.size() < before);
  }
}

// The first line serves as the header, too.
void check_digest(std::string_view body, std::string_view header) {
  http::RequestHead head;
  head.headers[static_cast<std::size_t>(http::Header::content_digest)] = header;
  ARMAZEM_ASSERT(test::run_task(http::check_digests(head, body, nullptr)) || header.contains('='));
}

// Whatever is stored, the answer is JSON.
void check_shown(std::string_view bytes, std::string_view type) {
  std::string answer = "{";
  http::append_value_members(answer, {std::string(bytes), std::string(type), http::form_of(bytes, type)});
  ARMAZEM_ASSERT(http::is_json(answer + "}", limits::json_depth_max + 1));
}

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer's name
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const std::string_view type = input.substr(0, input.find('\n'));
  const std::string_view text = input.substr(std::min(type.size() + 1, size));
  check_spellings(text);
  check_pieces(http::json_text(text, type));
  check_shown(text, type);
  check_digest(text, type);
  return 0;
}
