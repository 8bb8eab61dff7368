// GEOSEARCH, and the older GEORADIUS commands.
#include <algorithm>
#include <array>
#include <functional>
#include <limits>
#include <utility>
#include <vector>

#include "collections/any_shape.h"
#include "resp/commands/collections.h"
#include "resp/commands/options.h"
#include "resp/commands/places.h"
#include "resp/commands/score_ranges.h"

namespace armazem::resp {
namespace {

constexpr std::size_t examined_place_work = 256;
constexpr std::size_t place_coordinates_work = 2'048;
// With ANY, a search stops after such a piece of a range.
constexpr std::uint64_t places_read_at_once = 1'024;

// The syntax of one of the six commands.
struct SearchSyntax {
  enum class Centre : std::uint8_t { point, member, option };
  Centre centre = Centre::option;
  bool stores = false;  // GEORADIUS may store, and GEOSEARCHSTORE always does.

  [[nodiscard]] constexpr bool is_geosearch() const noexcept { return centre == Centre::option; }
  [[nodiscard]] constexpr std::size_t source_key() const noexcept { return is_geosearch() && stores ? 1 : 0; }
  [[nodiscard]] constexpr std::size_t first_option() const noexcept {
    if (is_geosearch()) return 2 + source_key();
    return centre == Centre::point ? 6 : 5;
  }
};

struct PlaceQuery {
  geo::Area area;
  double unit = 1;  // It is in metres.
  bool with_distance = false;
  bool with_score = false;
  bool with_point = false;
  bool takes_any = false;
  std::optional<Direction> order;
  std::optional<std::uint64_t> count;
  std::optional<std::size_t> destination;  // It is a key of the command.
  bool stores_distance = false;
};

// Its methods return false if they have answered with an error.
class PlaceQueryParser {
 public:
  // `places` has the members that can be the centre.
  PlaceQueryParser(Call& call, SearchSyntax syntax, SortedSet& places, PlaceQuery& query) noexcept
      : call_(call), syntax_(syntax), places_(places), query_(query), given_(call.arguments, syntax.first_option()) {}

  bool parse() {
    const Arguments arguments = call_.arguments;
    if (syntax_.centre == SearchSyntax::Centre::point) {
      if (!from_point(arguments.subspan(2, 2)) || !by_radius(arguments.subspan(4, 2))) return false;
    } else if (syntax_.centre == SearchSyntax::Centre::member) {
      if (!from_member(arguments[2]) || (!places_.empty() && !by_radius(arguments.subspan(3, 2)))) return false;
    } else if (syntax_.stores) {
      query_.destination = 0;
    }
    while (given_.has_more()) {
      if (!take_option()) return false;
    }
    return is_consistent();
  }

 private:
  bool refuse(std::string_view error) {
    call_.reply.error(error);
    return false;
  }

  bool take_option() {
    if (given_.take_flag("withdist", query_.with_distance) || given_.take_flag("withhash", query_.with_score) ||
        given_.take_flag("withcoord", query_.with_point) || given_.take_flag("any", query_.takes_any)) {
      return true;
    }
    if (const bool ascends = given_.take("asc"); ascends || given_.take("desc")) {
      query_.order = ascends ? Direction::forward : Direction::backward;
      return true;
    }
    if (given_.take_value("count")) return limit_to(given_.position() - 1);
    if (syntax_.is_geosearch()) return take_geosearch_option();
    const bool stores_scores = syntax_.stores && given_.take_value("store");
    if (!stores_scores && !(syntax_.stores && given_.take_value("storedist"))) return refuse(syntax_error);
    query_.destination = 1;
    query_.stores_distance = !stores_scores;
    return true;
  }

  bool take_geosearch_option() {
    if (syntax_.stores && given_.take_flag("storedist", query_.stores_distance)) return true;
    if (const auto name = given_.take_value("frommember"))
      return has_point_ ? refuse(syntax_error) : from_member(*name);
    if (const auto pair = given_.take_values("fromlonlat", 2)) {
      return has_member_ ? refuse(syntax_error) : from_point(*pair);
    }
    if (const auto size = given_.take_values("byradius", 2)) {
      return query_.area.is_box ? refuse(syntax_error) : by_radius(*size);
    }
    const auto sizes = given_.take_values("bybox", 3);
    return sizes && !has_radius_ ? by_box(*sizes) : refuse(syntax_error);
  }

