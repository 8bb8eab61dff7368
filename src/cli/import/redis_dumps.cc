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

std::vector<std::string_view> lines_without_comments(std::string_view head) {
  std::vector<std::string_view> lines = first_lines(head);
  std::erase_if(lines, [](std::string_view line) { return line.empty() || line.starts_with('#'); });
  return lines;
}

bool has_commands_of_protocol(std::string_view head) {
  const std::vector<std::string_view> lines = lines_without_comments(head);
  return lines.size() > 1 && lines[0].starts_with('*') && lines[1].starts_with('$') &&
         is_whole_number(lines[0].substr(1)) && is_whole_number(lines[1].substr(1));
}

bool has_typed_commands(std::string_view head) {
  const std::vector<std::string_view> lines = lines_without_comments(head);
  if (lines.empty()) return false;
  // Only capitals count, because a key of a table may begin with "set ".
  constexpr auto commands = std::to_array<std::string_view>(
      {"DEL ", "EXPIRE ", "EXPIREAT ", "HMSET ", "HSET ", "LPUSH ", "MSET ", "PEXPIRE ", "PEXPIREAT ", "PSETEX ",
       "RESTORE ", "RPUSH ", "SADD ", "SELECT ", "SET ", "SETEX ", "XADD ", "ZADD "});
  const auto is_command = [&commands](std::string_view line) {
    return std::ranges::any_of(commands, [line](std::string_view name) { return line.starts_with(name); });
  };
  return is_command(lines[0]) && 2 * static_cast<std::size_t>(std::ranges::count_if(lines, is_command)) > lines.size();
}

Result<void> refuse_commands() {
  return fail(
      ErrorCode::invalid_argument,
      "it has commands of Redis. Send them to the server's --redis-port with 'redis-cli -p PORT --pipe < FILE'. "
      "Load an append-only file into a Redis server instead, " +
          std::string(import_from_server));
}

// Settings also have lists, sets and hashes, but none of these.
bool is_type_of_redis_alone(std::string_view name) {
  constexpr auto types = std::to_array<std::string_view>({"zset", "rejson-rl", "tsdb-type"});
  return std::ranges::find(types, io::lower_case(name)) != types.end();
}

bool is_type_of_collection(std::string_view name) { return is_type_of_redis(name) && io::lower_case(name) != "string"; }

bool is_certainly_of_dump(const DumpMarks& marks) {
  if (!is_type_of_redis(marks.type)) return false;
  return is_type_of_redis_alone(marks.type) || is_whole_number(marks.database) || marks.ttl == "-1";
}

// Returns no marks if the object lacks a value, or has a member that dumps do not have. They point into the object.
DumpMarks marks_of_object(const JsonBeginning& object) {
  DumpMarks marks;
  bool has_value = false;
  for (std::size_t i = 0; i < object.members.size(); ++i) {
    const std::string name = io::lower_case(object.members[i].first);
    if (name == "type") {
      marks.type = object.members[i].second;
    } else if (name == "value") {
      has_value = true;
    } else if (name == "db") {
      marks.database = object.values[i];
    } else if (name == "ttl" || name == "pttl" || name == "expireat") {
      marks.ttl = object.values[i];
    } else {
      return {};
    }
  }
  return has_value && !object.in_array ? marks : DumpMarks();
}

}  // namespace

bool is_type_of_redis(std::string_view name) {
  constexpr auto types = std::to_array<std::string_view>(
      {"string", "hash", "list", "set", "sortedset", "sorted_set", "sorted set", "stream"});
  return is_type_of_redis_alone(name) || std::ranges::find(types, io::lower_case(name)) != types.end();
}

Result<void> refuse_logged_commands(std::string_view head) {
  return has_commands_of_protocol(head) ? refuse_commands() : Result<void>();
}

Result<void> refuse_typed_commands(std::string_view head) {
  return has_typed_commands(head) ? refuse_commands() : Result<void>();
}

Result<void> refuse_object_of_types(const JsonBeginning& object) {
  bool is_certain = false;
  for (const std::string& json : object.values) {
    const JsonBeginning member = json_beginning(json);
    const DumpMarks marks = marks_of_object(member);
    const bool is_cut_off = json.empty() || (json.starts_with('{') && !json.contains('}'));
    if (!is_type_of_redis(marks.type) && !is_cut_off) return {};
    is_certain = is_certain || is_certainly_of_dump(marks);
  }
  if (!is_certain) return {};
  return fail(ErrorCode::invalid_argument, dump_with_types() + ". To store each member as JSON, use --format json");
}

Result<void> refuse_entry_of_dump(const DumpMarks& marks, std::uint64_t line) {
  const bool is_in_first_database = parse_digits<std::uint64_t>(marks.database) == 0U;
  const bool loses_nothing = !is_type_of_collection(marks.type) && is_in_first_database && marks.ttl != "-1";
  if (loses_nothing || !is_certainly_of_dump(marks)) return {};
  return wrong_in_line(line, dump_with_types() + ". If it is no dump, rename its 'type' or 'db'");
}

}  // namespace armazem::cli
