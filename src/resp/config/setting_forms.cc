#include "resp/config/setting_forms.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <map>
#include <utility>
#include <vector>

#include "core/counter_text.h"
#include "core/text.h"
#include "resp/commands/keyspace_events.h"
#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

Result<std::string> bad_setting(std::string why) { return fail(ErrorCode::invalid_argument, std::move(why)); }

template <class Number>
Result<std::string> setting_within(const SettingForm& form, Number number) {
  if (std::cmp_greater_equal(number, form.least) && std::cmp_less_equal(number, form.most))
    return std::to_string(number);
  return bad_setting("argument must be between " + std::to_string(form.least) + " and " + std::to_string(form.most) +
                     " inclusive");
}

Result<std::string> parse_word_setting(std::string_view words, std::string_view value) {
  for (const std::string_view word : split(words, ' ')) {
    if (is_word(value, word.substr(0, word.find(',')))) return in_lower_case(value);
  }
  return bad_setting(words == yes_or_no ? "argument must be 'yes' or 'no'"
                                        : "argument(s) must be one of the following: " + std::string(words));
}

std::vector<std::string_view> words_of_setting(std::string_view value) {
  return value.empty() ? std::vector<std::string_view>() : split(value, ' ');
}

Result<std::string> parse_words_setting(std::string_view words, std::string_view value) {
  for (const std::string_view one : split(value, ' ')) {
    if (Result<std::string> known = parse_word_setting(words, one); !known) return known;
  }
  return in_lower_case(value);
}

// There is one for each of three kinds of process.
Result<std::string> parse_oom_scores(std::string_view value) {
  constexpr std::int64_t score_max = 2'000;
  const std::vector<std::string_view> words = words_of_setting(value);
  if (words.size() != 3) return bad_setting("wrong number of arguments");
  for (const std::string_view word : words) {
    const std::optional<std::int64_t> score = parse_counter(word);
    if (score && *score >= -score_max && *score <= score_max) continue;
    return bad_setting("Invalid oom-score-adj-values, elements must be between -2000 and 2000.");
  }
  return std::string(value);
}

Result<std::string> parse_percentiles(std::string_view value) {
  for (const std::string_view word : words_of_setting(value)) {
    double percent = 0;
    const auto [end, error] = std::from_chars(word.begin(), word.end(), percent);
    if (error != std::errc() || end != word.end() || std::isnan(percent))
      return bad_setting("Invalid latency-tracking-info-percentiles parameters");
    if (percent < 0 || percent > 100)
      return bad_setting("latency-tracking-info-percentiles parameters should sit between [0.0,100.0]");
  }
  return std::string(value);
}

// These are pairs of seconds and changes.
Result<std::string> parse_save_points(std::string_view value) {
  const std::vector<std::string_view> words = words_of_setting(value);
  const bool has_numbers = std::ranges::all_of(words, [](auto word) { return parse_counter(word).value_or(-1) >= 0; });
  if (has_numbers && words.size() % 2 == 0) return std::string(value);
  return bad_setting("Invalid save parameters");
}

}  // namespace

Result<std::string> parse_setting(const SettingForm& form, std::string_view value) {
  constexpr std::size_t value_bytes_max = 1'024;  // A cluster reads all values several times a second.
  if (value.size() > value_bytes_max) return bad_setting("argument is too long");
  switch (form.kind) {
    case SettingForm::Kind::number:
      if (const std::optional<std::int64_t> number = parse_counter(value)) return setting_within(form, *number);
      return bad_setting("argument couldn't be parsed into an integer");
    case SettingForm::Kind::memory:
      if (const std::optional<std::uint64_t> bytes = parse_memory(value)) return setting_within(form, *bytes);
      return bad_setting("argument must be a memory value");
    case SettingForm::Kind::word: return parse_word_setting(form.words, value);
    case SettingForm::Kind::text:  // A cluster stores each setting as a line.
      if (!value.contains('\n')) return std::string(value);
      return bad_setting("argument must be one line");
    case SettingForm::Kind::words: return parse_words_setting(form.words, value);
    case SettingForm::Kind::oom_scores: return parse_oom_scores(value);
    case SettingForm::Kind::percentiles: return parse_percentiles(value);
    case SettingForm::Kind::save_points: return parse_save_points(value);
    case SettingForm::Kind::event_classes: break;
  }
  if (const std::optional<EventClasses> classes = parse_event_classes(value)) return event_classes_text(*classes);
  return bad_setting("Invalid event class character. Use 'Ag$lshzxeKEtd'.");
}

std::optional<std::uint64_t> parse_memory(std::string_view text) {
  const std::map<std::string, std::uint64_t> units{
      {"", 1},          {"b", 1},        {"k", 1000},          {"kb", 1 << 10},
      {"m", 1'000'000}, {"mb", 1 << 20}, {"g", 1'000'000'000}, {"gb", 1 << 30}};
  const std::size_t digits = std::min(text.find_first_not_of("0123456789"), text.size());
  const auto number = parse_digits<std::uint64_t>(text.substr(0, digits));
  const auto unit = units.find(in_lower_case(excerpt(text.substr(digits))));
  return number && unit != units.end() ? std::optional(*number * unit->second) : std::nullopt;
}

}  // namespace armazem::resp
