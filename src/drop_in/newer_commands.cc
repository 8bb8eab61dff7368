#include "drop_in/newer_commands.h"

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "core/text.h"
#include "resp/protocol/words.h"

namespace armazem::drop_in {
namespace {

using redis_files::Words;
using Keywords = std::initializer_list<std::string_view>;

bool is_among(std::string_view word, Keywords keywords) {
  return std::ranges::any_of(keywords, [word](std::string_view keyword) { return resp::is_word(word, keyword); });
}

// Returns the number of words if there is none.
std::size_t find_keyword(const Words& words, std::size_t from, Keywords keywords) {
  while (from < words.size() && !is_among(words[from], keywords)) ++from;
  return std::min(from, words.size());
}

void erase_words(Words& words, std::size_t at, std::size_t count) {
  const auto first = words.begin() + static_cast<std::ptrdiff_t>(at);
  words.erase(first, first + static_cast<std::ptrdiff_t>(std::min(count, words.size() - at)));
}

Words with_rest(Words start, const Words& words, std::size_t from) {
  for (; from < words.size(); ++from) start.push_back(words[from]);
  return start;
}

// The form is MSETEX count key value … options.
std::vector<Words> single_sets(Words words) {
  const std::size_t end = 2 + 2 * std::size_t{parse_digits<std::uint32_t>(words[1]).value_or(0)};
  if (end == 2 || end > words.size()) return {words};
  erase_words(words, find_keyword(words, end, {"nx", "xx"}), 1);
  std::vector<Words> sets;
  for (std::size_t at = 2; at < end; at += 2) sets.push_back(with_rest({"set", words[at], words[at + 1]}, words, end));
  return sets;
}

// Returns false, and leaves the word to the command, if it is no positive span or ends in thousands of years.
bool make_absolute(std::string& span, std::uint64_t unit_ms, std::uint64_t now_ms) {
  const std::uint64_t count = parse_digits<std::uint64_t>(span).value_or(0);
  if (count == 0 || count > (std::uint64_t{1} << 50) / unit_ms) return false;
  span = std::to_string(now_ms + count * unit_ms);
  return true;
}

// No server logs a relative time, but a script may. Redis counts it from the load, and the replay's clock is in 1970.
void make_expiry_absolute(Words& words, std::uint64_t now_ms) {
  if ((words[0] == "setex" || words[0] == "psetex") && words.size() == 4) {
    words = Words{"set", words[1], words[3], words[0] == "setex" ? "ex" : "px", words[2]};
  }
  if ((words[0] == "expire" || words[0] == "pexpire") && words.size() > 2) {
    if (make_absolute(words[2], words[0] == "expire" ? 1000 : 1, now_ms)) words[0] = "pexpireat";
  } else if (words[0] == "set" || words[0] == "getex") {
    const std::size_t at = find_keyword(words, words[0] == "set" ? 3 : 2, {"ex", "px"});
    if (at + 1 >= words.size()) return;
    if (make_absolute(words[at + 1], resp::is_word(words[at], "ex") ? 1000 : 1, now_ms)) words[at] = "pxat";
  }
}

// The trim of XADD and XTRIM is logged as an exact one, but keeps its LIMIT. An id that is left to the server gets the
// time of the load. Returns whether the command has named a producer.
bool rewrite_stream_options(Words& words, std::uint64_t now_ms) {
  bool has_producer = false;
  for (std::size_t at = 2; at < words.size();) {
    const std::string option = resp::in_lower_case(words[at]);
    if (option == "maxlen" || option == "minid") {
      at += find_keyword(words, at + 1, {"=", "~"}) == at + 1 ? 3 : 2;
    } else if (option == "nomkstream") {
      ++at;
    } else if (option == "keepref" || option == "limit") {
      erase_words(words, at, option == "limit" ? 2 : 1);
    } else if (option == "idmp" || option == "idmpauto") {
      erase_words(words, at, option == "idmp" ? 3 : 2);
      has_producer = true;
    } else {
      if (option == "*") words[at] = std::to_string(now_ms) + "-*";
      break;
    }
  }
  return has_producer;
}

}  // namespace

std::vector<Words> in_known_commands(Words words, int database, std::uint64_t now_ms, redis_files::Losses& losses) {
  if (words.size() < 2) return {words};
  const std::string name = words[0];
  const auto lose = [&](std::string_view what) {
    losses.add(database, words[1], what);
    return std::vector<Words>();
  };
  if (name == "function" && is_among(words[1], {"load", "restore"})) losses.add(redis_files::lost_functions);
  if (is_among(name, {"function", "script", "publish", "spublish", "hpersist", "xcfgset"})) return {};
  if (name == "hpexpireat") return lose(redis_files::lost_field_expiry);
  if (name.contains('.') || is_among(name, {"vadd", "vrem", "vsetattr"})) {
    return lose("what a module has written");
  }
  if (name == "msetex") {
    std::vector<Words> sets = single_sets(std::move(words));
    for (Words& one : sets) make_expiry_absolute(one, now_ms);
    return sets;
  }

  if (name == "set") {
    erase_words(words, find_keyword(words, 3, {"ifeq", "ifne", "ifdeq", "ifdne"}), 2);
  } else if (name == "xadd" || name == "xtrim") {
    if (rewrite_stream_options(words, now_ms)) lose(redis_files::lost_producers);
  } else if (name == "hsetex" || name == "hgetdel") {
    const std::size_t fields = find_keyword(words, 2, {"fields"});
    Words plain = with_rest({name == "hsetex" ? "hset" : "hdel", words[1]}, words, fields + 2);
    const auto count = fields + 1 < words.size() ? parse_digits<std::uint32_t>(words[fields + 1]) : std::nullopt;
    plain.resize(std::min(plain.size(), 2 + std::size_t{count.value_or(0)} * (name == "hsetex" ? 2 : 1)));
    erase_words(words, fields, plain.size());  // Options may also follow the fields.
    if (find_keyword(words, 2, {"ex", "px", "exat", "pxat"}) < words.size()) lose(redis_files::lost_field_expiry);
    words = std::move(plain);
  }
  make_expiry_absolute(words, now_ms);
  std::vector<Words> one;
  one.push_back(std::move(words));
  return one;
}

}  // namespace armazem::drop_in
