#include "cli/import/redis_dumps.h"

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "cli/import/text_input.h"
#include "core/text.h"
#include "io/saved_text.h"

namespace armazem::cli {
namespace {

constexpr std::string_view import_from_server = "then run 'armazem import --from redis://HOST:PORT'";

std::string dump_with_types() {
  return "it is a dump of Redis with types or databases. Load it into a Redis server with the tool that wrote it, " +
         std::string(import_from_server);
}

bool is_whole_number(std::string_view text) { return parse_digits<std::uint64_t>(text).has_value(); }

// An RDB file begins with a name and a version, which have nine bytes together. So does an append-only file of old.
bool is_rdb_file(std::string_view head) {
  constexpr std::size_t signature_bytes = 9;
  const auto has_signature = [head](std::string_view name) {
    return head.starts_with(name) && is_whole_number(head.substr(name.size(), signature_bytes - name.size()));
  };
  return (has_signature("REDIS") || has_signature("VALKEY")) && head.find('\0') != std::string_view::npos;
}

// The commands may be in the protocol's form, or as people type them.
bool is_file_of_commands(std::string_view head) {
  std::vector<std::string_view> lines = first_lines(head);
  std::erase_if(lines, [](std::string_view line) { return line.empty() || line.starts_with('#'); });
  if (lines.empty()) return false;
  if (lines.size() > 1 && lines[0].starts_with('*') && lines[1].starts_with('$')) {
    return is_whole_number(lines[0].substr(1)) && is_whole_number(lines[1].substr(1));
  }
  // Only capitals count, because a key of a table may begin with "set ".
  constexpr auto commands = std::to_array<std::string_view>(
      {"DEL ", "EXPIRE ", "EXPIREAT ", "HMSET ", "HSET ", "LPUSH ", "MSET ", "PEXPIRE ", "PEXPIREAT ", "PSETEX ",
       "RESTORE ", "RPUSH ", "SADD ", "SELECT ", "SET ", "SETEX ", "XADD ", "ZADD "});
  const auto is_command = [&commands](std::string_view line) {
    return std::ranges::any_of(commands, [line](std::string_view name) { return line.starts_with(name); });
  };
  return is_command(lines[0]) && 2 * static_cast<std::size_t>(std::ranges::count_if(lines, is_command)) > lines.size();
}

}  // namespace

bool is_type_of_redis(std::string_view name) {
  constexpr auto types = std::to_array<std::string_view>(
      {"string", "hash", "list", "set", "zset", "sortedset", "sorted_set", "sorted set", "stream", "rejson-rl"});
  return std::ranges::find(types, io::lower_case(name)) != types.end();
}

Result<void> refuse_file_of_redis(std::string_view head) {
  if (is_rdb_file(head)) {
    return fail(ErrorCode::invalid_argument,
                "it is an RDB file of Redis. Load it into a server with 'redis-server --port PORT --dir FOLDER "
                "--dbfilename FILE', " +
                    std::string(import_from_server));
  }
  if (!is_file_of_commands(head)) return {};
  return fail(
      ErrorCode::invalid_argument,
      "it has commands of Redis. Send them to the server's --redis-port with 'redis-cli -p PORT --pipe < FILE'. "
      "Load an append-only file into a Redis server instead, " +
          std::string(import_from_server));
}

Result<void> refuse_object_of_types(const JsonBeginning& object) {
  constexpr auto members_of_dumps = std::to_array<std::string_view>({"type", "value", "ttl", "pttl", "expireat", "db"});
  if (!object.first_value.starts_with('{')) return {};
  bool has_type = false;
  bool has_value = false;
  for (const auto& [name, text] : json_beginning(object.first_value).members) {
    if (std::ranges::find(members_of_dumps, io::lower_case(name)) == members_of_dumps.end()) return {};
    has_type = has_type || (name == "type" && is_type_of_redis(text));
    has_value = has_value || name == "value";
  }
  if (!has_type || !has_value) return {};
  return fail(ErrorCode::invalid_argument, dump_with_types() + ". To store each member as JSON, use --format json");
}

Result<void> refuse_entry_of_dump(const DumpMarks& marks, std::uint64_t line) {
  const bool has_type = is_type_of_redis(marks.type);
  const bool is_collection = has_type && io::lower_case(marks.type) != "string";
  const bool is_in_other_database = parse_digits<std::uint64_t>(marks.database).value_or(0) != 0;
  const bool has_ttl_of_redis = has_type && marks.ttl == "-1";
  if (!is_collection && !is_in_other_database && !has_ttl_of_redis) return {};
  return wrong_in_line(line, dump_with_types() + ". If it is no dump, rename its 'type' or 'db'");
}

}  // namespace armazem::cli
