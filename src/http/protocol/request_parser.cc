#include "http/protocol/request_parser.h"

#include <array>

#include "core/word_scan.h"
#include "http/protocol/digests.h"
#include "http/protocol/field_values.h"

namespace armazem::http {
namespace {

// Room for the method, the version, two blanks and the end of the line beside the longest target.
constexpr std::size_t request_line_bytes_max = target_bytes_max + 64;
constexpr std::string_view tls_handshake = "\x16\x03";

struct HeaderRule {
  std::string_view name;
  bool list;  // may come in several lines, which are joined by commas (RFC 9110, section 5.3)
};
// In the order of `Header`.
constexpr std::array<HeaderRule, header_count> header_rules{{
    {"Accept", true},
    {"Accept-Encoding", true},
    {"Armazem-Min-Version", false},
    {"Armazem-TTL", false},
    {"Authorization", false},
    {"Cache-Control", true},
    {"Content-Encoding", true},
    {"Content-Type", false},
    {"Expect", false},
    {"Host", false},
    {"Idempotency-Key", false},
    {"If-Match", true},
    {"If-None-Match", true},
    {"If-Range", false},
    {"Last-Event-ID", false},
    {"Origin", false},
    {"Prefer", true},
    {"Range", true},
    {"Sec-Fetch-Dest", false},
    {"traceparent", false},
    {"X-Forwarded-For", true},
    {"X-Request-Id", false},
    {"Content-Digest", true},
    {"Content-MD5", false},
    {"Content-Range", false},
    {"Digest", true},
    {"If-Unmodified-Since", false},
    {"Repr-Digest", true},
    {"X-HTTP-Method", true},
    {"X-HTTP-Method-Override", true},
    {"X-Method-Override", true},
}};

// A tab counts as a blank.
bool has_control(std::string_view text) noexcept {
  std::size_t at = find_control_or<>(text);
  while (at < text.size() && text[at] == '\t') at = find_control_or<>(text, at + 1);
  return at < text.size();
}

Problem invalid(std::string detail) { return {"request-invalid", std::move(detail)}; }

Problem too_long(ProblemType type, std::string detail, std::size_t limit, std::string_view unit) {
  detail.append(" ").append(std::to_string(limit)).append(" ").append(unit);
  return Problem{type, std::move(detail)}.with_limit(limit);
}

Problem target_too_long() {
  return too_long("uri-too-long", "the request target is longer than", target_bytes_max, "bytes");
}

std::optional<Problem> check_request_line(std::string_view line) {
  const auto first = line.find(' ');
  const auto last = line.rfind(' ');
  if (first == line.npos || first == last) {
    return invalid("the request line must have a method, a target and a version");
  }
  const std::string_view target = line.substr(first + 1, last - first - 1);
  if (target.size() > target_bytes_max) return target_too_long();
  if (target.find(' ') != target.npos || target.find('\t') != target.npos) {
    return invalid("the request target contains a blank; encode it as %20");
  }
  const std::string_view version = line.substr(last + 1);
  if (version == "HTTP/1.1" || version == "HTTP/1.0") return std::nullopt;
  const bool other_version = version.size() >= 6 && version.starts_with("HTTP/") &&
                             version.find_first_not_of("0123456789.", 5) == version.npos;
  if (!other_version) return invalid("the request line does not end with an HTTP version");
  return Problem{"http-version-unsupported", "the request is " + std::string(version) + "; use HTTP/1.1"};
}

// The absolute form (RFC 9112, section 3.2.2) is cut to its path; an empty path means "/".
std::string_view origin_form(std::string_view target) noexcept {
  if (target.starts_with('/')) return target;
  for (const std::string_view scheme : {std::string_view("http://"), std::string_view("https://")}) {
    if (!equal_ignoring_case(target.substr(0, scheme.size()), scheme)) continue;
    const auto slash = target.find_first_of("/?", scheme.size());
    return slash == target.npos ? std::string_view("/") : target.substr(slash);
  }
  return target;
}

std::optional<Problem> parse_field(std::string_view line, RequestHead& head) {
  const auto colon = line.find(':');
  const std::string_view name = line.substr(0, colon);
  if (colon == line.npos || !is_token(name)) {
    return invalid("a header line does not begin with a name that is directly followed by a colon");
  }
  const std::string_view value = trim(line.substr(colon + 1));
  const auto* const rule = std::ranges::find_if(
      header_rules, [name](const HeaderRule& known) { return equal_ignoring_case(name, known.name); });
  if (rule == header_rules.end()) return parse_framing(name, value, head);
  const auto index = static_cast<std::size_t>(rule - header_rules.begin());
  std::optional<std::string_view>& known = head.headers[index];
  if (!known) {
    known = value;
    if (index >= static_cast<std::size_t>(Header::content_digest)) head.has_rare_header = true;
    return std::nullopt;
  }
  if (!rule->list) return invalid("a header that may come only once is repeated");
  if (!head.joined) head.joined = std::make_unique<std::array<std::string, header_count>>();
  std::string& joined = (*head.joined)[index];
  if (joined.empty()) joined = *known;
  known = joined.append(", ").append(value);
  return std::nullopt;
}

// HTTP/1.0 has no chunks, so a proxy that speaks it would see the end of such a body elsewhere (RFC 9112, section 6.1).
std::optional<Problem> finish_http_1_0(RequestHead& head) {
  head.http_1_0 = true;
  head.keep_alive = head.keep_alive && head.asks_keep_alive;
  head.headers[static_cast<std::size_t>(Header::expect)].reset();  // RFC 9110, section 10.1.1
  if (head.chunked) return invalid("HTTP/1.0 has no Transfer-Encoding");
  if ((head.method == Method::put || head.method == Method::post) && !head.content_length) {
    return invalid("a PUT or POST in HTTP/1.0 needs a Content-Length");
  }
  return std::nullopt;
}

}  // namespace

std::optional<Problem> scan_head(std::string_view bytes, HeadScan& scan) {
  if (bytes.starts_with("\r\n")) scan.skip = 2;
  bytes.remove_prefix(scan.skip);
  if (bytes.starts_with(tls_handshake)) {
    return Problem{"tls-on-plain-port", "the first bytes are a TLS handshake; use http:// for this port"};
  }
  if (bytes == tls_handshake.substr(0, 1)) return std::nullopt;  // the next byte tells
  while (true) {
    // Nothing beyond a limit is looked at, so that the answer does not depend on the pieces in which the bytes came.
    const bool first_line = scan.line == 0;
    const std::string_view allowed = bytes.substr(0, first_line ? request_line_bytes_max : header_bytes_max);
    const auto newline = std::min(allowed.find('\n', scan.seen), allowed.size());
    std::string_view text = allowed.substr(scan.seen, newline - scan.seen);
    const bool ends_in_cr = text.ends_with('\r');
    if (ends_in_cr) text.remove_suffix(1);
    if (has_control(text)) return invalid("a control byte stands in the request headers");
    if (newline == allowed.size()) {
      scan.seen += text.size();  // a final CR is looked at again: what follows decides whether it is allowed
      if (bytes.size() == allowed.size()) return std::nullopt;
      if (first_line) return target_too_long();
      return too_long("headers-too-large", "the headers are longer than", header_bytes_max, "bytes");
    }
    if (!ends_in_cr) return invalid("a header line ends with a bare line feed");
    const std::string_view line = allowed.substr(scan.line, newline - 1 - scan.line);
    scan.line = scan.seen = newline + 1;
    if (first_line) {
      if (auto problem = check_request_line(line)) return problem;
    } else if (line.empty()) {
      scan.size = newline + 1;
      return std::nullopt;
    } else if (line.front() == ' ' || line.front() == '\t') {
      return invalid("folded header lines are not accepted");
    } else if (++scan.fields > header_fields_max) {
      return too_long("headers-too-large", "there are more than", header_fields_max, "header lines");
    }
  }
}

std::optional<Problem> parse_framing(std::string_view name, std::string_view value, RequestHead& head) {
  if (equal_ignoring_case(name, "Content-Length")) {
    if (head.content_length) return invalid("Content-Length is repeated");
    head.content_length = parse_digits<std::uint64_t>(value);
    if (!head.content_length) return invalid("Content-Length is not a plain number");
  } else if (equal_ignoring_case(name, "Transfer-Encoding")) {
    if (head.chunked) return invalid("Transfer-Encoding is repeated");
    head.chunked = true;
    if (!equal_ignoring_case(value, "chunked")) {
      return Problem{"transfer-encoding-unsupported", "only the transfer encoding 'chunked' is supported"};
    }
  } else if (equal_ignoring_case(name, "Connection")) {
    for (const std::string_view element : split(value, ',')) {
      const std::string_view option = trim(element);
      if (!option.empty() && !is_token(option)) return invalid("the Connection header is malformed");
      if (equal_ignoring_case(option, "close")) head.keep_alive = false;
      if (equal_ignoring_case(option, "keep-alive")) head.asks_keep_alive = true;
    }
  }
  if (head.chunked && head.content_length) return invalid("both Content-Length and Transfer-Encoding are given");
  return std::nullopt;
}

std::optional<Problem> parse_head(std::string_view block, RequestHead& head) {
  head = RequestHead{};
  const std::string_view request_line = take_line(block);
  const std::string_view method = request_line.substr(0, request_line.find(' '));
  if (!is_token(method)) return invalid("the method is malformed");
  const auto* const known = std::ranges::find(method_names, method);
  head.method = known == method_names.end() ? Method::other : static_cast<Method>(known - method_names.begin());
  head.target = origin_form(request_line.substr(method.size() + 1, request_line.rfind(' ') - method.size() - 1));
  const bool asterisk = head.target == "*" && head.method == Method::options;
  if (!asterisk && !head.target.starts_with('/')) return invalid("the request target must begin with a slash");
  for (std::string_view line = take_line(block); !line.empty(); line = take_line(block)) {
    if (auto problem = parse_field(line, head)) return problem;
  }
  if (request_line.ends_with('0')) return finish_http_1_0(head);
  if (!head.header(Header::host)) return invalid("the Host header is missing");
  return std::nullopt;
}

ChunkedBody::Progress ChunkedBody::feed(std::string_view bytes, std::string& body) {
  Progress progress;
  while (!progress.done && !progress.over_read_limit && !progress.problem) {
    const std::string_view rest = bytes.substr(progress.used);
    if (next_ == Next::data) {
      const std::string_view data = rest.substr(0, chunk_bytes_left_);
      if (data.empty()) return progress;
      take_data(data, body);
      progress.used += data.size();
      continue;
    }
    const auto newline = rest.substr(0, trailer_bytes_max).find('\n');
    if (newline == rest.npos) {
      if (rest.size() >= trailer_bytes_max) progress.problem = invalid("a line of the chunked body is too long");
      return progress;
    }
    std::string_view line = rest.substr(0, newline);
    if (line.ends_with('\r')) {
      line.remove_suffix(1);
      take_line(line, progress);
    } else {
      progress.problem = invalid("a line of the chunked body ends with a bare line feed");
    }
    progress.used += newline + 1;
  }
  return progress;
}

void ChunkedBody::take_data(std::string_view data, std::string& body) {
  chunk_bytes_left_ -= data.size();
  if (chunk_bytes_left_ == 0) next_ = Next::end_of_data;
  decoded_ += data.size();  // bounded by the check of each chunk's announced size
  if (!too_large()) {
    body.append(data);
  } else if (!body.empty()) {
    free_buffer(body);
  }
}

void ChunkedBody::take_line(std::string_view line, Progress& progress) {
  if (has_control(line)) {
    progress.problem = invalid("a control byte stands in a line of the chunked body");
  } else if (next_ == Next::end_of_data) {
    if (!line.empty()) progress.problem = invalid("a chunk is longer than its size");
    next_ = Next::size;
  } else if (next_ == Next::size) {
    const std::string_view digits = line.substr(0, line.find(';'));
    const auto size = parse_digits<std::size_t>(digits, 16);
    extension_bytes_ += line.size() - digits.size();
    if (!size) progress.problem = invalid("the size of a chunk is not a hexadecimal number");
    if (digits != line && !are_parameters(line.substr(digits.size() + 1))) {
      progress.problem = invalid("the extensions of a chunk are malformed");
    }
    if (extension_bytes_ > chunk_extension_bytes_max) progress.problem = invalid("the chunk extensions are too long");
    chunk_bytes_left_ = size.value_or(0);
    progress.over_read_limit = chunk_bytes_left_ > read_bytes_max_ - decoded_;  // before its bytes are waited for
    next_ = chunk_bytes_left_ == 0 ? Next::trailer : Next::data;
  } else if (line.empty()) {
    progress.done = true;
  } else {
    trailer_bytes_ += line.size() + 2;
    RequestHead dropped;
    dropped.chunked = true;  // so that trailers cannot give a length, which RFC 9110 forbids in section 6.5.1
    progress.problem =
        trailer_bytes_ > trailer_bytes_max ? invalid("the trailers are too long") : parse_field(line, dropped);
    if (has_digest(dropped))
      progress.problem = Problem{"header-unsupported", "send a digest as a header, not as a trailer"};
  }
}

}  // namespace armazem::http
