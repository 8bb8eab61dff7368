// Sorted sets: the commands for single members, and for both ends.
#include <array>
#include <cmath>
#include <optional>

#include "resp/commands/blocking_pop.h"
#include "resp/commands/collections.h"
#include "resp/commands/options.h"
#include "resp/commands/score_ranges.h"
#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

// ---- reading

void reply_score_of(Call& call, SortedSet& set, std::string_view name) {
  const std::optional<double> score = set.score(name);
  score ? reply_score(call, *score) : call.reply.null();
}

void zscore(Call& call) {
  if (auto set = sorted_set_of(call)) reply_score_of(call, *set, call.arguments[2]);
}

void zmscore(Call& call) {
  auto set = sorted_set_of(call);
  if (!set) return;
  call.reply.array(call.arguments.size() - 2);
  for (const std::string_view name : call.arguments.subspan(2)) {
    if (call.spend()) reply_score_of(call, *set, name);
  }
}

template <Direction direction>
void zrank(Call& call) {
  if (call.arguments.size() > 4) return call.reply.error(arity_error(in_lower_case(call.arguments[0])));
  const bool with_score = call.arguments.size() == 4;
  if (with_score && !is_word(call.arguments[3], "withscore")) return call.reply.error(syntax_error);
  auto set = sorted_set_of(call);
  if (!set) return;
  const std::optional<double> score = set->score(call.arguments[2]);
  if (!score) return with_score ? call.reply.null_array() : call.reply.null();
  const std::uint64_t rank = set->rank_at(*score, call.arguments[2], SortedSet::Side::before);
  if (with_score) call.reply.array(2);
  call.reply.integer(direction == Direction::forward ? rank : set->size() - 1 - rank);
  if (with_score) reply_score(call, *score);
}

void zcard(Call& call) { count_members(call, Shape::sorted_set); }
void zscan(Call& call) { scan_members(call, Shape::sorted_set); }
void zrandmember(Call& call) { random_members(call, Shape::sorted_set, "withscores"); }

// ---- adding

struct AddOptions {
  bool if_absent = false;
  bool if_present = false;
  bool if_greater = false;
  bool if_less = false;
  bool counts_changes = false;
  bool increments = false;

  // Returns the error if they contradict each other, or the arguments that follow them.
  [[nodiscard]] std::optional<std::string_view> mistake(Arguments pairs) const noexcept {
    if (pairs.empty() || pairs.size() % 2 != 0) return syntax_error;
    if (if_absent && if_present) return "ERR XX and NX options at the same time are not compatible";
    if ((if_absent && (if_greater || if_less)) || (if_greater && if_less)) {
      return "ERR GT, LT, and/or NX options at the same time are not compatible";
    }
    if (increments && pairs.size() > 2) return "ERR INCR option supports a single increment-element pair";
    return std::nullopt;
  }
  [[nodiscard]] bool allows_change(double old, double score) const noexcept {
    return (!if_greater || score > old) && (!if_less || score < old);
  }
};

void increment(Call& call, SortedSet& set, const AddOptions& options, std::string_view name, double amount) {
  const std::optional<double> old = set.score(name);
  if (old ? options.if_absent : options.if_present) return call.reply.null();
  const double score = old.value_or(0) + amount;
  if (std::isnan(score)) return call.reply.error("ERR resulting score is not a number (NaN)");
  if (old && !options.allows_change(*old, score)) return call.reply.null();
  set.put(name, old, score);
  set.save();
  if (old != score) call.notify(events::sorted_set, "zincr");
  reply_score(call, score);
}

void add_pairs(Call& call, const AddOptions& options, Arguments pairs) {
  boost::container::small_vector<double, 4> scores;
  for (std::size_t i = 0; i < pairs.size(); i += 2) {
    const std::optional<double> score = parse_score(pairs[i]);
    if (!score) return call.reply.error(not_a_float);
    scores.push_back(*score);
  }
  auto set = sorted_set_of(call);
  if (!set || !elements_fit(call, pairs)) return;
  if (options.increments) return increment(call, *set, options, pairs[1], scores.front());
  std::size_t counted = 0;
  bool has_changed = false;
  for (std::size_t i = 0; i < scores.size(); ++i) {
    if (!call.spend()) return;
    const std::string_view name = pairs[2 * i + 1];
    const std::optional<double> old = set->score(name);
    if (old ? options.if_absent || !options.allows_change(*old, scores[i]) : options.if_present) continue;
    counted += !old || (options.counts_changes && *old != scores[i]) ? 1 : 0;
    has_changed = has_changed || old != scores[i];
    set->put(name, old, scores[i]);
  }
  set->save();
  if (has_changed) call.notify(events::sorted_set, "zadd");
  call.reply.integer(counted);
}

void zadd(Call& call) {
  AddOptions options;
  Options given(call.arguments, 2);
  while (given.take_flag("nx", options.if_absent) || given.take_flag("xx", options.if_present) ||
         given.take_flag("gt", options.if_greater) || given.take_flag("lt", options.if_less) ||
         given.take_flag("ch", options.counts_changes) || given.take_flag("incr", options.increments)) {
  }
  const Arguments pairs = call.arguments.subspan(given.position());
  if (const std::optional<std::string_view> error = options.mistake(pairs)) return call.reply.error(*error);
  add_pairs(call, options, pairs);
}

void zincrby(Call& call) { add_pairs(call, {.increments = true}, call.arguments.subspan(2)); }

// ---- removing

