// Intersections, unions and differences of sets and of sorted sets. For the latter, a set is a sorted set whose scores
// are all 1. Only one source is open at a time, so memory does not grow with their number.
#include <algorithm>
#include <array>
#include <cmath>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "core/counter_text.h"
#include "core/seeded_hash.h"
#include "resp/commands/collections.h"
#include "resp/commands/options.h"
#include "resp/commands/score_ranges.h"
#include "resp/protocol/words.h"

namespace armazem::resp {
namespace {

enum class Combination : std::uint8_t { intersection, set_union, difference };
enum class Product : std::uint8_t { members, stored, count };
enum class Aggregate : std::uint8_t { sum, min, max };

constexpr std::size_t gathered_member_work = 128;  // It is hashed or sorted.
constexpr std::size_t hashed_bytes_per_work = 2;

struct Scored {
  std::string_view name;
  double score = 0;
};

// One key of the command, while it is read.
class Operand {
 public:
  // If it returns false, the command has answered or exceeded a limit.
  [[nodiscard]] bool open(Call& call, std::size_t key, Shape shape) {
    if (shape == Shape::set || call.entry(key).content_type == set_content_type) {
      set_ = members_of(call, Shape::set, key);
    } else {
      sorted_ = sorted_set_of(call, key);
    }
    return set_ || sorted_;
  }
  [[nodiscard]] std::uint64_t size() const noexcept {
    if (set_) return set_->size();
    return sorted_ ? sorted_->size() : 0;
  }
  [[nodiscard]] std::optional<double> score(std::string_view name) {
    if (sorted_) return sorted_->score(name);
    return set_ && set_->find(name) ? std::optional(1.0) : std::nullopt;
  }
  [[nodiscard]] std::vector<Scored> all() {
    std::vector<Scored> found;
    if (set_) {
      for (const CollectionMember& member : set_->all()) found.push_back({member.name, 1});
    } else if (sorted_) {
      for (const CollectionMember& member : sorted_->read({0, size()}))
        found.push_back({member.name, score_in(member.value)});
    }
    return found;
  }

 private:
  std::optional<Members> set_;
  std::optional<SortedSet> sorted_;
};

double number_or_zero(double score) noexcept { return std::isnan(score) ? 0 : score; }

// If a method returns false, the command has answered or exceeded a limit.
class Combiner {
 public:
  Combiner(Call& call, Shape shape, Combination how, Product product) noexcept
      : call_(call), shape_(shape), how_(how), product_(product) {}

  [[nodiscard]] bool check_sources() {
    for (std::size_t key = product_ == Product::stored ? 1 : 0; key < call_.key_count(); ++key) {
      Operand operand;
      if (!operand.open(call_, key, shape_)) return false;
      sources_.push_back({key, operand.size()});
    }
    return true;
  }

  [[nodiscard]] bool take_options(Options options) {
    while (options.has_more()) {
      if (const std::optional<std::string_view> error = take_option(options)) {
        call_.reply.error(*error);
        return false;
      }
    }
    return true;
  }

  // As Redis, it begins with the smallest source. That decides how sums are rounded.
  void answer() {
    if (how_ != Combination::difference) std::ranges::stable_sort(sources_, {}, &Source::size);
    for (const Source& source : sources_) {
      Operand operand;
      if (!operand.open(call_, source.key, shape_)) return;
      const bool adds = how_ == Combination::set_union || &source == &sources_.front();
      if (adds ? !add(operand, source.weight) : !filter(operand, source.weight)) return;
    }
    if (product_ != Product::count) return shape_ == Shape::set ? answer_set() : answer_sorted_set();
    call_.reply.integer(limit_ == 0 ? result_.size() : std::min<std::uint64_t>(result_.size(), limit_));
  }

 private:
  struct Source {
    std::size_t key;
    std::uint64_t size;
    double weight = 1;
  };

