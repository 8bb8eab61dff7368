// The client commands with their flags.
#include <algorithm>
#include <cctype>
#include <charconv>
#include <iterator>

#include "cli/client.h"
#include "cli/import/formats.h"
#include "cli/import/redis_address.h"
#include "core/key.h"
#include "core/text.h"
#include "io/saved_text.h"

namespace armazem::cli {
namespace {

constexpr std::string_view exit_codes =
    "\nExit code: 0 success; 1 no such key; 2 wrong options; 3 refused by the server; 4 server unavailable, or no\n"
    "answer in time; 5 the condition does not hold; 6 a local file cannot be used.\n";

constexpr std::string_view get_examples = R"(
Examples:
  armazem get greetings/pt
  armazem get pic.png --output pic.png
  armazem get config --json | jq .version
  armazem get config --if-none-match 01a20aa1-2b37-7000-b98c-a39308cd9663   exit code 5 if it has not changed
)";

constexpr std::string_view put_examples = R"(
Examples:
  armazem put greetings/pt 'Olá'                            prints the new version
  armazem put pic.png --file pic.png --content-type image/png
  pg_dump shop | gzip | armazem put backup/shop -
  armazem put session/42 '{"user":7}' --as-json --ttl 30m
  armazem put lock/nightly "$HOSTNAME" --create-only --ttl 1h || exit    only one machine continues
  armazem put -- key -5                                     after --, a value may begin with a dash
  armazem put key --value "$text"                           any text; a VALUE of '-' reads standard input, even after --
)";

constexpr std::string_view delete_examples = R"(
Examples:
  armazem delete greetings/pt
  armazem delete lock/nightly --if-match "$version"         only if it has not changed
  armazem delete --prefix sessions/                         counts the keys and asks first
)";

constexpr std::string_view touch_examples = R"(
Examples:
  armazem touch session/42 --ttl 30m
  armazem touch report --ttl none                           from now on it never expires
)";

constexpr std::string_view add_examples = R"(
Examples:
  armazem add visits                                        prints the sum
  armazem add -- stock/apples -12                           after --, a number may begin with a dash
  armazem add --min 0 -- stock/apples -12                   exit code 5 if there are not enough
  armazem add "mails/$user" --ttl 1h --max 10 || exit       at most 10 in an hour
)";

constexpr std::string_view lock_examples = R"(
Examples:
  armazem lock locks/migration -- ./migrate.sh              waits until the lock is free
  armazem lock locks/nightly --wait 0 -- ./backup.sh        exit code 5 if somebody else holds it
COMMAND finds in FENCING_TOKEN a number that is higher for each new holder. Signals are passed on to it.
If the lock is lost, or cannot be renewed in time, the process group of COMMAND is stopped, and the exit code is 7.
Otherwise it is that of COMMAND (126 or 127 if it cannot be run), or one of these if the lock was never held:
)";

constexpr std::string_view list_examples = R"(
Examples:
  armazem list orders/ --long --limit 20
  armazem list --json --values | jq -r .value
  armazem list tmp/ --null | xargs -0 -n 1 armazem delete --
)";

constexpr std::string_view watch_examples = R"(
Examples:
  armazem watch orders/
  armazem watch --key config --count 1 && systemctl reload shop
  armazem watch --json | jq -r 'select(.event == "put") | .key'
After a lost connection, watch reconnects and continues after the last event that it has shown.
)";

constexpr std::string_view export_examples = R"(
Examples:
  armazem export --to shop.ndjson.gz
  armazem export --prefix orders/ --to orders.ndjson --resume      continues an export that was interrupted
  armazem export --prefix flags/ --format csv --to flags.csv       for a spreadsheet; it can be imported again
  armazem export --url http://old:8000 | armazem import --url http://new:8000
  armazem export --to redis://other:6379                           copies all databases into a Redis or Valkey
)";

constexpr std::string_view import_examples = R"(
Examples:
  armazem import shop.ndjson.gz
  armazem import shop.ndjson.gz --as-new                           restores deleted keys
  armazem import settings.csv --prefix shop/ --dry-run             only checks, and names every wrong line
  consul kv export | armazem import
  etcdctl get '' --prefix --write-out json | armazem import
  armazem import --from redis://old:6379                           the keys of all databases
  armazem import --from rediss://reader@old/2 --from-password-file password.txt
The whole source is checked first. If anything would be lost, nothing is stored.
Of an export, versions and expiry are kept. Keys that were changed or deleted after the export stay as they are,
unless you use --as-new. With API keys, this needs the permissions 'admin' and 'write'.
Other formats and Redis overwrite what is stored, and need only 'write'.
)";

Result<std::string> parse_key(const std::string& text) {
  if (const Result<Key> key = Key::parse(text); !key) return fail(key.error());
  return text;
}