void zrem(Call& call) {
  auto set = sorted_set_of(call);
  if (!set) return;
  std::size_t removed = 0;
  for (const std::string_view name : call.arguments.subspan(2)) {
    if (!call.spend()) return;
    removed += set->erase(name) ? 1 : 0;
  }
  set->save();
  if (removed > 0) call.notify(events::sorted_set, "zrem");
  call.reply.integer(removed);
}

void erase_popped(Call& call, SortedSet& set, Direction end, RankRange range, std::size_t key) {
  set.erase(range);
  set.save();
  if (range.count > 0) call.notify(events::sorted_set, end == Direction::forward ? "zpopmin" : "zpopmax", key);
}

void pop_members(Call& call, SortedSet& set, Direction end, std::uint64_t count, bool in_pairs, std::size_t key = 0) {
  const RankRange range = range_at_end(end, count, set.size());
  if (!call.expects(range.count) || !call.affords(range.count)) return;
  reply_with_values(call, set.read(range, end), Shape::sorted_set, in_pairs);
  erase_popped(call, set, end, range, key);
}

template <Direction end>
void zpop(Call& call) {
  if (call.arguments.size() > 3) return call.reply.error(syntax_error);
  const bool has_count = call.arguments.size() == 3;
  const std::optional<std::uint64_t> count = has_count ? count_in(call, call.arguments[2], must_be_positive) : 1;
  auto set = count ? sorted_set_of(call) : std::nullopt;
  if (count && set) pop_members(call, *set, end, *count, has_count && call.reply.is_resp3());
}

void zmpop(Call& call) {
  const std::optional<MultiPop> given = parse_multi_pop(call, "min", "max");
  if (!given) return;
  for (std::size_t i = 0; i < call.key_count(); ++i) {
    auto set = sorted_set_of(call, i);
    if (!set) return;
    if (set->empty()) continue;
    call.reply.array(2);
    call.reply.bulk(call.arguments[2 + i]);
    return pop_members(call, *set, given->direction, given->count, true, i);
  }
  call.reply.null_array();
}

// ---- waiting for a member

template <Direction end>
void blocking_zpop(Call& call) {
  if (!read_timeout_in_seconds(call, call.arguments.back())) return;
  pop_or_wait(call, {Shape::sorted_set, end, 1}, sorted_set_of, [&call](SortedSet& set, std::size_t key) {
    const RankRange range = range_at_end(end, 1, set.size());
    call.reply.array(3);
    call.reply.bulk(call.arguments[1 + key]);
    for (const CollectionMember& member : set.read(range, end)) {
      call.reply.bulk(member.name);
      reply_score(call, score_in(member.value));
    }
    erase_popped(call, set, end, range, key);
  });
}

void bzmpop(Call& call) {
  const std::optional<MultiPop> given = parse_multi_pop(call, "min", "max", 2);
  if (!given || !read_timeout_in_seconds(call, call.arguments[1])) return;
  const BlockingPop wanted{Shape::sorted_set, given->direction, given->count};
  pop_or_wait(call, wanted, sorted_set_of, [&](SortedSet& set, std::size_t key) {
    call.reply.array(2);
    call.reply.bulk(call.arguments[3 + key]);
    pop_members(call, set, wanted.end, wanted.count, true, key);
  });
}

// With INCR, the answer reveals the score.
void keys_of_zadd(Arguments arguments, KeyUses& uses) {
  for (std::size_t i = 2; i < arguments.size() && !parse_score(arguments[i]); ++i) {
    if (is_word(arguments[i], "incr")) uses.front().needs = needs::update;
  }
}

constexpr auto sorted_set_rows = std::to_array<Command>({
    {.name = "bzmpop",
     .arity = -5,
     .on_data = bzmpop,
     .adjust_keys = keys_of_blocking_multi_pop,
     .flags = blocking_pop_flags},
    {.name = "bzpopmax",
     .arity = -3,
     .keys = keys_before_timeout,
     .on_data = blocking_zpop<Direction::backward>,
     .flags = blocking_pop_flags},
    {.name = "bzpopmin",
     .arity = -3,
     .keys = keys_before_timeout,
     .on_data = blocking_zpop<Direction::forward>,
     .flags = blocking_pop_flags},
    {.name = "zadd", .arity = -4, .keys = one_key(needs::edit), .on_data = zadd, .adjust_keys = keys_of_zadd},
    {"zcard", 2, one_key(needs::read), zcard},
    {"zincrby", 4, one_key(needs::update), zincrby},
    {.name = "zmpop",
     .arity = -4,
     .on_data = zmpop,
     .adjust_keys = keys_of_multi_pop,
     .flags = flags::writes | flags::pops},
    {"zmscore", -3, one_key(needs::read), zmscore},
    {.name = "zpopmax",
     .arity = -2,
     .keys = one_key(needs::update),
     .on_data = zpop<Direction::backward>,
     .flags = flags::pops},
    {.name = "zpopmin",
     .arity = -2,
     .keys = one_key(needs::update),
     .on_data = zpop<Direction::forward>,
     .flags = flags::pops},
    {"zrandmember", -2, one_key(needs::read), zrandmember},
    {"zrank", -3, one_key(needs::read), zrank<Direction::forward>},
    {.name = "zrem", .arity = -3, .keys = one_key(needs::edit), .on_data = zrem, .flags = flags::pops},
    {"zrevrank", -3, one_key(needs::read), zrank<Direction::backward>},
    {"zscan", -3, one_key(needs::read), zscan},
    {"zscore", 3, one_key(needs::read), zscore},
});

}  // namespace

std::span<const Command> sorted_set_commands() { return sorted_set_rows; }

}  // namespace armazem::resp
