#include "cli/import/formats.h"

#include <algorithm>
#include <initializer_list>
#include <string>

#include "cli/import/json_items.h"
#include "cli/import/redis_dumps.h"
#include "core/version.h"
#include "http/protocol/spellings.h"
#include "io/saved_text.h"

namespace armazem::cli {
namespace {

OpenedSource open_any_json(TextInput& input) {
  return json_beginning(input.head()).in_array ? open_records(input) : open_json_object(input);
}

constexpr ImportFormat import_formats[] = {
    {"armazem", "an export of Armazém", open_armazem_export},
    {"consul", "an export of Consul", open_consul_export},
    {"etcd", "etcdctl's JSON", open_etcd_answer},
    {"wrangler", "a list of keys and values, like wrangler's bulk file", open_records},
    {"json", "JSON with keys and their values", open_any_json},
    {"jsonl", "JSON Lines", open_records},
    {"csv", "a table (CSV)", open_table},
    {"env", "a .env file", open_env_file},
    {"rdb", "a dump of Redis", open_dump},
};

bool has_member(const JsonBeginning& first, std::string_view name) {
  return std::ranges::any_of(first.members, [name](const auto& one) { return http::is_spelling_of(one.first, name); });
}

bool has_only(const JsonBeginning& first, std::initializer_list<std::string_view> names) {
  return std::ranges::all_of(first.members, [names](const auto& one) {
    return std::ranges::any_of(names, [&one](std::string_view name) { return http::is_spelling_of(one.first, name); });
  });
}

// A script may have sorted the members, so that the version is behind a long value.
bool is_line_of_export(const JsonBeginning& first) {
  if (!has_member(first, "key")) {
    return has_member(first, "end") && has_member(first, "entries") && has_only(first, {"end", "entries", "next"});
  }
  const auto is_version = [](const auto& one) {
    return http::is_spelling_of(one.first, "version") && Version::parse(one.second).has_value();
  };
  return std::ranges::any_of(first.members, is_version) || has_member(first, "written_at") ||
         (has_member(first, "size") && has_member(first, "content_type") && has_member(first, "value_base64"));
}

bool is_record_with_type(const JsonBeginning& first) {
  const auto is_type = [](const auto& one) { return one.first == "type" && is_type_of_redis(one.second); };
  return has_member(first, "key") && has_member(first, "value") && std::ranges::any_of(first.members, is_type);
}

std::string_view json_format(const JsonBeginning& first, std::string_view head) {
  if (is_line_of_export(first)) return "armazem";
  const bool of_etcd = head.contains("revision\"");
  if (of_etcd && !first.members.empty() && has_only(first, {"header", "kvs", "more", "count"})) return "etcd";
  if (has_member(first, "key") && has_member(first, "mod_revision")) return "etcd";
  const bool is_list = first.in_array || first.others_follow;
  const bool is_one_record =
      has_member(first, "key") && (has_member(first, "value") || has_member(first, "value_base64")) &&
      has_only(first, {"key", "value", "value_base64", "content_type", "expires_at", "ttl", "flags", "base64",
                       "expiration", "expiration_ttl", "ttl_seconds", "metadata"});
  if (!is_list && !is_one_record && !is_record_with_type(first)) return "json";
  if (has_member(first, "flags")) return "consul";
  if (!first.in_array) return "jsonl";
  return first.members.empty() || has_member(first, "content_type") ? "json" : "wrangler";
}

bool begins_like_json(std::string_view text) {
  if (text.starts_with('{')) return true;
  if (text.starts_with("//") || text.starts_with("/*")) return text.contains('{');
  if (!text.starts_with('[')) return false;
  const std::string_view rest = io::without_blanks(text.substr(1));
  return rest.empty() || rest.find_first_of("{[]\"/") == 0;
}

// Empty: the name does not tell.
std::string_view format_by_name(std::string_view path) {
  std::string name = io::lower_case(path.substr(path.rfind('/') + 1));
  if (name.ends_with(".gz")) name.resize(name.size() - 3);
  if (name.ends_with(".csv") || name.ends_with(".tsv")) return "csv";
  return name.ends_with(".env") || name.starts_with(".env.") ? "env" : "";
}

// An export that failed at once leaves an empty file, too.
std::string_view format_of_empty_file(std::string_view path) {
  const std::string_view named = format_by_name(path);
  return named.empty() ? "armazem" : named;
}

std::string_view text_format(std::string_view head, std::string_view path) {
  if (const std::string_view named = format_by_name(path); !named.empty()) return named;
  return looks_like_table(head) ? "csv" : "";
}

}  // namespace

const ImportFormat* find_import_format(std::string_view name) noexcept {
  const ImportFormat* const found = std::ranges::find(import_formats, name, &ImportFormat::name);
  return found == std::end(import_formats) ? nullptr : found;
}

Result<const ImportFormat*> recognise_format(std::string_view head, std::string_view path) {
  const std::string_view text = io::without_blanks(head);
  if (text.empty()) return find_import_format(format_of_empty_file(path));
  const Result<void> no_commands = format_by_name(path).empty() ? refuse_typed_commands(head) : Result<void>();
  if (!no_commands) return fail(no_commands.error());
  if (text.starts_with("```")) {
    return fail(ErrorCode::invalid_argument, "it begins with ``` as in Markdown; remove those lines");
  }
  const bool like_json = begins_like_json(text);
  const JsonBeginning first = json_beginning(text);
  if (like_json && !first.is_wrong) {
    const std::string_view name = json_format(first, text);
    if (name != "json" || first.in_array) return find_import_format(name);
    if (const Result<void> plain = refuse_object_of_types(first); !plain) return fail(plain.error());
    return fail(
        ErrorCode::invalid_argument,
        "it is one JSON object, and no list of keys and values. To store each member as a key, use --format json");
  }
  // The first line of an export may be damaged.
  for (const std::string_view line : first_lines(text)) {
    if (line.starts_with('{') && is_line_of_export(json_beginning(line))) return find_import_format("armazem");
  }
  if (text.starts_with("PK\x03\x04") || text.starts_with("\xD0\xCF\x11\xE0")) {
    return fail(ErrorCode::invalid_argument, "it is a workbook or a ZIP archive; save the sheet as CSV, or unpack it");
  }
  if (!like_json && text.contains('\0')) {
    return fail(ErrorCode::invalid_argument, "it is not text; a snapshot of another store cannot be imported");
  }
  // A key in a table may begin with a bracket or a slash.
  const bool json_for_certain = like_json && (text.starts_with('[') || text.contains("\":"));
  if (const ImportFormat* const found = find_import_format(json_for_certain ? "" : text_format(head, path)))
    return found;
  if (like_json && (first.in_array || json_format(first, text) != "json")) {
    return find_import_format(json_format(first, text));
  }
  if (like_json) {
    return fail(ErrorCode::invalid_argument,
                "it is not valid JSON. With --format json or jsonl, the error names the line");
  }
  return fail(ErrorCode::invalid_argument,
              "its format is not known. A table needs a header with the columns 'key' and 'value', and lines "
              "like NAME=value need --format env. --format takes " +
                  std::string(import_format_names));
}

}  // namespace armazem::cli
