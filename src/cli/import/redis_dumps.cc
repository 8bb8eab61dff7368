#include "cli/import/redis_dumps.h"

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "cli/import/text_input.h"
#include "core/redis_names.h"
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

bool is_collection_of_dump(const DumpMarks& marks) {
  constexpr auto everyday_words = std::to_array<std::string_view>({"hash", "list", "set", "stream"});
  const std::string type = io::lower_case(marks.type);
  if (!is_type_of_redis(type) || type == "string") return false;
  const bool is_plain_value = marks.value && !marks.value->starts_with('{') && !marks.value->starts_with('[');
  return !is_plain_value || !marks.database.empty() || !marks.ttl.empty() ||
         std::ranges::find(everyday_words, type) == everyday_words.end();
}

enum class DumpMember : std::uint8_t { collection, string, foreign, unknown };

// `json` is the value of one member of an object. It may be cut off.
DumpMember classify_dump_member(std::string_view json) {
  if (json.empty()) return DumpMember::unknown;
  if (!json.starts_with('{')) return DumpMember::foreign;
  const JsonBeginning object = json_beginning(json);
  DumpMarks marks;
  for (std::size_t i = 0; i < object.members.size(); ++i) {
    const std::string name = io::lower_case(object.members[i].first);
    if (name == "type") {
      marks.type = object.members[i].second;
    } else if (name == "value") {
      marks.value = object.values[i];
    } else if (name == "db") {
      marks.database = object.values[i];
    } else if (name == "ttl" || name == "pttl" || name == "expireat") {
      marks.ttl = object.values[i];
    } else {
      return DumpMember::foreign;
    }
  }
  if (marks.type.empty() || !marks.value) return DumpMember::unknown;
  if (is_collection_of_dump(marks)) return DumpMember::collection;
  return io::lower_case(marks.type) == "string" ? DumpMember::string : DumpMember::foreign;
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
  return has_commands_of_protocol(head) ? refuse_commands() : Result<void>();
}

Result<void> refuse_typed_commands(std::string_view head) {
  return has_typed_commands(head) ? refuse_commands() : Result<void>();
}

Result<void> refuse_object_of_types(const JsonBeginning& object) {
  std::vector<DumpMember> members;
  members.reserve(object.values.size());
  for (const std::string& json : object.values) members.push_back(classify_dump_member(json));
  const auto has = [&members](DumpMember kind) { return std::ranges::find(members, kind) != members.end(); };
  const bool begins_as_dump =
      !members.empty() && (members.front() == DumpMember::collection || members.front() == DumpMember::string);
  if (!begins_as_dump || (has(DumpMember::foreign) && !has(DumpMember::collection))) return {};
  return fail(ErrorCode::invalid_argument, dump_with_types() + ". To store each member as JSON, use --format json");
}

Result<void> refuse_entry_of_dump(const DumpMarks& marks, std::uint64_t line) {
  const bool has_type = is_type_of_redis(marks.type);
  const std::uint64_t database = parse_digits<std::uint64_t>(marks.database).value_or(0);
  const bool is_in_other_database = database != 0 && (has_type || database < std::uint64_t{redis_databases});
  const bool has_ttl_of_redis = has_type && marks.ttl == "-1";
  if (!is_collection_of_dump(marks) && !is_in_other_database && !has_ttl_of_redis) return {};
  return wrong_in_line(line, dump_with_types() + ". If it is no dump, rename its 'type' or 'db'");
}

}  // namespace armazem::cli
