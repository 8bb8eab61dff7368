#include "adapters/postgres/counted_keys.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <utility>

namespace armazem {
namespace {

constexpr std::size_t counted_folders_max = 256;
constexpr std::size_t series_of_folder_max = 4;
constexpr std::size_t suffixes_of_series_max = 4;
constexpr int vain_guesses_max = 2;
constexpr std::size_t counter_digits_max = 18;

// `jobs:17:lock` has the folder `jobs:`, the number 17 and the suffix `:lock`.
struct CountedName {
  std::string_view folder;
  std::uint64_t number = 0;
  std::string_view suffix;
  friend auto operator<=>(const CountedName&, const CountedName&) = default;
};

std::optional<CountedName> counted_name_ending_at(std::string_view key, std::size_t end) noexcept {
  const std::string_view front = key.substr(0, end);
  const std::size_t begin = front.rfind(':') + 1;
  const std::string_view digits = front.substr(begin);
  CountedName name{front.substr(0, begin), 0, key.substr(front.size())};
  const auto [stop, error] = std::from_chars(digits.data(), digits.data() + digits.size(), name.number);
  if (error != std::errc() || stop != digits.data() + digits.size()) return std::nullopt;
  if (digits.size() > counter_digits_max || digits.starts_with('0')) return std::nullopt;
  return name;
}

bool has_key_in(std::span<const Slot> sorted, std::string_view folder) {
  const auto text_of = [](const Slot& slot) { return std::string_view(slot.key->text()); };
  const auto first = std::ranges::lower_bound(sorted, folder, {}, text_of);
  return first != sorted.end() && text_of(*first).starts_with(folder);
}

}  // namespace

void CountedKeys::guess(std::span<const Slot> declared, std::size_t count_max, std::vector<std::string>& names) {
  for (auto& [folder, of_folder] : series_) {
    for (Series& series : of_folder) {
      if (series.guesses_left == 0 || !has_key_in(declared, folder)) continue;
      --series.guesses_left;
      const std::size_t numbers = std::min(series.length + series.length / 4, count_max / series.suffixes.size());
      count_max -= numbers * series.suffixes.size();
      for (std::uint64_t number = series.next; number < series.next + numbers; ++number) {
        const std::string id = folder + std::to_string(number);
        for (const std::string& suffix : series.suffixes) names.push_back(id + suffix);
      }
    }
  }
}

void CountedKeys::learn(std::span<const std::string_view> opened) {
  std::vector<CountedName> names;
  for (const std::string_view key : opened) {
    std::optional<CountedName> name = counted_name_ending_at(key, key.size());
    if (!name) name = counted_name_ending_at(key, key.rfind(':'));
    if (name) names.push_back(*name);
  }
  std::ranges::sort(names);
  for (auto name = names.begin(); name != names.end();) {
    const CountedName first = *name++;
    if (!first.suffix.empty()) continue;  // Its number belongs to a declared key.
    Series seen{.next = first.number + 1, .suffixes = {""}};
    for (; name != names.end() && name->folder == first.folder; ++name) {
      if (name->number != (name->suffix.empty() ? seen.next : seen.next - 1)) break;
      seen.next = name->number + 1;
      if (seen.suffixes.size() < suffixes_of_series_max) seen.suffixes.emplace(name->suffix);
    }
    seen.length = seen.next - first.number;
    note(first.folder, first.number, std::move(seen));
  }
}

void CountedKeys::note(std::string_view folder, std::uint64_t first, Series seen) {
  if (series_.size() >= counted_folders_max && !series_.contains(folder)) series_.clear();
  std::vector<Series>& of_folder = series_[std::string(folder)];
  const auto continued = std::ranges::find(of_folder, first, &Series::next);
  if (continued != of_folder.end()) {
    seen.length = std::max(seen.length, continued->length - continued->length / 8 - 1);
    seen.guesses_left = vain_guesses_max;
    of_folder.erase(continued);
  } else if (of_folder.size() == series_of_folder_max) {
    of_folder.erase(of_folder.begin());
  }
  of_folder.push_back(std::move(seen));
}

}  // namespace armazem
