#include "faults/http_connection.h"

#include <strings.h>

#include <charconv>
#include <optional>

namespace armazem::faults {
namespace {

// The value of a header; `head` is everything up to the empty line.
std::optional<std::string_view> header_of(std::string_view head, std::string_view name) {
  for (std::size_t at = head.find("\r\n"); at != std::string_view::npos; at = head.find("\r\n", at + 2)) {
    const std::string_view line = head.substr(at + 2, head.find("\r\n", at + 2) - at - 2);
    if (line.size() <= name.size() || line[name.size()] != ':') continue;
    if (::strncasecmp(line.data(), name.data(), name.size()) != 0) continue;
    std::string_view value = line.substr(name.size() + 1);
    while (value.starts_with(' ')) value.remove_prefix(1);
    return value;
  }
  return std::nullopt;
}

std::string unquoted(std::string_view tag) {
  if (tag.size() >= 2 && tag.front() == '"') tag = tag.substr(1, tag.size() - 2);
  return std::string(tag);
}

std::string with_key(std::string_view request) {
  std::string text(request);
  if (!api_key().empty()) text.insert(text.find("\r\n"), "\r\nAuthorization: Bearer " + api_key());
  return text;
}

}  // namespace

std::string text_member(std::string_view json, const std::string& name) {
  const auto at = json.find("\"" + name + "\":\"");
  if (at == std::string_view::npos) return "";
  const auto begin = at + name.size() + 4;
  auto end = begin;
  while (end < json.size() && json[end] != '"') end += json[end] == '\\' ? 2 : 1;
  return std::string(json.substr(begin, end - begin));
}

bool HttpConnection::receive(HttpAnswer& answer) {
  std::string bytes;
  std::size_t end = std::string::npos;
  while ((end = bytes.find("\r\n\r\n")) == std::string::npos) {
    if (!socket_.receive_some(bytes, deadline_)) return false;
  }
  const std::string head = bytes.substr(0, end);
  bytes.erase(0, end + 4);
  int status = 0;
  if (head.size() < 12 || std::from_chars(head.data() + 9, head.data() + 12, status).ec != std::errc()) return false;
  std::size_t length = 0;
  if (const auto text = header_of(head, "Content-Length")) {
    std::from_chars(text->data(), text->data() + text->size(), length);
  } else if (status != 204) {
    return false;  // neither our servers nor NGINX in front of them answer without
  }
  while (bytes.size() < length) {
    if (!socket_.receive_some(bytes, deadline_)) return false;
  }
  answer.status = status;
  answer.body = bytes.substr(0, length);
  const auto version = header_of(head, "Armazem-Version");
  const auto tag = header_of(head, "ETag");
  answer.version = version ? std::string(*version) : tag ? unquoted(*tag) : "";
  answer.from_cache = header_of(head, "Armazem-Source") == "cache";
  const auto connection = header_of(head, "Connection");
  if (connection && ::strncasecmp(connection->data(), "close", 5) == 0) socket_.close();
  return true;
}

HttpAnswer HttpConnection::ask(std::string_view request) {
  HttpAnswer answer;
  if (!socket_.connect()) return answer;
  answer.was_sent = true;
  deadline_ = std::chrono::steady_clock::now() + timeout_;
  if (!socket_.send(with_key(request)) || !receive(answer)) socket_.close();
  return answer;
}

void HttpConnection::ask_and_leave(std::string_view request) {
  if (socket_.connect()) (void)socket_.send(with_key(request));
  socket_.close();
}

}  // namespace armazem::faults
