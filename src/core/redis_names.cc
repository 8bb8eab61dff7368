#include "core/redis_names.h"

#include <algorithm>
#include <utility>

#include "core/limits.h"
#include "core/text.h"

namespace armazem {
namespace {

// The byte b is U+10FE00 + b. These characters and all above them are ours, so in a name they count as bytes, too.
constexpr std::string_view last_plane_lead = "\xF4\x8F";
constexpr std::string_view first_escape = "\xF4\x8F\xB8\x80";
constexpr std::string_view database_mark = "\xF4\x8F\xBC\x80";  // U+10FF00
constexpr std::string_view empty_name = "\xF4\x8F\xB8\x81";  // the escape of a byte that needs none
constexpr std::size_t kept_of_long_name = 940;

bool is_ascii(char c) noexcept { return (static_cast<unsigned char>(c) & 0x80U) == 0; }

// Of the character at the front; 0: it must be escaped.
std::size_t plain_length(std::string_view text) noexcept {
  const auto lead = static_cast<unsigned char>(text.front());
  if (lead < 0x80) return lead == 0 ? 0 : 1;
  const std::string_view character = text.substr(0, lead >= 0xF0 ? 4 : lead >= 0xE0 ? 3 : 2);
  return is_utf8(character) && character < first_escape ? character.size() : 0;
}

void append_escaped(std::string& out, std::string_view name) {
  if (Key::is_plain(name)) {
    out.append(name);
    return;
  }
  while (!name.empty()) {
    const std::size_t length = plain_length(name);
    if (length > 0) {
      out.append(name.substr(0, length));
    } else {
      const auto byte = static_cast<unsigned char>(name.front());
      out.append(last_plane_lead);
      out.push_back(static_cast<char>(0xB8U | byte >> 6U));
      out.push_back(static_cast<char>(0x80U | (byte & 0x3FU)));
    }
    name.remove_prefix(std::max<std::size_t>(length, 1));
  }
}

}  // namespace

Key key_of_redis_name(int database, std::string_view name, NameDigest digest) {
  if (database == 0 && Key::is_plain(name)) return Key::parse(std::string(name)).value();
  std::string text = redis_database_prefix(database);
  const std::size_t prefix = text.size();
  if (name.empty()) text.append(empty_name);
  append_escaped(text, name.substr(0, limits::key_bytes_max + 1));
  if (text.size() > limits::key_bytes_max) {
    text.resize(utf8_prefix(text, prefix + kept_of_long_name).size());
    text.push_back('#');
    const std::array<char, 32> whole = digest(name);
    append_hex(text, {whole.data(), whole.size()});
  }
  return Key::parse(std::move(text)).value();
}

std::string redis_name_of_key(int database, std::string_view key) {
  key.remove_prefix(redis_database_prefix(database).size());
  std::string name;
  if (key == empty_name) return name;
  if (!key.contains(last_plane_lead.front())) return std::string(key);
  while (!key.empty()) {
    const bool is_escape = key >= first_escape && key < database_mark && key.size() >= first_escape.size();
    if (is_escape) {
      name.push_back(static_cast<char>((static_cast<unsigned char>(key[2]) & 3U) << 6U |
                                       (static_cast<unsigned char>(key[3]) & 0x3FU)));
    } else {
      name.push_back(key.front());
    }
    key.remove_prefix(is_escape ? first_escape.size() : 1);
  }
  return name;
}

std::optional<std::string_view> kept_part_of_long_name(std::string_view key) noexcept {
  constexpr std::size_t mark_and_digest = 1 + 64;
  constexpr std::size_t cut_character_bytes_max = 3;
  if (key.size() < kept_of_long_name - cut_character_bytes_max + mark_and_digest) return std::nullopt;
  const std::size_t mark = key.size() - mark_and_digest;
  if (key[mark] != '#' || key.find_last_not_of("0123456789abcdef") != mark) return std::nullopt;
  return key.substr(0, mark);
}

std::string redis_database_prefix(int database) {
  return database == 0 ? std::string() : redis_databases_prefix() + std::to_string(database) + "/";
}

bool is_in_redis_database(int database, std::string_view key) noexcept { return database != 0 || key < database_mark; }

std::optional<int> redis_database_of_key(std::string_view key) {
  if (is_in_redis_database(0, key)) return 0;
  const std::string_view rest = key.substr(std::min(key.size(), redis_databases_prefix().size()));
  const unsigned number = parse_digits<unsigned>(rest.substr(0, rest.find('/'))).value_or(0);
  if (number == 0 || number >= unsigned{redis_databases}) return std::nullopt;
  const auto database = static_cast<int>(number);
  return key.starts_with(redis_database_prefix(database)) ? std::optional(database) : std::nullopt;
}

std::string redis_databases_prefix() { return std::string(database_mark) + "db"; }

std::string key_prefix_of_redis_names(int database, std::string_view beginning) {
  // What follows decides whether the last bytes are a character.
  beginning = beginning.substr(0, kept_of_long_name / first_escape.size());
  while (!is_utf8(beginning) && !is_ascii(beginning.back())) beginning.remove_suffix(1);
  std::string prefix = redis_database_prefix(database);
  append_escaped(prefix, beginning);
  return prefix;
}

KeyRange range_of_redis_keys(std::string prefix) {
  std::string end = prefix.empty() ? std::string(database_mark) : prefix + '\xFF';
  return {std::move(prefix), std::move(end)};
}

}  // namespace armazem
