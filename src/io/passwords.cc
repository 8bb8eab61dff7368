#include "io/passwords.h"

#include <algorithm>
#include <cctype>
#include <functional>
#include <vector>

#include "core/text.h"
#include "io/saved_text.h"

namespace armazem::io {
namespace {

constexpr std::string_view password_mask = "***";
// Where a parser of URLs, lists or connection strings may cut a password.
constexpr std::string_view password_cuts = "@/?#:&=,;[]'\" \t\r\n";

// From the first ':' of the login to the last '@'. After a scheme, a login without ':' is a password, as for redis-cli.
std::string_view password_of_login(std::string_view given) {
  std::string_view login = given.substr(0, given.rfind('@'));
  if (login.size() == given.size()) return {};
  const std::size_t first_colon = login.find(':');
  if (first_colon == std::string_view::npos) return {};
  if (!login.substr(first_colon).starts_with("://")) return login.substr(first_colon + 1);
  login.remove_prefix(first_colon + 3);
  return login.substr(login.find(':') + 1);  // npos + 1 is 0
}

// To the end of the text, because the password may contain the separator of parameters.
std::string_view password_of_parameter(std::string_view given) {
  const std::string lower = lower_case(given);
  for (std::size_t equals = lower.find('='); equals != std::string::npos; equals = lower.find('=', equals + 1)) {
    const std::string_view name = without_blanks(std::string_view(lower).substr(0, equals));
    if (name.ends_with("password") || name.ends_with("passwd") || name.ends_with("pass") || name.ends_with("pwd")) {
      return given.substr(equals + 1);
    }
  }
  return {};
}

void add_password_parts(std::string_view password, std::vector<std::string>& parts) {
  parts.emplace_back(password);
  while (!password.empty()) {
    const std::string_view part = password.substr(0, password.find_first_of(password_cuts));
    password.remove_prefix(std::min(password.size(), part.size() + 1));
    parts.emplace_back(part);
    parts.push_back(percent_decode(part).value_or(""));
    if (const auto port = parse_digits<unsigned>(part)) parts.push_back(std::to_string(*port));  // 0080 is shown as 80
  }
}

// Whether a word of `text` goes on across this position.
bool is_inside_word(std::string_view text, std::size_t at) {
  const auto in_word = [](char c) { return std::isalnum(static_cast<unsigned char>(c)) != 0; };
  return at > 0 && at < text.size() && in_word(text[at - 1]) && in_word(text[at]);
}

void mask_password_part(std::string& message, const std::string& part) {
  for (std::size_t at = message.find(part); at != std::string::npos; at = message.find(part, at)) {
    if (is_inside_word(message, at) || is_inside_word(message, at + part.size())) {
      ++at;
      continue;
    }
    message.replace(at, part.size(), password_mask);
    at += password_mask.size();
  }
}

// A server may cut a long name before it repeats it, as PostgreSQL does after 63 bytes.
void mask_password_beginning(std::string& message, std::string_view part) {
  constexpr std::size_t beginning_bytes_min = 6;
  if (part.size() <= beginning_bytes_min) return;
  const std::string_view beginning = part.substr(0, beginning_bytes_min);
  for (std::size_t at = message.find(beginning); at != std::string::npos; at = message.find(beginning, at + 1)) {
    const std::string_view rest = std::string_view(message).substr(at);
    const auto shown = static_cast<std::size_t>(std::ranges::mismatch(rest, part).in1 - rest.begin());
    if (!is_inside_word(message, at) && !is_inside_word(message, at + shown)) message.replace(at, shown, password_mask);
  }
}

}  // namespace

bool may_hold_password(std::string_view given) {
  return !password_of_login(given).empty() || !password_of_parameter(given).empty();
}

bool may_have_raw_password(std::string_view url) {
  const std::size_t scheme_end = url.find("://");
  const std::size_t at = url.rfind('@');
  if (scheme_end == std::string_view::npos || at == std::string_view::npos) return false;
  const bool begins_before =
      url.find(':', scheme_end + 1) < at || !password_of_parameter(url.substr(0, at + 1)).empty();
  return begins_before && url.find_first_of("/?", scheme_end + 3) < at;
}

std::string without_password(std::string message, std::string_view given) {
  std::vector<std::string> parts;
  add_password_parts(password_of_login(given), parts);
  add_password_parts(password_of_parameter(given), parts);
  std::erase(parts, "");
  // The longest first, so that a whole password leaves none of its separators behind.
  std::ranges::sort(parts, std::greater(), &std::string::size);
  for (const std::string& part : parts) mask_password_part(message, part);
  for (const std::string& part : parts) mask_password_beginning(message, part);
  return message;
}

}  // namespace armazem::io