  bool limit_to(std::size_t argument) {
    const std::optional<std::int64_t> count = call_.integer(argument);
    if (!count) return false;
    if (*count <= 0) return refuse("ERR COUNT must be > 0");
    query_.count = static_cast<std::uint64_t>(*count);
    return true;
  }

  bool from_point(Arguments pair) {
    const std::optional<geo::Point> point = parse_point(call_.reply, pair[0], pair[1]);
    if (point) query_.area.centre = *point;
    has_point_ = true;
    return point.has_value();
  }

  bool from_member(std::string_view name) {
    has_member_ = true;
    const std::optional<double> score = places_.score(name);
    if (score) query_.area.centre = geo::point_of(*score);
    return score || places_.empty() || refuse("ERR could not decode requested zset member");
  }

  bool in_unit(std::string_view name) {
    const std::optional<double> unit = parse_distance_unit(call_.reply, name);
    if (unit) query_.unit = *unit;
    return unit.has_value();
  }

  bool by_radius(Arguments values) {
    const std::optional<double> radius = parse_score(values[0]);
    if (!radius) return refuse("ERR need numeric radius");
    if (*radius < 0) return refuse("ERR radius cannot be negative");
    if (!in_unit(values[1])) return false;
    query_.area.radius = *radius * query_.unit;
    has_radius_ = true;
    return true;
  }

  bool by_box(Arguments values) {
    const std::optional<double> width = parse_score(values[0]);
    const std::optional<double> height = parse_score(values[1]);
    if (!width) return refuse("ERR need numeric width");
    if (!height) return refuse("ERR need numeric height");
    if (*width < 0 || *height < 0) return refuse("ERR height or width cannot be negative");
    if (!in_unit(values[2])) return false;
    query_.area.is_box = true;
    query_.area.width = *width * query_.unit;
    query_.area.height = *height * query_.unit;
    return true;
  }

  bool is_consistent() {
    if (query_.destination && (query_.with_distance || query_.with_score || query_.with_point)) {
      return refuse(std::string(syntax_.is_geosearch() ? "ERR GEOSEARCHSTORE" : "ERR STORE option in GEORADIUS") +
                    " is not compatible with WITHDIST, WITHHASH and WITHCOORD options");
    }
    const std::string name(call_.arguments[0]);
    if (!has_member_ && !has_point_) {
      return refuse("ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for " + name);
    }
    if (syntax_.is_geosearch() && !has_radius_ && !query_.area.is_box) {
      return refuse("ERR exactly one of BYRADIUS and BYBOX can be specified for " + name);
    }
    return !query_.takes_any || query_.count || refuse("ERR the ANY argument requires COUNT argument");
  }

