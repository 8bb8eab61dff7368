#include "resp/commands/collections.h"

#include <algorithm>
#include <iterator>
#include <limits>
#include <string>
#include <utility>

#include "algorithms/pattern.h"
#include "collections/any_shape.h"
#include "core/counter_text.h"
#include "core/limits.h"
#include "resp/commands/options.h"
#include "resp/commands/scan_options.h"
#include "resp/limits.h"
#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

constexpr std::size_t pattern_step_work = 16;
// Nothing looks at the time while a group of members is matched, so a large transaction gets no more steps for it than
// an ordinary one.
constexpr std::size_t matched_members_max = 10'000;
constexpr std::size_t matching_steps_max = std::size_t{4} << 20;
// A script that has asked for a small page gets no more than Redis's `unpack` could take.
constexpr std::size_t whole_page_elements_max = 7'900;
constexpr std::size_t sorted_integers_max = 512;  // This is the default of Redis's `set-max-intset-entries`.

template <class Kind>
std::optional<Kind> if_usable(Call& call, Kind collection) {
  switch (collection.problem()) {
    case Container::Problem::none: break;
    case Container::Problem::other_shape: call.reply.error(wrong_type); return std::nullopt;
    case Container::Problem::malformed:
      call.reply.error("WRONGTYPE The value was stored through HTTP with the type of a collection, but is none");
      return std::nullopt;
  }
  return call.spend() ? std::optional<Kind>(std::move(collection)) : std::nullopt;
}

// Calls `use` with the first key's hash, set or sorted set.
template <class Use>
void with_named_members(Call& call, Shape shape, const Use& use) {
  if (shape == Shape::sorted_set) {
    if (std::optional<SortedSet> set = sorted_set_of(call)) use(*set);
  } else if (std::optional<Members> members = members_of(call, shape)) {
    use(*members);
  }
}

// Returns false if `steps_max` was not enough for one group of members. Matching members are missing then.
bool keep_matching(Call& call, Collection& members, std::string_view pattern, std::size_t steps_max) {
  if (pattern == "*") return true;
  std::size_t steps_left = steps_max;
  std::size_t seen = 0;
  std::erase_if(members, [&](const CollectionMember& member) {
    if (++seen % matched_members_max == 0 && steps_left > 0) {
      steps_left = call.meter.spend((steps_max - steps_left) * pattern_step_work) ? steps_max : 0;
    }
    steps_left -= std::min(steps_left, pattern.size() / 16);  // This pays for stars at its end.
    return !matches_pattern(pattern, member.name, steps_left);
  });
  call.meter.add_work((steps_max - steps_left) * pattern_step_work);
  return steps_left > 0 || !call.meter.goes_on();
}

// Programs for 0.2.0 may read only the first page. So that has all matches, unless COUNT asks for fewer members, or a
// limit is in the way that smaller pages avoid. As in Redis, COUNT does not divide a small collection.
std::optional<Collection> all_matches(Call& call, Members& members, const ScanOptions& options) {
  if (!members.is_paged()) return std::nullopt;  // Its only page has them.
  const bool wants_pages = options.count && *options.count < members.size();
  std::optional<Collection> all =
      members.all_within(wants_pages ? limits::flat_bytes_max : limits::ordered_collection_bytes_max);
  if (!all || !keep_matching(call, *all, options.pattern, matching_steps_max / 2)) return std::nullopt;
  const std::size_t elements = all->size() * (members.shape() == Shape::set ? 1 : 2);
  if (call.script != nullptr && elements > whole_page_elements_max) return std::nullopt;
  return all;
}

// Some programs scan only once, with a large COUNT. So each page looks that far.
template <class Kind>
MemberPage scanned_page(Call& call, Kind& members, std::uint64_t cursor, const ScanOptions& options) {
  if constexpr (std::is_same_v<Kind, Members>) {
    if (auto all = cursor == 0 ? all_matches(call, members, options) : std::nullopt) return {std::move(*all)};
  }
  constexpr std::size_t count_default = 10;  // Redis has the same.
  constexpr std::size_t step = ScanBound::usual_members;
  const std::size_t wanted = std::min<std::size_t>(options.count.value_or(count_default), members.size() + 1);
  const std::size_t count = call.meter.scans.grant(wanted);
  MemberPage page{{}, cursor};
  for (std::size_t covered = 0; covered < count && call.spend(); covered += step) {
    MemberPage next = members.scan(page.cursor, std::min(count - covered, step));
    if (!keep_matching(call, next.members, options.pattern, matching_steps_max)) {
      call.meter.refuse("ERR the pattern needs more than " + std::to_string(matching_steps_max) +
                        " steps for one page");
    }
    std::ranges::move(next.members, std::back_inserter(page.members));
    page.cursor = next.cursor;
    if (page.cursor == 0) break;
  }
  return page;
}