  // Returns the error, if there is one.
  std::optional<std::string_view> take_option(Options& options) {
    if (product_ == Product::count) {
      const std::optional<std::string_view> given = options.take_value("limit");
      if (!given) return syntax_error;
      const std::int64_t limit = parse_counter(*given).value_or(-1);
      limit_ = static_cast<std::uint64_t>(limit);
      return limit < 0 ? std::optional<std::string_view>("ERR LIMIT can't be negative") : std::nullopt;
    }
    if (product_ == Product::members && options.take_flag("withscores", with_scores_)) return std::nullopt;
    if (how_ == Combination::difference) return syntax_error;
    if (const std::optional<Arguments> weights = options.take_values("weights", sources_.size())) {
      for (std::size_t i = 0; i < sources_.size(); ++i) {
        const std::optional<double> weight = parse_score((*weights)[i]);
        if (!weight) return "ERR weight value is not a float";
        sources_[i].weight = *weight;
      }
      return std::nullopt;
    }
    if (!options.take("aggregate")) return syntax_error;
    if (options.take("min")) {
      aggregate_ = Aggregate::min;
    } else if (options.take("max")) {
      aggregate_ = Aggregate::max;
    } else if (options.take("sum")) {
      aggregate_ = Aggregate::sum;
    } else {
      return syntax_error;
    }
    return std::nullopt;
  }

  [[nodiscard]] double aggregated(double so_far, double score) const noexcept {
    if (aggregate_ == Aggregate::sum) return number_or_zero(so_far + score);
    return aggregate_ == Aggregate::min ? std::min(so_far, score) : std::max(so_far, score);
  }

  bool add(Operand& operand, double weight) {
    if (!call_.affords(operand.size(), gathered_member_work)) return false;
    for (const Scored& member : operand.all()) {
      if (!call_.spend(member.name.size() / hashed_bytes_per_work)) return false;
      const double score = number_or_zero(member.score * weight);
      if (how_ == Combination::set_union) {
        const auto [found, is_new] = index_of_.try_emplace(member.name, result_.size());
        if (!is_new) {
          result_[found->second].score = aggregated(result_[found->second].score, score);
          continue;
        }
      }
      result_.push_back({member.name, score});
    }
    return true;
  }

  bool filter(Operand& operand, double weight) {
    if (operand.size() == 0 && how_ == Combination::difference) return true;
    std::size_t kept = 0;
    for (Scored member : result_) {
      if (!call_.spend(gathered_member_work + member.name.size() / hashed_bytes_per_work)) return false;
      const std::optional<double> score = operand.score(member.name);
      if (score) member.score = aggregated(member.score, *score * weight);
      if (score.has_value() == (how_ == Combination::intersection)) result_[kept++] = member;
    }
    result_.resize(kept);
    return true;
  }

  void answer_set() {
    Collection members;
    for (const Scored& member : result_) members.push_back({member.name});
    if (product_ == Product::stored) return store_result(call_, shape_, std::move(members));
    std::ranges::sort(members, {}, &CollectionMember::name);
    sort_if_few_integers(members);
    call_.reply.set(members.size());
    reply_names(call_, members);
  }

  void answer_sorted_set() {
    std::vector<ScoreBytes> scores;
    scores.reserve(result_.size());  // The members point into it.
    Collection members;
    for (const Scored& member : result_) {
      const ScoreBytes& score = scores.emplace_back(score_bytes(member.score));
      members.push_back({member.name, {score.data(), score.size()}});
    }
    std::ranges::sort(members, is_before_by_score);
    if (product_ == Product::stored) return store_result(call_, shape_, std::move(members));
    if (with_scores_) return reply_with_values(call_, members, shape_, call_.reply.is_resp3());
    call_.reply.array(members.size());
    reply_names(call_, members);
  }

