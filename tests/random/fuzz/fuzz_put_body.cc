// The JSON body of PUT /store: whatever comes in, what is stored can be read again and means the same.
#include <cstddef>
#include <cstdint>

#include "core/assert.h"
#include "core/limits.h"
#include "core/stream_members.h"
#include "core/text.h"
#include "http/handlers/collection_json.h"
#include "http/handlers/json_body.h"
#include "http/protocol/charsets.h"
#include "support/run_task.h"

using namespace armazem;

namespace {

void check_problem(const http::Problem& problem) {
  http::Response response;
  http::render(problem, "fuzz", response);
  ARMAZEM_ASSERT(http::is_json(response.body));
}

// The body that a client would send to store the same again.
std::string written_again(const StoreOperation& body) {
  std::string text = "{\"key\":";
  append_json_string(text, body.key->text());
  text.append(",\"value\":");
  if (body.value.form == ValueForm::json) {
    text.append(body.value.bytes);
  } else {
    append_json_string(text, body.value.bytes);
  }
  if (body.ttl_seconds != 0) text.append(",\"ttl\":").append(std::to_string(body.ttl_seconds));
  return text + "}";
}

// Only a sorted set that came as bytes can have a name twice, and so become smaller.
void check_collection(const Value& value, Shape shape) {
  const std::optional<std::string> json = http::json_of_collection(value.bytes, shape);
  ARMAZEM_ASSERT(json && http::is_json(*json));
  const Result<Value> again = http::collection_from_json(*json, shape);
  // A stream that came as bytes may lack a group, like a part of a large one.
  if (shape == Shape::stream && !is_whole_stream(decode_collection(value.bytes, shape).value())) return;
  ARMAZEM_ASSERT(again && (*again == value || (shape == Shape::sorted_set && again->bytes.size() < value.bytes.size())));
}

void check_body(const StoreOperation& body) {
  if (const Shape shape = shape_of(body.value.content_type); shape != Shape::string) {
    return check_collection(body.value, shape);
  }
  ARMAZEM_ASSERT(body.key && is_utf8(body.value.bytes));
  ARMAZEM_ASSERT(body.value.form == ValueForm::text || body.value.form == ValueForm::json);
  ARMAZEM_ASSERT(body.value.form == ValueForm::text || http::is_json(body.value.bytes));
  ARMAZEM_ASSERT(body.ttl_seconds >= 0 && body.ttl_seconds <= limits::ttl_seconds_max);
  const std::string text = written_again(body);
  StoreOperation again;
  ARMAZEM_ASSERT(!test::run_task(http::parse_put_body(text, text.size(), nullptr, again)));
  ARMAZEM_ASSERT(again.key == body.key && again.value == body.value && again.ttl_seconds == body.ttl_seconds);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  StoreOperation parsed;
  if (const auto problem = test::run_task(http::parse_put_body(text, size, nullptr, parsed))) {
    check_problem(*problem);
  } else {
    const http::EncodedText body = http::json_text(text, {});
    ARMAZEM_ASSERT(body.charset != http::utf8_charset || http::is_json(body.bytes));
    check_body(parsed);
  }
  return 0;
}