  Call& call_;
  const SearchSyntax syntax_;
  SortedSet& places_;
  PlaceQuery& query_;
  Options given_;
  bool has_point_ = false;
  bool has_member_ = false;
  bool has_radius_ = false;
};

struct FoundPlace {
  std::string_view name;
  double score = 0;
  double distance = 0;  // It is in the unit of the query.
};

// Returns them in the order of their scores. The result is incomplete if a limit is exceeded.
std::vector<FoundPlace> places_within(Call& call, SortedSet& places, const PlaceQuery& query) {
  constexpr std::uint64_t all = std::numeric_limits<std::uint64_t>::max();
  const std::uint64_t enough = query.takes_any ? query.count.value_or(all) : all;
  std::vector<FoundPlace> found;
  for (const geo::ScoreRange& range : query.area.cover()) {
    const std::uint64_t begin = places.rank_at(static_cast<double>(range.begin), SortedSet::Side::before);
    const std::uint64_t end = places.rank_at(static_cast<double>(range.end), SortedSet::Side::before);
    for (std::uint64_t first = begin; first < end; first += places_read_at_once) {
      const std::uint64_t count = std::min(places_read_at_once, end - first);
      if (!call.affords(count, examined_place_work) || !call.spend(count * examined_place_work)) return found;
      for (const CollectionMember& member : places.read({first, count})) {
        const double score = score_in(member.value);
        const std::optional<double> metres = query.area.metres_to(geo::point_of(score));
        if (metres) found.push_back({member.name, score, *metres / query.unit});
        if (found.size() == enough) return found;
      }
    }
  }
  return found;
}

void arrange_places(std::vector<FoundPlace>& found, const PlaceQuery& query) {
  if (query.order == Direction::backward) {
    std::ranges::stable_sort(found, std::greater(), &FoundPlace::distance);
  } else if (query.order || (query.count && !query.takes_any)) {
    std::ranges::stable_sort(found, std::less(), &FoundPlace::distance);
  }
  if (query.count && *query.count < found.size()) found.resize(*query.count);
}

void reply_places(Call& call, const std::vector<FoundPlace>& found, const PlaceQuery& query) {
  const std::size_t details =
      (query.with_distance ? 1U : 0U) + (query.with_score ? 1U : 0U) + (query.with_point ? 1U : 0U);
  call.reply.array(found.size());
  for (const FoundPlace& place : found) {
    if (!call.spend(query.with_point ? place_coordinates_work : 0)) return;
    if (details > 0) call.reply.array(1 + details);
    call.reply.bulk(place.name);
    if (query.with_distance) reply_distance(call.reply, place.distance);
    if (query.with_score) call.reply.integer(static_cast<std::int64_t>(place.score));
    if (query.with_point) reply_point(call.reply, geo::point_of(place.score));
  }
}

void store_places(Call& call, const std::vector<FoundPlace>& found, std::size_t destination, bool stores_distance) {
  if (!call.affords(found.size() * row_of(Shape::sorted_set).trees)) return;
  call.reply.integer(found.size());
  if (found.empty()) return call.remove_key(destination);
  std::vector<ScoreBytes> scores;
  scores.reserve(found.size());  // The members point into it.
  Collection members;
  for (const FoundPlace& place : found) {
    const ScoreBytes& score = scores.emplace_back(score_bytes(stores_distance ? place.distance : place.score));
    members.push_back({place.name, {score.data(), score.size()}});
  }
  if (add_members(call.view, call.key(destination), Shape::sorted_set, std::move(members), Container::Start::empty)) {
    call.notify(events::sorted_set, destination == 0 ? "geosearchstore" : "georadiusstore", destination);
  }
}

template <SearchSyntax::Centre centre, bool stores>
void search_places(Call& call) {
  constexpr SearchSyntax syntax{centre, stores};
  auto places = sorted_set_of(call, syntax.source_key());
  PlaceQuery query;
  if (!places || !PlaceQueryParser(call, syntax, *places, query).parse()) return;
  std::vector<FoundPlace> found = places_within(call, *places, query);
  if (!call.spend()) return;
  arrange_places(found, query);
  if (query.destination) return store_places(call, found, *query.destination, query.stores_distance);
  reply_places(call, found, query);
}

// The last STORE or STOREDIST counts.
template <SearchSyntax::Centre centre>
void keys_of_georadius(Arguments arguments, KeyUses& uses) {
  std::optional<std::size_t> destination;
  for (Options given(arguments, SearchSyntax{centre}.first_option()); given.has_more();) {
    if (given.take_value("store") || given.take_value("storedist")) destination = given.position() - 1;
    else given.take_any();
  }
  if (destination) uses.push_back({*destination, needs::write});
}

template <SearchSyntax::Centre centre>
constexpr Command georadius_row(std::string_view name, int arity) noexcept {
  return {.name = name,
          .arity = arity,
          .keys = one_key(needs::read),
          .on_data = search_places<centre, true>,
          .adjust_keys = keys_of_georadius<centre>,
          .flags = flags::writes};
}

constexpr auto place_search_rows = std::to_array<Command>({
    georadius_row<SearchSyntax::Centre::point>("georadius", -6),
    {"georadius_ro", -6, one_key(needs::read), search_places<SearchSyntax::Centre::point, false>},
    georadius_row<SearchSyntax::Centre::member>("georadiusbymember", -5),
    {"georadiusbymember_ro", -5, one_key(needs::read), search_places<SearchSyntax::Centre::member, false>},
    {"geosearch", -7, one_key(needs::read), search_places<SearchSyntax::Centre::option, false>},
    {"geosearchstore", -8, two_keys(needs::write, needs::read), search_places<SearchSyntax::Centre::option, true>},
});

}  // namespace

std::span<const Command> place_search_commands() { return place_search_rows; }

}  // namespace armazem::resp
