// The commands that are clients of a server: get, put, delete, touch, add, lock, list, watch, export and import.
#pragma once

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <optional>
#include <random>
#include <string>
#include <string_view>

#include "cli/command.h"
#include "client/http_client.h"

namespace armazem::cli {

struct ClientSession;
using ClientCommand = Task<int> (*)(ClientSession& session);  // returns the exit code

// Exit codes that scripts can tell apart; docs/use/command-line.md and every --help list them.
namespace client_exit {
inline constexpr int done = 0;
inline constexpr int not_found = 1;
inline constexpr int usage = 2;
inline constexpr int refused = 3;           // 4xx, or an answer that makes no sense
inline constexpr int unavailable = 4;       // no server, no answer in time, or 5xx
inline constexpr int condition_failed = 5;  // 412, 304, and a sum out of its range
inline constexpr int local_data = 6;        // a local file cannot be read or written, or has the wrong content
inline constexpr int lock_lost = 7;
}  // namespace client_exit

// The server and the API key.
struct ServerAccess {
  std::string url = "http://127.0.0.1:8000";
  std::string api_key;  // from the environment only: `ps` shows command lines to everybody
  std::string api_key_file;
  std::string ca_file;  // with https: the authorities to trust; empty: the system's
};

// Environment variables of client commands. Flags win over them.
struct ClientVariable {
  std::string_view name;
  std::string ServerAccess::* field;
};
inline constexpr ClientVariable client_variables[] = {{"ARMAZEM_URL", &ServerAccess::url},
                                                      {"ARMAZEM_API_KEY", &ServerAccess::api_key},
                                                      {"ARMAZEM_API_KEY_FILE", &ServerAccess::api_key_file},
                                                      {"ARMAZEM_CA_FILE", &ServerAccess::ca_file}};
void read_client_variables(char** environment, ServerAccess& access);

// The header line with the API key and its CRLF; empty without a key. invalid_argument: the file cannot be read, or
// does not hold a key.
[[nodiscard]] Result<std::string> authorization(const ServerAccess& access);

struct ClientOptions : ServerAccess {
  ClientCommand command = nullptr;
  std::chrono::milliseconds timeout{30'000};
  bool json = false;
  // These come from the variables of a server. Without an API key, they are used for a server on this machine.
  std::string local_password;
  std::string local_password_file;

  // get, put, delete, touch, add
  std::string key;  // also of watch
  std::optional<std::string> value;  // "-": standard input
  bool value_is_literal = false;  // even "-"
  bool as_json = false;  // the value is JSON
  std::string file;  // to read the value from
  std::string output;  // to write the value to
  std::optional<std::chrono::milliseconds> ttl;
  bool keep_ttl = false;
  std::optional<std::string> content_type;
  std::string if_match;
  std::string if_none_match;
  bool create_only = false;
  bool queued = false;  // A cluster may answer before the write is applied.
  bool raw = false;  // get: the flat form of a collection
  bool strong = false;
  std::string min_version;
  std::int64_t amount = 1;  // to add
  std::optional<std::int64_t> min;  // of the sum
  std::optional<std::int64_t> max;
  bool yes = false;  // delete --prefix does not ask

  // lock
  std::vector<std::string> words;  // the command and its arguments
  std::optional<std::chrono::milliseconds> wait;  // nullopt: for ever

  // list, watch, export, import, delete
  std::string prefix;
  std::string from_event;  // watch continues after it
  std::optional<std::uint64_t> count;  // list and watch end after so many
  bool details = false;
  bool values = false;
  bool null_ends_keys = false;

  // export, import
  std::string path = "-";
  std::string format;  // empty: export writes our own, and import recognises it
  std::string encoding;
  std::string redis_password_file;
  std::string redis_ca_file;
  bool overwrite = false;
  bool resume = false;
  std::uint64_t skip = 0;  // lines
  bool allow_incomplete = false;
  bool as_new = false;
  bool dry_run = false;
  bool precedes_import = false;  // This dry run is the check before an import.
  bool quiet = false;
};

// Their flags write into the options.
[[nodiscard]] std::vector<CommandSpec> client_commands(ClientOptions& options);
[[nodiscard]] std::vector<FlagSpec> access_flags(ServerAccess& access);  // --url, --api-key-file and --ca-file

// Runs the command and returns its exit code.
[[nodiscard]] int run_client(const ClientOptions& options, const TimeSource& time);

// Why a command failed, with advice, and the exit code that belongs to it.
struct Failure {
  int exit_code = 0;
  std::string message;
  std::string problem = {};  // JSON: the server's (RFC 9457); empty: one with the message as its detail
};
[[nodiscard]] Failure failure_of(const HttpAnswer& answer);  // an answer that is not a success
[[nodiscard]] Failure failure_of(const Error& error, std::string_view url);  // no answer
// For the last line of a list that the server could not continue. Another attempt may succeed.
[[nodiscard]] Failure failure_in_list(std::string_view problem_line);
// For a 202 that the command has not asked for: the write may still be applied.
[[nodiscard]] Error only_queued();
// Any web server can answer 200, for example with a maintenance page.
[[nodiscard]] bool is_from_armazem(const HttpRequest& request, const HttpAnswer& success);
inline constexpr std::string_view not_armazem = "the answer does not come from Armazém";
// Returns a name like "not-found", or nothing if the answer is no problem of ours.
[[nodiscard]] std::string problem_type_of(const HttpAnswer& answer);

// Writes the message to standard error; with `json` also {"problem":{…}} to standard output. Returns the exit code.
int report(const Failure& failure, bool json);

// The connection and options of a command. Thread rule: its own loop.
struct ClientSession {
  const ClientOptions& options;
  const TimeSource& time;
  io::IoLoop& loop;
  Sweeper& sweeper;
  const Endpoint& endpoint;
  const std::string headers;  // of every request
  HttpClient client{loop, sweeper, endpoint};
  std::minstd_rand random{std::random_device{}()};