void reply_scanned(Call& call, const MemberPage& page, Shape shape) {
  call.reply.array(2);
  call.reply.bulk(std::to_string(page.cursor));
  call.reply.array(page.members.size() * (shape == Shape::set ? 1 : 2));
  for (const CollectionMember& member : page.members) {
    if (!call.spend()) return;
    call.reply.bulk(member.name);
    if (shape == Shape::hash) call.reply.bulk(member.value);
    if (shape == Shape::sorted_set) call.reply.bulk(double_text(score_in(member.value)));
  }
}

}  // namespace

std::optional<Members> members_of(Call& call, Shape shape, std::size_t i) {
  return if_usable(call, Members(call.view, call.key(i), shape));
}

std::optional<List> list_of(Call& call, std::size_t i) { return if_usable(call, List(call.view, call.key(i))); }

std::optional<SortedSet> sorted_set_of(Call& call, std::size_t i) {
  return if_usable(call, SortedSet(call.view, call.key(i)));
}

std::optional<Stream> stream_of(Call& call, std::size_t i) { return if_usable(call, Stream(call.view, call.key(i))); }

bool elements_fit(Call& call, Arguments elements) {
  return std::ranges::all_of(elements, [&call](std::string_view element) { return call.fits(element.size()); });
}

void store_result(Call& call, Shape shape, Collection members) {
  const std::size_t count = members.size();
  if (!call.affords(count * row_of(shape).trees)) return;
  const bool replaces = call.entry().live;
  if (!add_members(call.view, call.key(0), shape, std::move(members), Container::Start::empty)) return;
  if (count > 0) call.notify(shape == Shape::set ? events::set : events::sorted_set, in_lower_case(call.arguments[0]));
  if (count == 0 && replaces) call.notify(events::generic, "del");
  call.reply.integer(count);
}

std::optional<std::uint64_t> count_in(Call& call, std::string_view argument, std::string_view error) {
  const std::int64_t count = parse_counter(argument).value_or(-1);
  if (count >= 0) return count;
  call.reply.error(error);
  return std::nullopt;
}

std::optional<std::int64_t> signed_count_in(Call& call, std::string_view argument) {
  const std::optional<std::int64_t> count = parse_counter(argument);
  if (count && *count != std::numeric_limits<std::int64_t>::min()) return count;
  call.reply.error(count ? "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807"
                         : not_an_integer);
  return std::nullopt;
}

RankRange range_between(std::int64_t first, std::int64_t last, std::uint64_t size) noexcept {
  const auto length = static_cast<std::int64_t>(size);
  first = std::max<std::int64_t>(first < 0 ? first + length : first, 0);
  last = std::min(last < 0 ? last + length : last, length - 1);
  if (first > last) return {};
  return {static_cast<std::uint64_t>(first), static_cast<std::uint64_t>(last - first + 1)};
}

RankRange range_at_end(Direction direction, std::uint64_t count, std::uint64_t size) noexcept {
  count = std::min(count, size);
  return {direction == Direction::forward ? 0 : size - count, count};
}

// ---- commands that say how many keys follow

void add_counted_keys(Arguments arguments, std::size_t count_at, Needs each, KeyUses& uses) {
  const std::int64_t count = parse_counter(arguments[count_at]).value_or(0);
  if (std::cmp_greater(count, arguments.size() - count_at - 1)) return;
  for (std::size_t i = 0; std::cmp_less(i, count); ++i) uses.push_back({count_at + 1 + i, each});
}

void keys_of_multi_pop(Arguments arguments, KeyUses& uses) { add_counted_keys(arguments, 1, needs::update, uses); }

void keys_of_blocking_multi_pop(Arguments arguments, KeyUses& uses) {
  add_counted_keys(arguments, 2, needs::update, uses);
}

