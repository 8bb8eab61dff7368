#include "resp/commands/places.h"

#include <array>
#include <charconv>
#include <utility>
#include <vector>

#include "resp/commands/collections.h"
#include "resp/commands/options.h"
#include "resp/commands/score_ranges.h"

namespace armazem::resp {
namespace {

constexpr std::size_t place_answer_work = 2'048;

// Returns the scores of triples of longitude, latitude and name, or nullopt if it has answered with an error.
std::optional<std::vector<double>> scores_of_places(Call& call, Arguments triples) {
  std::vector<double> scores;
  for (std::size_t i = 0; i < triples.size(); i += 3) {
    const std::optional<geo::Point> point = parse_point(call.reply, triples[i], triples[i + 1]);
    if (!point) return std::nullopt;
    scores.push_back(static_cast<double>(geo::score_of(*point)));
  }
  return scores;
}

void geoadd(Call& call) {
  bool if_absent = false;
  bool if_present = false;
  bool counts_changes = false;
  Options given(call.arguments, 2);
  while (given.take_flag("nx", if_absent) || given.take_flag("xx", if_present) ||
         given.take_flag("ch", counts_changes)) {
  }
  const Arguments triples = call.arguments.subspan(given.position());
  if (triples.empty() || triples.size() % 3 != 0 || (if_absent && if_present)) return call.reply.error(syntax_error);
  const std::optional<std::vector<double>> scores = scores_of_places(call, triples);
  if (!scores) return;
  auto places = sorted_set_of(call);
  if (!places || !elements_fit(call, triples)) return;
  std::size_t added = 0;
  std::size_t changed = 0;
  for (std::size_t i = 0; i < scores->size(); ++i) {
    if (!call.spend()) return;
    const std::string_view name = triples[3 * i + 2];
    const std::optional<double> old = places->score(name);
    if ((old ? if_absent : if_present) || old == (*scores)[i]) continue;
    places->put(name, old, (*scores)[i]);
    added += old ? 0 : 1;
    ++changed;
  }
  places->save();
  if (changed > 0) call.notify(events::sorted_set, "zadd");
  call.reply.integer(counts_changes ? changed : added);
}

// `answer` gets the point of each member that the command names, or nullopt.
template <class Answer>
void reply_for_each_place(Call& call, const Answer& answer) {
  auto places = sorted_set_of(call);
  if (!places) return;
  call.reply.array(call.arguments.size() - 2);
  for (const std::string_view name : call.arguments.subspan(2)) {
    if (!call.spend(place_answer_work)) return;
    const std::optional<double> score = places->score(name);
    answer(score ? std::optional(geo::point_of(*score)) : std::nullopt);
  }
}

void geopos(Call& call) {
  reply_for_each_place(call, [&call](std::optional<geo::Point> point) {
    point ? reply_point(call.reply, *point) : call.reply.null_array();
  });
}

void geohash(Call& call) {
  reply_for_each_place(call, [&call](std::optional<geo::Point> point) {
    point ? call.reply.bulk(geo::geohash_of(*point)) : call.reply.null();
  });
}

void geodist(Call& call) {
  if (call.arguments.size() > 5) return call.reply.error(syntax_error);
  const auto unit = parse_distance_unit(call.reply, call.arguments.size() == 5 ? call.arguments[4] : "m");
  if (!unit) return;
  auto places = sorted_set_of(call);
  if (!places) return;
  const std::optional<double> from = places->score(call.arguments[2]);
  const std::optional<double> to = places->score(call.arguments[3]);
  if (!from || !to) return call.reply.null();
  reply_distance(call.reply, geo::metres_between(geo::point_of(*from), geo::point_of(*to)) / *unit);
}

constexpr auto place_rows = std::to_array<Command>({
    {"geoadd", -5, one_key(needs::edit), geoadd},
    {"geodist", -4, one_key(needs::read), geodist},
    {"geohash", -2, one_key(needs::read), geohash},
    {"geopos", -2, one_key(needs::read), geopos},
});

}  // namespace

std::optional<geo::Point> parse_point(Reply& reply, std::string_view longitude, std::string_view latitude) {
  const std::optional<double> east = parse_score(longitude);
  const std::optional<double> north = parse_score(latitude);
  if (!east || !north) {
    reply.error(not_a_float);
    return std::nullopt;
  }
  if (const geo::Point point{*east, *north}; geo::is_valid(point)) return point;
  reply.error("ERR invalid longitude,latitude pair " + std::to_string(*east) + "," + std::to_string(*north));
  return std::nullopt;
}

std::optional<double> parse_distance_unit(Reply& reply, std::string_view name) {
  // The mile is that of Redis, which is 4 mm too short.
  constexpr auto units =
      std::to_array<std::pair<std::string_view, double>>({{"m", 1}, {"km", 1000}, {"ft", 0.3048}, {"mi", 1609.34}});
  for (const auto& [unit, metres] : units) {
    if (is_word(name, unit)) return metres;
  }
  reply.error("ERR unsupported unit provided. please use M, KM, FT, MI");
  return std::nullopt;
}

void reply_point(Reply& reply, geo::Point point) {
  reply.array(2);
  for (const double degrees : {point.longitude, point.latitude}) {
    reply.decimal(decimal_text(static_cast<long double>(degrees)));
  }
}

void reply_distance(Reply& reply, double distance) {
  constexpr int decimals = 4;
  std::array<char, 32> digits{};
  char* const end = std::to_chars(digits.begin(), digits.end(), distance, std::chars_format::fixed, decimals).ptr;
  reply.bulk({digits.data(), end});
}

std::span<const Command> place_commands() { return place_rows; }

}  // namespace armazem::resp
