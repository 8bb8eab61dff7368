#include "cli/import/redis_survey.h"

#include <algorithm>
#include <limits>
#include <map>

#include "core/redis_names.h"
#include "core/text.h"

namespace armazem::cli {
namespace {

// In a line like "db3:keys=12,expires=0".
std::uint64_t number_after(std::string_view line, std::string_view name) {
  const std::size_t at = line.find(name);
  if (at == std::string_view::npos) return 0;
  line.remove_prefix(at + name.size());
  return parse_digits<std::uint64_t>(line.substr(0, line.find_first_not_of("0123456789"))).value_or(0);
}

using KeysByDatabase = std::map<int, std::uint64_t>;

void take_info(std::string_view info, std::optional<int> wanted, RedisSurvey& survey, KeysByDatabase& filled) {
  std::uint64_t with_expiring_fields = 0;
  for (const std::string_view line : split(info, '\n')) {
    survey.is_cluster = survey.is_cluster || line.starts_with("cluster_enabled:1");
    if (const std::uint64_t functions = number_after(line, "number_of_functions:"); functions > 0) {
      survey.losses.push_back(std::to_string(functions) + " functions are not copied");
    }
    if (!line.starts_with("db")) continue;
    const std::uint64_t database = number_after(line, "db");
    if (wanted && database != static_cast<std::uint64_t>(*wanted)) continue;
    if (database <= std::uint64_t{std::numeric_limits<int>::max()}) {
      filled[static_cast<int>(database)] = number_after(line, ":keys=");
    }
    with_expiring_fields += number_after(line, ",subexpiry=") + number_after(line, ",keys_with_volatile_items=");
  }
  if (with_expiring_fields == 0) return;
  survey.losses.push_back(std::to_string(with_expiring_fields) +
                          " hashes have fields with an expiry of their own; in the copy, these fields do not expire");
}

// False: it has no such database, and so no higher one. `may_have_keys`: this database or a higher one.
Task<bool> select_database(RedisConnection& redis, int database, bool may_have_keys, RedisSurvey& survey) {
  redis.ask({"SELECT", std::to_string(database)});
  const RedisAnswer said = co_await redis.answer();
  if (!said.error) {
    survey.selected = database;
    co_return true;
  }
  const std::string& error = *said.error;
  if (redis.address().database) {
    redis.give_up_for(error);
  } else if (error.contains("cluster mode")) {
    survey.is_cluster = true;
  } else if (may_have_keys && !error.contains("out of range")) {
    survey.losses.push_back("databases from " + std::to_string(database) + " on are not read: " + error);
  }
  co_return false;
}

}  // namespace

Task<RedisSurvey> survey_redis(RedisConnection& redis) {
  RedisSurvey survey;
  const std::optional<int> wanted = redis.address().database;
  redis.ask({"INFO"});
  const RedisAnswer info = co_await redis.answer();
  KeysByDatabase filled;
  const bool has_info = !info.strings.empty() && info.strings.front().contains("# Keyspace");
  if (!info.strings.empty()) take_info(info.strings.front(), wanted, survey, filled);
  if (!has_info) {
    redis.ask({"HTTL", "armazem-import", "FIELDS", "1", "field"});
    const RedisAnswer said = co_await redis.answer();
    survey.hides_field_expiry = !said.error || !said.error->contains("unknown command");
  }
  for (int database = wanted.value_or(0); database <= wanted.value_or(redis_databases - 1); ++database) {
    if (database != survey.selected) {
      const bool may_have_keys = !has_info || filled.lower_bound(database) != filled.end();
      const bool exists = co_await select_database(redis, database, may_have_keys, survey);
      if (!exists) break;
    }
    redis.ask({"DBSIZE"});
    const RedisAnswer size = co_await redis.needed_answer();
    if (!size.number) redis.give_up(client_exit::refused, "the answer to DBSIZE is not a number");
    if (size.number.value_or(0) <= 0) continue;
    survey.databases.push_back(database);
    survey.keys += static_cast<std::uint64_t>(size.number.value_or(0));
  }
  for (const auto& [database, keys] : filled) {
    if (database < redis_databases) continue;
    const bool exists = co_await select_database(redis, database, false, survey);
    if (exists) survey.higher_databases.push_back(database);
    else survey.keys_in_higher_databases += keys;
  }
  co_return survey;
}

}  // namespace armazem::cli
