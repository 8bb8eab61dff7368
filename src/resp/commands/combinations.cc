// Intersections, unions and differences of sets and of sorted sets. For the latter, a set is a sorted set whose scores
// are all 1. Only one source is open at a time, so memory does not grow with their number.
#include <algorithm>
#include <array>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cmath>
#include <optional>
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
// Searching a source for one name costs about as much as visiting this many of its members.
constexpr std::size_t visits_per_search = 4;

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
  // The walk ends when `visit` returns false.
  void walk(Extent extent, const auto& visit) {
    if (set_) set_->walk_names(extent, [&visit](CollectionMember member) { return visit(Scored{member.name, 1}); });
    if (!sorted_) return;
    sorted_->walk_names(
        extent, [&visit](CollectionMember member) { return visit(Scored{member.name, score_in(member.value)}); });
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
    if (limit_ != 0) return answer_limited_count();
    if (!combine(sources_.front().size)) return;
    index_of_ = Index();
    if (product_ == Product::count) return call_.reply.integer(result_.size());
    shape_ == Shape::set ? answer_set() : answer_sorted_set();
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

  // It takes only this many members of the first source.
  bool combine(std::uint64_t first_members) {
    result_.clear();
    for (const Source& source : sources_) {
      Operand operand;
      if (!operand.open(call_, source.key, shape_)) return false;
      const bool is_first = &source == &sources_.front();
      const bool adds = is_first || how_ == Combination::set_union;
      if (adds ? !add(operand, source.weight, is_first ? first_members : source.size)
               : !filter(operand, source.weight)) {
        return false;
      }
    }
    return true;
  }

  // Each try takes more members of the first source, so all tries together cost little more than the last.
  void answer_limited_count() {
    constexpr std::uint64_t growth = 8;
    const std::uint64_t all = sources_.front().size;
    for (std::uint64_t taken = std::min(all, 3 * std::min(all, limit_));; taken = std::min(all, taken * growth)) {
      if (!combine(taken)) return;
      if (result_.size() >= limit_ || taken == all || call_.view.workspace().is_void()) break;
    }
    call_.reply.integer(std::min<std::uint64_t>(result_.size(), limit_));
  }

  bool add(Operand& operand, double weight, std::uint64_t count) {
    if (!call_.affords(count, gathered_member_work)) return false;
    if (how_ == Combination::set_union && !call_.view.workspace().is_void()) index_of_.reserve(count);
    operand.walk(count < operand.size() ? Extent::may_stop_early : Extent::whole, [&](Scored member) {
      if (count-- == 0 || !call_.spend(member.name.size() / hashed_bytes_per_work)) return false;
      member.score = number_or_zero(member.score * weight);
      if (how_ == Combination::set_union) {
        const auto [found, is_new] = index_of_.try_emplace(member.name, result_.size());
        if (!is_new) {
          result_[found->second].score = aggregated(result_[found->second].score, member.score);
          return true;
        }
      }
      result_.push_back(member);
      return true;
    });
    return call_.spend();
  }

  bool filter(Operand& operand, double weight) {
    if (operand.size() == 0 && how_ == Combination::difference) return true;
    std::vector<bool> is_found(result_.size());
    const auto note_found = [&](std::size_t index, double score) {
      if (!is_found[index]) result_[index].score = aggregated(result_[index].score, score * weight);
      is_found[index] = true;
    };
    const auto spend_on = [this](std::string_view name) {
      return call_.spend(gathered_member_work + name.size() / hashed_bytes_per_work);
    };
    if (operand.size() <= result_.size() * visits_per_search && index_result()) {
      operand.walk(Extent::whole, [&](Scored member) {
        if (const auto found = index_of_.find(member.name); found != index_of_.end()) {
          note_found(found->second, member.score);
        }
        return spend_on(member.name);
      });
    } else {
      for (std::size_t i = 0; i < result_.size() && spend_on(result_[i].name); ++i) {
        if (const std::optional<double> score = operand.score(result_[i].name)) note_found(i, *score);
      }
    }
    std::size_t kept = 0;
    for (std::size_t i = 0; i < result_.size(); ++i) {
      if (is_found[i] == (how_ == Combination::intersection)) result_[kept++] = result_[i];
    }
    result_.resize(kept);
    return call_.spend();
  }

  // Returns false if a name is there twice, as it can be in a flat sorted set that came through HTTP.
  bool index_result() {
    index_of_.clear();
    index_of_.reserve(result_.size());
    for (std::size_t i = 0; i < result_.size(); ++i) {
      const std::string_view name = result_[i].name;
      if (!call_.spend(name.size() / hashed_bytes_per_work) || !index_of_.try_emplace(name, i).second) return false;
    }
    return true;
  }

  void answer_set() {
    Collection members;
    members.reserve(result_.size());
    for (const Scored& member : std::exchange(result_, {})) members.push_back({member.name});
    if (product_ == Product::stored) return store_result(call_, shape_, std::move(members));
    sort_by_name(members);
    sort_if_few_integers(members);
    call_.reply.set(members.size());
    reply_names(call_, members);
  }

  void answer_sorted_set() {
    std::ranges::sort(result_, [](const Scored& a, const Scored& b) {
      return a.score != b.score ? a.score < b.score : a.name < b.name;
    });
    std::vector<ScoreBytes> scores;
    scores.reserve(result_.size());  // The members point into it.
    Collection members;
    members.reserve(result_.size());
    for (const Scored& member : result_) {
      const ScoreBytes& score = scores.emplace_back(score_bytes(member.score));
      members.push_back({member.name, {score.data(), score.size()}});
    }
    result_ = std::vector<Scored>();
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
  using Index = boost::unordered_flat_map<std::string_view, std::size_t, TextHash>;
  Index index_of_;  // It finds names in the result.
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