  // Every request of a command passes here. A success that is not Armazém's is an error, and so is a 202
  // without --queued.
  Task<Result<void>> exchange(HttpClient& connection, HttpRequest request, Deadline deadline, HttpAnswer& answer);
  // On the session's own connection; waits for options.timeout at most.
  Task<Result<void>> exchange(HttpRequest request, HttpAnswer& answer);
  // Why an exchange failed. `cut`: what to say if the answer is a success, but ended early.
  [[nodiscard]] Failure failure(const Result<void>& done, const HttpAnswer& answer, const char* cut = "") const;
  // The pause before the next attempt after `failures` failed ones: up to 5 s.
  Task<void> pause(int failures);
};

Task<int> get_key(ClientSession& session);
Task<int> put_key(ClientSession& session);
Task<int> delete_key(ClientSession& session);
Task<int> touch_key(ClientSession& session);
Task<int> add_to_key(ClientSession& session);
Task<int> run_with_lock(ClientSession& session);
Task<int> list_keys(ClientSession& session);
Task<int> watch_keys(ClientSession& session);
Task<int> export_entries(ClientSession& session);
Task<int> export_to_redis(ClientSession& session);
Task<int> import_entries(ClientSession& session);

// ---- Output

[[nodiscard]] bool is_terminal(std::FILE* stream);
// Control bytes, and bytes that are not UTF-8, as \xNN: a terminal would obey some of them.
[[nodiscard]] std::string printable(std::string_view text);
// The same, but tabs and line ends stay.
[[nodiscard]] std::string printable_lines(std::string_view text);
// The same JSON text, with escapes for the control characters that JSON allows in a string.
[[nodiscard]] std::string printable_json(std::string_view text);
// In red or green if the stream is a terminal with colours and NO_COLOR is not set (https://no-color.org).
enum class Colour : std::uint8_t { red = 31, green = 32 };
[[nodiscard]] std::string coloured(std::FILE* stream, Colour colour, std::string_view text);
// Writes to standard output. Returns the exit code, and reports a failure.
int print_out(std::string_view bytes, bool flush = true);
int print_json(std::string_view text, bool flush = true);  // a terminal gets printable_json

}  // namespace armazem::cli