// A line break in a header value would begin another header.
Result<std::string> parse_header(const std::string& text) {
  if (!has_control_characters(text)) return text;
  return fail(ErrorCode::invalid_argument, "must not contain control characters");
}

// A script whose variable is not set must not delete everything.
Result<std::string> parse_prefix_to_delete(const std::string& text) {
  if (!text.empty()) return text;
  return fail(ErrorCode::invalid_argument, "the prefix is empty, which would mean all keys");
}

// "shop" is the folder "shop/". A prefix that ends with a separator of its own stays: "user:", "APP_".
Result<std::string> parse_folder(const std::string& text) {
  if (const Result<Key> key = Key::parse(text); !text.empty() && !key) return fail(key.error());
  return text.empty() || std::ispunct(static_cast<unsigned char>(text.back())) != 0 ? text : text + "/";
}

Result<std::string> parse_encoding(const std::string& text) {
  if (const Result<io::TextDecoder> decoder = io::TextDecoder::open(text); !decoder) return fail(decoder.error());
  return text;
}

// `names`: "one|other"
auto one_of(std::string_view names) {
  return [names](const std::string& text) -> Result<std::string> {
    std::string name = io::lower_case(text);
    if (std::ranges::count(split(names, '|'), name) > 0) return name;
    return fail(ErrorCode::invalid_argument, "'" + text + "' is not one of " + std::string(names));
  };
}

Result<std::int64_t> parse_amount(std::string_view text) {
  std::int64_t amount = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), amount);
  if (error == std::errc() && end == text.data() + text.size()) return amount;
  return fail(ErrorCode::invalid_argument, "'" + std::string(text) + "' is not a whole number of 64 bits");
}

Result<std::chrono::milliseconds> parse_ttl(std::string_view text) {
  const bool only_digits =
      !text.empty() && text.find_first_not_of("0123456789") == text.npos;  // seconds, as in the API
  Result<std::chrono::milliseconds> span = parse_duration(std::string(text) + (only_digits ? "s" : ""));
  if (!span || (span->count() >= 1000 && span->count() % 1000 == 0)) return span;
  return fail(ErrorCode::invalid_argument, "'" + std::string(text) + "' is not a whole number of seconds, from 1 on");
}

Result<std::chrono::milliseconds> parse_wait(std::string_view text) {
  if (text == "0" || text == "0s") return std::chrono::milliseconds(0);
  const bool only_digits = text.find_first_not_of("0123456789") == text.npos;
  return parse_duration(std::string(text) + (only_digits ? "s" : ""));
}

Result<std::chrono::milliseconds> parse_lock_ttl(std::string_view text) {
  Result<std::chrono::milliseconds> span = parse_ttl(text);
  if (!span || *span <= std::chrono::hours(24)) return span;
  return fail(ErrorCode::invalid_argument, "at most 1d; the lock is renewed while the command runs");
}

Result<void> choose_export_target(ClientOptions& options) {
  if (!is_redis_url(options.path)) {
    if (options.redis_password_file.empty() && options.redis_ca_file.empty() && !options.overwrite) return {};
    return fail(ErrorCode::invalid_argument, "--to-password-file, --to-ca-file and --overwrite need --to redis://…");
  }
  options.command = export_to_redis;
  if (options.format.empty() && !options.resume) return {};
  return fail(ErrorCode::invalid_argument, "--format and --resume are for files, not for a Redis server");
}

Result<void> check_import_source(const ClientOptions& options) {
  if (!is_redis_url(options.path)) {
    if (options.redis_password_file.empty() && options.redis_ca_file.empty()) return {};
    return fail(ErrorCode::invalid_argument, "--from-password-file and --from-ca-file need --from redis://…");
  }
  if (options.format.empty() && options.encoding.empty() && options.skip == 0) return {};
  return fail(ErrorCode::invalid_argument, "--format, --encoding and --skip are for files, not for a Redis server");
}

}  // namespace

std::vector<FlagSpec> access_flags(ServerAccess& access) {
  return {
      {"--url", "url",
       "The server: http://HOST:PORT or https://HOST:PORT, perhaps with a path [http://127.0.0.1:8000; ARMAZEM_URL]",
       into(access.url)},
      or_empty({"--api-key-file", "file",
                "File with the API key; ARMAZEM_API_KEY can hold the key itself [none; ARMAZEM_API_KEY_FILE]",
                into(access.api_key_file)}),
      or_empty({"--ca-file", "file", "With https: PEM file of the authorities to trust [the system's; ARMAZEM_CA_FILE]",
                into(access.ca_file)})};
}

