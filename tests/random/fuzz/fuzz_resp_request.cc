// Requests of the Redis protocol: however the bytes are split, the result is the same, and little waits for more.
//
// The first byte of the input chooses the limits and the sizes of the pieces.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "core/assert.h"
#include "resp/protocol/request_parser.h"

using namespace armazem::resp;

namespace {

using Kind = RequestParser::Step::Kind;

struct Parsed {
  Kind kind;
  std::size_t used;
  std::vector<std::string> words;  // or the error

  friend bool operator==(const Parsed&, const Parsed&) = default;
};

std::vector<Parsed> parse(std::string_view input, RequestLimits limits, std::size_t piece_bytes) {
  constexpr std::size_t length_line_max = 34;  // with the end of the string before it
  std::vector<Parsed> all;
  RequestParser parser;
  std::vector<char> unread;
  std::size_t used = 0;  // A request that is dropped uses its bytes in several steps.
  while (!input.empty()) {
    const std::string_view piece = input.substr(0, piece_bytes);
    input.remove_prefix(piece.size());
    unread.insert(unread.end(), piece.begin(), piece.end());
    while (!unread.empty()) {
      Request request;
      const RequestParser::Step step = parser.next({unread.data(), unread.size()}, limits, request);
      if (step.kind == Kind::malformed || step.kind == Kind::http) {
        all.push_back({step.kind, 0, {std::string(step.error)}});
        return all;
      }
      ARMAZEM_ASSERT(step.used <= unread.size());
      unread.erase(unread.begin(), unread.begin() + static_cast<std::ptrdiff_t>(step.used));
      used += step.used;
      if (step.kind == Kind::incomplete) break;
      ARMAZEM_ASSERT(step.used > 0 && request.arguments().empty() == (step.kind == Kind::nothing));
      all.push_back({step.kind, std::exchange(used, 0), {request.arguments().begin(), request.arguments().end()}});
    }
    ARMAZEM_ASSERT(unread.size() <= limits.bytes_max + length_line_max);
  }
  return all;
}

std::string as_array(const std::vector<std::string>& words) {
  std::string wire = "*" + std::to_string(words.size()) + "\r\n";
  for (const std::string& word : words) wire += "$" + std::to_string(word.size()) + "\r\n" + word + "\r\n";
  return wire;
}

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer calls it
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  constexpr RequestLimits wide{100'000, 1'000'000};
  const RequestLimits limits = data[0] >= 128 ? RequestLimits{4, 64, data[0] >= 192} : wide;
  const std::string_view input(reinterpret_cast<const char*>(data) + 1, size - 1);
  const std::vector<Parsed> whole = parse(input, limits, size);
  ARMAZEM_ASSERT(parse(input, limits, 1) == whole);
  ARMAZEM_ASSERT(parse(input, limits, 2 + data[0] % 128U) == whole);
  for (const Parsed& one : whole) {
    if (one.kind == Kind::request) ARMAZEM_ASSERT(parse(as_array(one.words), wide, size).at(0).words == one.words);
  }
  return 0;
}
