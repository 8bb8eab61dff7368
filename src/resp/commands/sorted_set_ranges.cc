// Sorted sets: the commands that count, read, copy or remove a range.
#include <algorithm>
#include <array>
#include <optional>

#include "core/counter_text.h"
#include "resp/commands/collections.h"
#include "resp/commands/options.h"
#include "resp/commands/score_ranges.h"
#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

using RangeBy = MemberRange::By;

template <RangeBy by>
void count_range(Call& call) {
  const auto range = MemberRange::parse(call, by, call.arguments[2], call.arguments[3]);
  auto set = range ? sorted_set_of(call) : std::nullopt;
  if (range && set) call.reply.integer(range->in(*set).count);
}

// Each member must also leave the tree of names, unless all of them go.
template <RangeBy by>
void remove_range(Call& call) {
  const auto range = MemberRange::parse(call, by, call.arguments[2], call.arguments[3]);
  auto set = range ? sorted_set_of(call) : std::nullopt;
  if (!range || !set) return;
  const RankRange removed = range->in(*set);
  if (removed.count < set->size() && !call.affords(removed.count)) return;
  set->erase(removed);
  set->save();
  if (removed.count > 0) call.notify(events::sorted_set, in_lower_case(call.arguments[0]));
  call.reply.integer(removed.count);
}

// The older commands fix `by` and `direction`. ZRANGE and ZRANGESTORE take them as options.
struct RangeRequest {
  std::optional<RangeBy> by = {};
  std::optional<Direction> direction = {};
  bool stores = false;
  bool with_scores = false;
  std::int64_t offset = 0;
  std::int64_t limit = -1;  // A negative one means all.

  // Returns the error, if there is one.
  [[nodiscard]] std::optional<std::string_view> take_options(Options options) {
    while (options.has_more()) {
      if (!stores && options.take_flag("withscores", with_scores)) continue;
      if (const std::optional<Arguments> numbers = options.take_values("limit", 2)) {
        const std::optional<std::int64_t> skipped = parse_counter(numbers->front());
        const std::optional<std::int64_t> count = parse_counter(numbers->back());
        if (!skipped || !count) return not_an_integer;
        offset = *skipped;
        limit = *count;
      } else if (!direction && options.take("rev")) {
        direction = Direction::backward;
      } else if (!by && options.take("bylex")) {
        by = RangeBy::name;
      } else if (!by && options.take("byscore")) {
        by = RangeBy::score;
      } else {
        return syntax_error;
      }
    }
    if (limit != -1 && by.value_or(RangeBy::rank) == RangeBy::rank) {
      return "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX";
    }
    if (with_scores && by == RangeBy::name)
      return "ERR syntax error, WITHSCORES not supported in combination with BYLEX";
    return std::nullopt;
  }

  [[nodiscard]] RankRange limited(RankRange all) const noexcept {
    if (offset < 0) return {};
    const std::uint64_t skipped = std::min(static_cast<std::uint64_t>(offset), all.count);
    const std::uint64_t count = std::min(static_cast<std::uint64_t>(limit), all.count - skipped);
    return {direction == Direction::backward ? all.first + all.count - skipped - count : all.first + skipped, count};
  }
};

void answer_range(Call& call, RangeRequest request) {
  const std::size_t source = request.stores ? 1 : 0;
  if (const auto error = request.take_options({call.arguments, source + 4})) return call.reply.error(*error);
  const RangeBy by = request.by.value_or(RangeBy::rank);
  const Direction direction = request.direction.value_or(Direction::forward);
  const bool max_is_first = direction == Direction::backward && by != RangeBy::rank;
  const auto range = MemberRange::parse(call, by, call.arguments[source + (max_is_first ? 3 : 2)],
                                        call.arguments[source + (max_is_first ? 2 : 3)]);
  auto set = range ? sorted_set_of(call, source) : std::nullopt;
  if (!range || !set) return;
  const RankRange all = range->in(*set, direction);
  const RankRange wanted = by == RangeBy::rank ? all : request.limited(all);
  if (request.stores) {
    if (call.affords(wanted.count)) store_result(call, Shape::sorted_set, set->read(wanted));
    return;
  }
  if (!call.expects(wanted.count)) return;
  const Collection members = set->read(wanted, direction);
  if (request.with_scores) return reply_with_values(call, members, Shape::sorted_set, call.reply.is_resp3());
  call.reply.array(members.size());
  reply_names(call, members);
}

void zrange(Call& call) { answer_range(call, {}); }
void zrangestore(Call& call) { answer_range(call, {.stores = true}); }

template <RangeBy by, Direction direction>
void fixed_range(Call& call) {
  answer_range(call, {by, direction});
}

constexpr auto range_rows = std::to_array<Command>({
    {"zcount", 4, one_key(needs::read), count_range<RangeBy::score>},
    {"zlexcount", 4, one_key(needs::read), count_range<RangeBy::name>},
    {"zrange", -4, one_key(needs::read), zrange},
    {"zrangebylex", -4, one_key(needs::read), fixed_range<RangeBy::name, Direction::forward>},
    {"zrangebyscore", -4, one_key(needs::read), fixed_range<RangeBy::score, Direction::forward>},
    {"zrangestore", -5, two_keys(needs::write, needs::read), zrangestore},
    {.name = "zremrangebylex",
     .arity = 4,
     .keys = one_key(needs::edit),
     .on_data = remove_range<RangeBy::name>,
     .flags = flags::trims},
    {.name = "zremrangebyrank",
     .arity = 4,
     .keys = one_key(needs::edit),
     .on_data = remove_range<RangeBy::rank>,
     .flags = flags::trims},
    {.name = "zremrangebyscore",
     .arity = 4,
     .keys = one_key(needs::edit),
     .on_data = remove_range<RangeBy::score>,
     .flags = flags::trims},
    {"zrevrange", -4, one_key(needs::read), fixed_range<RangeBy::rank, Direction::backward>},
    {"zrevrangebylex", -4, one_key(needs::read), fixed_range<RangeBy::name, Direction::backward>},
    {"zrevrangebyscore", -4, one_key(needs::read), fixed_range<RangeBy::score, Direction::backward>},
});

}  // namespace

std::span<const Command> sorted_set_range_commands() { return range_rows; }

}  // namespace armazem::resp