  Call& call_;
  const Shape shape_;
  const Combination how_;
  const Product product_;
  Aggregate aggregate_ = Aggregate::sum;
  bool with_scores_ = false;
  std::uint64_t limit_ = 0;
  std::vector<Source> sources_;
  std::vector<Scored> result_;
  std::unordered_map<std::string_view, std::size_t, TextHash> index_of_;  // Only a union needs it.
};

// ---- sets

template <Combination how, Product product>
void combine_sets(Call& call) {
  Combiner combiner(call, Shape::set, how, product);
  if (combiner.check_sources()) combiner.answer();
}

void sintercard(Call& call) {
  if (parse_counter(call.arguments[1]).value_or(0) <= 0)
    return call.reply.error("ERR numkeys should be greater than 0");
  if (call.key_count() == 0) return call.reply.error("ERR Number of keys can't be greater than number of args");
  Combiner combiner(call, Shape::set, Combination::intersection, Product::count);
  if (combiner.take_options({call.arguments, 2 + call.key_count()}) && combiner.check_sources()) combiner.answer();
}

// ---- sorted sets

template <Combination how, Product product>
void combine_sorted_sets(Call& call) {
  const std::size_t targets = product == Product::stored ? 1 : 0;
  const std::optional<std::int64_t> count = call.integer(1 + targets);
  if (!count) return;
  if (*count < 1) {
    return call.reply.error("ERR at least 1 input key is needed for '" + in_lower_case(call.arguments[0]) +
                            "' command");
  }
  if (call.key_count() == targets) return call.reply.error(syntax_error);
  Combiner combiner(call, Shape::sorted_set, how, product);
  if (combiner.check_sources() && combiner.take_options({call.arguments, 2 + call.key_count()})) combiner.answer();
}

template <std::size_t count_at>
void counted_sources(Arguments arguments, KeyUses& uses) {
  add_counted_keys(arguments, count_at, needs::read, uses);
}

template <Combination how, Product product>
constexpr Command set_row(std::string_view name) {
  if (product == Product::stored) return {name, -3, {1, -1, 1, needs::write, needs::read}, combine_sets<how, product>};
  return {name, -2, all_keys(needs::read), combine_sets<how, product>};
}

template <Combination how, Product product>
constexpr Command sorted_set_row(std::string_view name) {
  constexpr bool stores = product == Product::stored;
  return {.name = name,
          .arity = stores ? -4 : -3,
          .keys = stores ? one_key(needs::write) : KeyPositions(),
          .on_data = combine_sorted_sets<how, product>,
          .adjust_keys = stores ? counted_sources<2> : counted_sources<1>};
}

constexpr auto set_combination_rows = std::to_array<Command>({
    set_row<Combination::difference, Product::members>("sdiff"),
    set_row<Combination::difference, Product::stored>("sdiffstore"),
    set_row<Combination::intersection, Product::members>("sinter"),
    {.name = "sintercard", .arity = -3, .on_data = sintercard, .adjust_keys = counted_sources<1>},
    set_row<Combination::intersection, Product::stored>("sinterstore"),
    set_row<Combination::set_union, Product::members>("sunion"),
    set_row<Combination::set_union, Product::stored>("sunionstore"),
});

constexpr auto sorted_set_combination_rows = std::to_array<Command>({
    sorted_set_row<Combination::difference, Product::members>("zdiff"),
    sorted_set_row<Combination::difference, Product::stored>("zdiffstore"),
    sorted_set_row<Combination::intersection, Product::members>("zinter"),
    sorted_set_row<Combination::intersection, Product::count>("zintercard"),
    sorted_set_row<Combination::intersection, Product::stored>("zinterstore"),
    sorted_set_row<Combination::set_union, Product::members>("zunion"),
    sorted_set_row<Combination::set_union, Product::stored>("zunionstore"),
});

}  // namespace

std::span<const Command> set_combination_commands() { return set_combination_rows; }
std::span<const Command> sorted_set_combination_commands() { return sorted_set_combination_rows; }

}  // namespace armazem::resp