std::optional<MultiPop> parse_multi_pop(Call& call, std::string_view front, std::string_view back,
                                        std::size_t count_at) {
  const auto refuse = [&call](std::string_view error) {
    call.reply.error(error);
    return std::nullopt;
  };
  if (parse_counter(call.arguments[count_at]).value_or(0) <= 0) return refuse("ERR numkeys should be greater than 0");
  Options options(call.arguments, count_at + 1 + call.key_count());
  MultiPop pop;
  if (call.key_count() == 0) return refuse(syntax_error);
  if (options.take(back)) {
    pop.direction = Direction::backward;
  } else if (!options.take(front)) {
    return refuse(syntax_error);
  }
  if (const std::optional<std::string_view> given = options.take_value("count")) {
    const std::int64_t count = parse_counter(*given).value_or(0);
    if (count <= 0) return refuse("ERR count should be greater than 0");
    pop.count = static_cast<std::uint64_t>(count);
  }
  if (options.has_more()) return refuse(syntax_error);
  return pop;
}

// ---- answers

void sort_if_few_integers(Collection& members) {
  const auto number_of = [](const CollectionMember& member) { return parse_counter(member.name); };
  const auto is_integer = [&](const CollectionMember& member) { return number_of(member).has_value(); };
  if (members.size() <= sorted_integers_max && std::ranges::all_of(members, is_integer)) {
    std::ranges::sort(members, {}, number_of);
  }
}

void reply_names(Call& call, const Collection& members) {
  for (const CollectionMember& member : members) {
    if (!call.spend()) return;
    call.reply.bulk(member.name);
  }
}

void reply_score(Call& call, double score) { call.reply.decimal(double_text(score)); }

void reply_with_values(Call& call, const Collection& members, Shape shape, bool in_pairs) {
  call.reply.array(members.size() * (in_pairs ? 1 : 2));
  for (const CollectionMember& member : members) {
    if (!call.spend()) return;
    if (in_pairs) call.reply.array(2);
    call.reply.bulk(member.name);
    shape == Shape::sorted_set ? reply_score(call, score_in(member.value)) : call.reply.bulk(member.value);
  }
}

// ---- whole commands

void count_members(Call& call, Shape shape) {
  with_named_members(call, shape, [&call](const Container& members) { call.reply.integer(members.size()); });
}

void has_member(Call& call, Shape shape) {
  if (auto members = members_of(call, shape)) call.reply.integer(members->find(call.arguments[2]).has_value());
}

void remove_members(Call& call, Shape shape) {
  auto members = members_of(call, shape);
  if (!members) return;
  const std::size_t removed = members->erase(call.arguments.subspan(2));
  members->save();
  if (removed > 0) shape == Shape::hash ? call.notify(events::hash, "hdel") : call.notify(events::set, "srem");
  call.reply.integer(removed);
}

void scan_members(Call& call, Shape shape) {
  const std::optional<std::uint64_t> cursor = parse_cursor(call.arguments[2], call.reply);
  if (!cursor) return;
  with_named_members(call, shape, [&](auto& members) {
    // As Redis, it does not look at the options for a key that does not exist.
    const auto options = parse_scan_options(members.empty() ? Arguments() : call.arguments.subspan(3),
                                            shape == Shape::hash ? Scanned::fields : Scanned::members, call.reply);
    if (!options || !is_usable_pattern(options->pattern, call)) return;
    MemberPage page = scanned_page(call, members, *cursor, *options);
    if (shape == Shape::set) sort_if_few_integers(page.members);
    if (call.spend()) reply_scanned(call, page, options->omits_values ? Shape::set : shape);
  });
}

void random_members(Call& call, Shape shape, std::string_view with_values) {
  const bool has_count = call.arguments.size() > 2;
  Options options(call.arguments, 3);
  const bool wants_values = !with_values.empty() && options.take(with_values);
  if (with_values.empty() && options.has_more()) return call.reply.error(syntax_error);
  const std::optional<std::int64_t> count = has_count ? call.integer(2) : 1;
  if (!count) return;
  if (*count < -repetitions_max) {
    return call.refuse("ERR value is out of range: a count with repetitions may be " + std::to_string(repetitions_max));
  }
  if (options.has_more()) return call.reply.error(syntax_error);
  if (wants_values && *count > std::numeric_limits<std::int64_t>::max() / 2) {
    return call.reply.error("ERR value is out of range");
  }
  with_named_members(call, shape, [&](auto& members) {
    if (*count > 0 && !call.expects(std::min(static_cast<std::uint64_t>(*count), members.size()))) return;
    Collection picked = members.pick(*count);
    if (shape == Shape::set && std::cmp_greater_equal(*count, members.size())) sort_if_few_integers(picked);
    if (!has_count) return picked.empty() ? call.reply.null() : call.reply.bulk(picked.front().name);
    if (wants_values) return reply_with_values(call, picked, shape, call.reply.is_resp3());
    call.reply.array(picked.size());
    reply_names(call, picked);
  });
}

}  // namespace armazem::resp