std::vector<CommandSpec> client_commands(ClientOptions& options) {
  std::vector<CommandSpec> commands;
  const auto add = [&](ClientCommand command, const char* name, const char* about, std::string_view examples,
                       std::vector<FlagSpec> flags) {
    std::ranges::move(access_flags(options), std::back_inserter(flags));
    flags.push_back(
        {"--timeout", "time", "How long to wait for an answer [30s]", into(options.timeout, parse_duration)});
    flags.push_back({"--json", "", "Print the result, or the problem, as a JSON object", into(options.json)});
    const auto chosen = [&options, command]() -> Result<void> {
      options.command = command;
      if (command == delete_key && options.key.empty() && options.prefix.empty()) {
        return fail(ErrorCode::invalid_argument, "KEY is missing: give it, or --prefix");
      }
      if (command == run_with_lock && options.words.empty()) {
        return fail(ErrorCode::invalid_argument, "COMMAND is missing: armazem lock KEY -- COMMAND");
      }
      if (options.min && options.max && *options.min > *options.max) {
        return fail(ErrorCode::invalid_argument, "--min is greater than --max");
      }
      if (options.resume && !options.format.empty() && options.format != "armazem") {
        return fail(ErrorCode::invalid_argument, "--resume works only with --format armazem");
      }
      if (command == export_entries) return choose_export_target(options);
      if (command == import_entries) return check_import_source(options);
      if (command != put_key || options.value || !options.file.empty()) return {};
      return fail(ErrorCode::invalid_argument, "VALUE is missing: give it, or --file, or '-' for standard input");
    };
    commands.push_back({name, about, std::string(examples).append(exit_codes), std::move(flags), {}, chosen});
  };
  const FlagSpec key{"KEY", "", "Any text; no encoding is needed", into(options.key, parse_key), {}, true};
  const FlagSpec if_match{"--if-match", "version", "Only if the key has this version; '*': any version",
                          into(options.if_match, parse_header)};
  const FlagSpec quiet{"--quiet", "", "Print neither progress nor summary", into(options.quiet)};
  const auto queued_unless = [&options](std::vector<std::string> others) {
    return FlagSpec{"--queued", "", "Do not wait until a cluster has applied it; print 'queued' or 'applied' first",
                    into(options.queued), std::move(others)};
  };
  const auto literal_value = [&options](const std::string& text) {
    options.value_is_literal = true;
    return into(options.value)(text);
  };

  add(get_key, "get", "Print the value of a key, byte for byte; a collection as JSON.", get_examples,
      {key,
       or_empty({"--output", "file", "Write the value to this file", into(options.output)}),
       or_empty({"--if-none-match", "version", "Only if the key has another version than this one",
                 into(options.if_none_match, parse_header)}),
       {"--raw", "", "Of a collection: its bytes instead of JSON", into(options.raw)},
       {"--strong", "", "Linearizable: the newest value, never from a cache", into(options.strong)},
       {"--min-version", "version", "This version of the key or a newer one",
        into(options.min_version, parse_header)}});
  add(put_key, "put", "Store a value under a key, and print its version.", put_examples,
      {key,
       or_empty({"VALUE", "", "The value; '-' for standard input", into(options.value)}),
       {"--file", "file", "Read the value from this file; '-' for standard input", into(options.file), {"VALUE"}},
       or_empty({"--value", "text", "The value, even if it is '-'", literal_value, {"VALUE", "--file"}}),
       {"--as-json", "", "Check that the value is JSON, and store it as application/json", into(options.as_json)},
       or_empty({"--content-type", "type",
                 "Stored with the value [text/plain; charset=utf-8 for VALUE, else application/octet-stream]",
                 into(options.content_type, parse_header)}),
       {"--ttl", "time", "Delete the key after this time, like 3600 (seconds), 1h30m or 90d [never]",
        into(options.ttl, parse_ttl)},
       {"--keep-ttl", "", "If the key exists, keep its expiry; --ttl is then only for a new key",
        into(options.keep_ttl)},
       if_match,
       {"--create-only", "", "Only if the key does not exist", into(options.create_only), {"--if-match"}},
       queued_unless({"--if-match", "--create-only", "--keep-ttl"})});
  FlagSpec deleted = key;
  deleted.required = false;
  add(delete_key, "delete", "Remove a key, or all keys with a prefix.", delete_examples,
      {deleted,
       if_match,
       {"--prefix",
        "prefix",
        "Remove all keys that begin with this",
        into(options.prefix, parse_prefix_to_delete),
        {"KEY", "--if-match"}},
       {"--yes", "", "With --prefix: do not ask", into(options.yes)},
       queued_unless({"--if-match", "--prefix"}),
       quiet});
  const auto ttl_or_none = [&options](const std::string& text) {
    return io::lower_case(text) == "none" ? Result<void>() : into(options.ttl, parse_ttl)(text);
  };
  add(touch_key, "touch", "Change when a key expires, and print its new version.", touch_examples,
      {key, {"--ttl", "time", "Delete the key after this time; 'none': never", ttl_or_none, {}, true}, if_match});
  add(add_to_key, "add", "Add to a whole number, and print the sum. Concurrent additions are never lost.", add_examples,
      {key,
       {"AMOUNT", "", "What to add [1]", into(options.amount, parse_amount)},
       {"--ttl", "time", "If this creates the key: delete it after this time [never]", into(options.ttl, parse_ttl)},
       {"--min", "number", "Only if the sum is at least this", into(options.min, parse_amount)},
       {"--max", "number", "Only if the sum is at most this", into(options.max, parse_amount)}});
  FlagSpec words = or_empty({"COMMAND", "", "After --: the program and its arguments", into(options.words)});
  words.repeated = true;
  words.after_dashes = true;
  add(run_with_lock, "lock", "Run a command while holding a lock, and stop it if the lock is lost.", lock_examples,
      {key,
       words,
       {"--ttl", "time", "How long the lock outlives a holder that has died [30s]", into(options.ttl, parse_lock_ttl)},
       {"--wait", "time", "How long to wait for the lock; 0: not at all [for ever]", into(options.wait, parse_wait)},
       quiet});
  add(list_keys, "list", "Print the keys that begin with a prefix, in byte order.", list_examples,
      {or_empty({"PREFIX", "", "The prefix [all keys]", into(options.prefix)}),
       {"--limit", "number", "Print at most this many keys", into(options.count, number_from(1))},
       {"--long", "", "Also print version, size, expiry and content type", into(options.details)},
       {"--null", "", "End each key with a zero byte, because keys may contain line breaks",
        into(options.null_ends_keys)},
       {"--values", "", "With --json: also print the values", into(options.values)}});
  add(watch_keys, "watch", "Print changes as they happen.", watch_examples,
      {or_empty({"PREFIX", "", "Only keys that begin with this [all keys]", into(options.prefix)}),
       {"--key", "key", "Only this key", into(options.key), {"PREFIX"}},
       or_empty({"--from", "id", "Continue after the event with this id", into(options.from_event, parse_header)}),
       {"--count", "number", "Stop after this many events", into(options.count, number_from(1))}});
  add(export_entries, "export", "Write all keys with versions and expiry, one JSON object a line.", export_examples,
      {or_empty({"--prefix", "prefix", "Only keys that begin with this [all keys]", into(options.prefix)}),
       {"--to", "file",
        "File to write, compressed if it ends in .gz; '-' for standard output; or a Redis server: "
        "redis[s]://[USER:PASSWORD@]HOST[:PORT][/DATABASE] [-]",
        into(options.path)},
       {"--to-password-file", "file", "File with the password of Redis; REDISCLI_AUTH can hold the password itself",
        into(options.redis_password_file)},
       {"--to-ca-file", "file", "With rediss: PEM file of the authorities to trust [the system's]",
        into(options.redis_ca_file)},
       {"--overwrite", "", "Replace keys that the Redis server has already", into(options.overwrite)},
       {"--format", "armazem|csv|json", "csv and json are for people, and have no versions [armazem]",
        into(options.format, one_of("armazem|csv|json"))},
       {"--resume", "", "Continue an interrupted export, from FILE.partial", into(options.resume)},
       quiet});
  add(import_entries, "import", "Store the keys of an export, of another store, or of a CSV, JSON or .env file.",
      import_examples,
      {{"FILE", "file", "File to read, compressed or not; '-' for standard input [-]", into(options.path)},
       {"--from",
        "file",
        "The same as FILE, or a Redis server: redis[s]://[USER:PASSWORD@]HOST[:PORT][/DATABASE]",
        into(options.path),
        {"FILE"}},
       {"--from-password-file", "file", "File with the password of Redis; REDISCLI_AUTH can hold the password itself",
        into(options.redis_password_file)},
       {"--from-ca-file", "file", "With rediss: PEM file of the authorities to trust [the system's]",
        into(options.redis_ca_file)},
       {"--format", std::string(import_format_names), "The format of the file; one JSON object needs it [recognised]",
        into(options.format, one_of(import_format_names))},
       {"--prefix", "prefix", "Put the keys into this folder, like shop/ or user:", into(options.prefix, parse_folder)},
       {"--encoding", "name", "Of a file without a byte order mark, like windows-1251 [UTF-8]",
        into(options.encoding, parse_encoding)},
       {"--skip", "number", "Skip this many lines at the beginning [0]", into(options.skip, number_from(0))},
       {"--as-new", "", "Store every entry under a new version. This restores deleted keys and overwrites newer values",
        into(options.as_new)},
       {"--allow-incomplete", "",
        "Import the rest, although something is lost: wrong entries, columns, expiries, or the end of a file",
        into(options.allow_incomplete)},
       {"--dry-run", "", "Store nothing, and report every line that would be refused", into(options.dry_run)},
       quiet});
  return commands;
}

}  // namespace armazem::cli
