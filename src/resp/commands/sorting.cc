// SORT and SORT_RO. The patterns of BY and GET name other keys, which are opened while the command runs.
#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <cmath>
#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "collections/any_shape.h"
#include "core/counter_text.h"
#include "core/redis_names.h"
#include "resp/commands/collections.h"
#include "resp/commands/options.h"
#include "resp/name_digest.h"

namespace armazem::resp {
namespace {

constexpr std::size_t sorted_element_work = 512;
constexpr std::size_t pattern_lookup_work = 2'048;

struct SortOptions {
  bool descends = false;
  bool as_text = false;
  bool keeps_order = false;  // A pattern of BY has no star.
  std::int64_t offset = 0;
  std::int64_t count = -1;  // A negative one means all.
  std::optional<std::string_view> by;
  std::vector<std::string_view> gets;
  std::optional<std::size_t> destination;  // It is an index of the arguments.
  std::string_view error;  // If it is set, the other members are incomplete.
};

SortOptions parse_sort_options(Arguments arguments) {
  SortOptions options;
  for (Options given(arguments, 2); given.has_more() && options.error.empty();) {
    if (given.take("asc")) {
      options.descends = false;
    } else if (const std::optional<Arguments> limit = given.take_values("limit", 2)) {
      const std::optional<std::int64_t> offset = parse_counter((*limit)[0]);
      const std::optional<std::int64_t> count = parse_counter((*limit)[1]);
      if (!offset || !count) options.error = not_an_integer;
      options.offset = offset.value_or(0);
      options.count = count.value_or(0);
    } else if (given.take_value("store")) {
      options.destination = given.position() - 1;
    } else if (const std::optional<std::string_view> by = given.take_value("by")) {
      options.by = by;
      options.keeps_order = options.keeps_order || by->find('*') == by->npos;
    } else if (const std::optional<std::string_view> pattern = given.take_value("get")) {
      options.gets.push_back(*pattern);
    } else if (!given.take_flag("desc", options.descends) && !given.take_flag("alpha", options.as_text)) {
      options.error = syntax_error;
    }
  }
  return options;
}

void keys_of_sort(Arguments arguments, KeyUses& uses) {
  if (const auto destination = parse_sort_options(arguments).destination) uses.push_back({*destination, needs::write});
}

std::vector<std::string_view> prefixes_of_sort(Arguments arguments) {
  SortOptions options = parse_sort_options(arguments);
  if (options.by) options.gets.push_back(*options.by);
  std::vector<std::string_view> prefixes;
  for (const std::string_view pattern : options.gets) {
    if (const std::size_t star = pattern.find('*'); star != pattern.npos) prefixes.push_back(pattern.substr(0, star));
  }
  return prefixes;
}

// The element replaces the first star. The pattern then names a string or, with "->" after the star, a field of a hash.
std::optional<std::string_view> look_up_pattern(Call& call, std::string_view pattern, std::string_view element) {
  if (pattern == "#") return element;
  if (!call.spend(pattern_lookup_work + pattern.size() + element.size())) return std::nullopt;
  const std::size_t star = pattern.find('*');
  if (star == pattern.npos) return std::nullopt;
  const std::string_view rest = pattern.substr(star + 1);
  const std::size_t arrow = rest.find("->");
  const std::string_view field = arrow == rest.npos ? "" : rest.substr(arrow + 2);
  std::string name(pattern.substr(0, star));
  name.append(element).append(field.empty() ? rest : rest.substr(0, arrow));
  const std::size_t key = call.view.open(key_of_redis_name(call.database, name, name_digest));
  if (!field.empty()) return Members(call.view, key, Shape::hash).find(field);
  const Call::Entry found = call.view.get(key);
  return found.live && shape_of(found.content_type) == Shape::string ? std::optional(found.bytes) : std::nullopt;
}

RankRange limited_range(const SortOptions& options, std::uint64_t size) noexcept {
  const std::uint64_t first = std::min(static_cast<std::uint64_t>(std::max<std::int64_t>(options.offset, 0)), size);
  return {first, options.count < 0 ? size - first : std::min(static_cast<std::uint64_t>(options.count), size - first)};
}

// If the order is kept, only the elements within LIMIT are read.
template <class Ordered>
std::optional<Collection> read_for_sort(Call& call, std::optional<Ordered> source, const SortOptions& options) {
  if (!source) return std::nullopt;
  RankRange range = options.keeps_order ? limited_range(options, source->size()) : RankRange{0, source->size()};
  const bool reverses = options.keeps_order && options.descends;
  if (reverses) range.first = source->size() - range.first - range.count;
  if (!call.affords(range.count, sorted_element_work)) return std::nullopt;
  return source->read(range, reverses ? Direction::backward : Direction::forward);
}

// Unlike a score, a weight may be empty or begin with blanks.
std::optional<double> parse_sort_weight(std::string_view bytes) {
  const std::string text(bytes);
  char* end = nullptr;
  errno = 0;
  const double weight = std::strtod(text.c_str(), &end);
  return *end != '\0' || errno == ERANGE || std::isnan(weight) ? std::nullopt : std::optional(weight);
}

// Returns false if it has answered with an error, or a limit is exceeded.
bool sort_elements(Call& call, Collection& elements, const SortOptions& options) {
  struct Weighted {
    std::pair<double, std::optional<std::string_view>> weight;
    std::string_view name;
  };
  const auto comparisons = static_cast<std::size_t>(std::bit_width(elements.size()));
  std::vector<Weighted> all;
  all.reserve(elements.size());
  for (const CollectionMember& element : elements) {
    const auto text = options.by ? look_up_pattern(call, *options.by, element.name) : element.name;
    const std::size_t bytes = element.name.size() + text.value_or("").size();
    if (!call.spend(sorted_element_work + bytes + bytes * comparisons / 16)) return false;
    const std::optional<double> number = text && !options.as_text ? parse_sort_weight(*text) : 0;
    if (!number) {
      call.reply.error("ERR One or more scores can't be converted into double");
      return false;
    }
    all.push_back({{*number, options.as_text ? text : element.name}, element.name});
  }
  std::ranges::stable_sort(all, [&options](const Weighted& a, const Weighted& b) {
    return options.descends ? b.weight < a.weight : a.weight < b.weight;
  });
  std::ranges::transform(all, elements.begin(), [](const Weighted& one) { return CollectionMember{one.name}; });
  return true;
}

// Returns the elements within LIMIT, or nullopt if it has answered or a limit is exceeded.
std::optional<Collection> sorted_elements(Call& call, SortOptions options) {
  const Shape shape = shape_of(call.entry().content_type);
  std::optional<Collection> elements;
  if (shape == Shape::list || shape == Shape::sorted_set) {
    elements = shape == Shape::list ? read_for_sort(call, list_of(call), options)
                                    : read_for_sort(call, sorted_set_of(call), options);
    if (options.keeps_order) return elements;
  } else if (auto members = members_of(call, Shape::set);
             members && call.affords(members->size(), sorted_element_work)) {
    elements = members->all();
    // A set has no order to keep. As Redis does for scripts and for STORE, it is sorted as text.
    if (options.keeps_order) options.by.reset();
    options.as_text = options.as_text || options.keeps_order;
  }
  if (!elements || !sort_elements(call, *elements, options)) return std::nullopt;
  const RankRange range = limited_range(options, elements->size());
  const auto wanted = std::span(*elements).subspan(range.first, range.count);
  return Collection(wanted.begin(), wanted.end());
}

void store_sorted(Call& call, const Collection& elements, const std::vector<std::string_view>& gets) {
  if (!call.affords(elements.size() * gets.size())) return;
  Collection values;
  for (const CollectionMember& element : elements) {
    for (const std::string_view pattern : gets) {
      values.push_back({look_up_pattern(call, pattern, element.name).value_or("")});
      if (!call.fits(values.back().name.size()) || !call.spend()) return;
    }
  }
  call.reply.integer(values.size());
  if (values.empty()) return call.remove_key(1);
  if (add_members(call.view, call.key(1), Shape::list, std::move(values), Container::Start::empty)) {
    call.notify(events::list, "sortstore", 1);
  }
}

void sort_key(Call& call) {
  SortOptions options = parse_sort_options(call.arguments);
  if (options.destination && !call.writes) return call.reply.error(syntax_error);
  if (!options.error.empty()) return call.reply.error(options.error);
  if (options.gets.empty()) options.gets.emplace_back("#");
  const std::optional<Collection> elements = sorted_elements(call, options);
  if (!elements) return;
  if (options.destination) return store_sorted(call, *elements, options.gets);
  if (!call.expects(elements->size() * options.gets.size())) return;
  call.reply.array(elements->size() * options.gets.size());
  for (const CollectionMember& element : *elements) {
    for (const std::string_view pattern : options.gets) {
      const std::optional<std::string_view> value = look_up_pattern(call, pattern, element.name);
      if (!call.spend()) return;
      value ? call.reply.bulk(*value) : call.reply.null();
    }
  }
}

constexpr auto sort_rows = std::to_array<Command>({
    {.name = "sort",
     .arity = -2,
     .keys = one_key(needs::read),
     .on_data = sort_key,
     .adjust_keys = keys_of_sort,
     .read_prefixes = prefixes_of_sort,
     .flags = flags::writes},
    {.name = "sort_ro",
     .arity = -2,
     .keys = one_key(needs::read),
     .on_data = sort_key,
     .read_prefixes = prefixes_of_sort},
});

}  // namespace

std::span<const Command> sort_commands() { return sort_rows; }

}  // namespace armazem::resp
