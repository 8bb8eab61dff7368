#include "cli/server_commands.h"

#include <algorithm>
#include <filesystem>
#include <ostream>
#include <set>
#include <utility>

#include "access/key_ring.h"
#include "cli/client.h"
#include "cli/command.h"
#include "client/http_client.h"
#include "core/limits.h"
#include "core/text.h"
#include "core/units.h"
#include "http/protocol/field_values.h"

namespace armazem {
namespace {

// ---- keys

Result<std::vector<Scope>> scopes_of(const KeysRequest& request) {
  std::vector<Scope> scopes;
  if (!request.allow.empty()) {
    const Result<Rights> rights = parse_rights(request.allow);
    if (!rights) return fail(Error(rights.error()).with_context("--allow"));
    Result<Scope> scope = Scope::make(*rights, request.prefix);
    if (!scope) return fail(std::move(scope.error()));
    scopes.push_back(std::move(*scope));
  } else if (!request.prefix.empty()) {
    return fail(ErrorCode::invalid_argument, "--prefix needs --allow, with the rights for that prefix");
  }
  for (const std::string& text : request.scopes) {
    Result<Scope> scope = Scope::parse(text);
    if (!scope) return fail(std::move(scope.error()).with_context("--scope"));
    // A scope with admin or metrics cannot have a prefix, so none can have been lost.
    const bool of_server = scope->rights.contains(Right::admin) || scope->rights.contains(Right::metrics);
    if (scope->prefix.empty() && text.ends_with(':') && !of_server) {
      return fail(ErrorCode::invalid_argument,
                  "--scope: the prefix in '" + text + "' is empty. To allow all keys, leave out the colon");
    }
    scopes.push_back(std::move(*scope));
  }
  if (scopes.empty()) {
    return fail(ErrorCode::invalid_argument, "a key needs rights: --allow read,write [--prefix orders/], or --scope");
  }
  if (scopes.size() > key_scopes_max) {
    return fail(ErrorCode::invalid_argument, "a key has at most " + std::to_string(key_scopes_max) + " scopes");
  }
  return scopes;
}

Result<void> check_note(const std::string& note) {
  if (note.size() <= key_note_bytes_max && !cli::has_control_characters(note) && is_utf8(note)) return {};
  return fail(ErrorCode::invalid_argument,
              "--note must be one line of text of at most " + std::to_string(key_note_bytes_max) + " bytes");
}

Result<NewKey> make_key(const KeysRequest& request, std::uint64_t now) {
  Result<std::vector<Scope>> scopes = scopes_of(request);
  if (!scopes) return fail(std::move(scopes.error()));
  if (auto done = check_note(request.note); !done) return fail(std::move(done.error()));
  NewKey made = new_key(std::move(*scopes), now);
  made.key.note = request.note;
  if (request.expires.empty()) return made;
  const Result<std::chrono::milliseconds> lifetime = parse_duration(request.expires);
  if (!lifetime) return fail(Error(lifetime.error()).with_context("--expires"));
  if (lifetime->count() == 0) return fail(ErrorCode::invalid_argument, "--expires must be longer than 0");
  made.key.expires_at_ms = now + static_cast<std::uint64_t>(lifetime->count());
  return made;
}

Result<void> create_key(const std::string& file, const KeysRequest& request, std::uint64_t now, std::ostream& out) {
  const Result<NewKey> made = make_key(request, now);
  if (!made) return fail(made.error());
  const Result<io::FileDescriptor> lock = lock_key_file(file);
  if (!lock) return fail(lock.error());
  std::vector<ApiKey> keys;
  if (std::filesystem::exists(file)) {
    Result<std::vector<ApiKey>> old = read_key_file(file);
    if (!old) return fail(std::move(old.error()));
    keys = std::move(*old);
  }
  if (keys.size() >= keys_max) {
    return fail(ErrorCode::storage_full, file + " is full; remove the lines of keys that were revoked long ago");
  }
  keys.push_back(made->key);
  if (auto done = write_key_file(file, keys); !done) return done;
  if (out << made->text << '\n' << std::flush) return {};
  keys.pop_back();  // its secret is lost
  if (auto done = write_key_file(file, keys); !done) return done;
  return fail(ErrorCode::storage_full, "the key cannot be printed, so it was not created");
}

Result<void> revoke_keys(const std::string& file, const KeysRequest& request, std::uint64_t now, std::ostream& err) {
  const Result<io::FileDescriptor> lock = lock_key_file(file);
  if (!lock) return fail(lock.error());
  Result<std::vector<ApiKey>> keys = read_key_file(file);
  if (!keys) return fail(std::move(keys.error()));
  for (const std::string& id : request.ids) {
    const auto found = std::ranges::find(*keys, id, &ApiKey::id);
    // The user may have given a whole key by mistake, so only a valid id is repeated.
    if (found == keys->end()) {
      return fail(ErrorCode::invalid_argument,
                  "there is no key with " +
                      (is_key_id(id) ? "the id " + id : std::string("that id; an id is the part before the dot")) +
                      "; nothing was revoked");
    }
    if (!found->revoked_at_ms) found->revoked_at_ms = now;
  }
  if (auto done = write_key_file(file, *keys); !done) return done;
  for (const std::string& id : request.ids) err << "revoked " << id << "; servers notice within two seconds\n";
  return {};
}

std::string_view state_of(const ApiKey& key, std::uint64_t now) {
  if (key.revoked_at_ms) return "revoked";
  return key.expired(now) ? "expired" : "active";
}

std::string key_json(const ApiKey& key, std::uint64_t now) {
  std::string line = "{\"id\":\"" + key.id + "\"";
  append_json_member(line, "state", state_of(key, now));
  line.append(",\"scopes\":[");
  for (const Scope& scope : key.scopes) {
    if (line.back() == '"') line.push_back(',');
    append_json_string(line, scope.text());
  }
  line.push_back(']');
  append_json_member(line, "created_at", http::rfc3339(key.created_at_ms));
  if (key.expires_at_ms) append_json_member(line, "expires_at", http::rfc3339(*key.expires_at_ms));
  if (key.revoked_at_ms) append_json_member(line, "revoked_at", http::rfc3339(*key.revoked_at_ms));
  if (!key.note.empty()) append_json_member(line, "note", key.note);
  return line + "}\n";
}

// Scopes are quoted, because a prefix may contain blanks and control characters.
std::string key_line(const ApiKey& key, std::uint64_t now) {
  std::string line =
      key.id + "  " + std::string(state_of(key, now)) + (key.revoked_at_ms || key.expired(now) ? "  " : "   ");
  line.append(key.expires_at_ms ? "expires " + http::rfc3339(*key.expires_at_ms) : "never expires");
  for (const Scope& scope : key.scopes) line += "  " + json_string(scope.text());
  if (!key.note.empty()) line.append("  ").append(key.note);
  return line + "\n";
}

Result<void> list_keys(const std::string& file, const KeysRequest& request, std::uint64_t now, std::ostream& out,
                       std::ostream& err) {
  const Result<std::vector<ApiKey>> keys = read_key_file(file);
  if (!keys) return fail(keys.error());
  for (const ApiKey& key : *keys) out << (request.json ? key_json(key, now) : key_line(key, now));
  if (keys->empty() && !request.json) err << "no keys\n";
  return {};
}

// ---- deadletters

constexpr std::size_t dead_letters_max = 10'000;  // that a command looks at

std::string time_text(std::uint64_t ms) { return ms == 0 ? "unknown" : http::rfc3339(ms); }

std::string_view kind_text(const Mutation& mutation) { return mutation.kind == Mutation::Kind::put ? "put" : "delete"; }

// Values are never printed, because they may contain anything. `show` prints their size and type.
void print_dead_letter(const DeadLetter& letter, std::ostream& out) {
  out << letter.id() << "  " << time_text(letter.set_aside_at_ms) << "  " << letter.reason << "  ";
  if (letter.mutations.empty()) {
    out << letter.raw.size() << " bytes that are not a message";
  } else {
    const Mutation& first = letter.mutations.front();
    out << kind_text(first) << ' ' << json_string(first.key.text());
    if (letter.mutations.size() > 1) out << " and " << letter.mutations.size() - 1 << " more";
  }
  out << '\n';
}

void print_dead_letter_json(const DeadLetter& letter, std::ostream& out) {
  std::string line = "{\"id\":\"" + letter.id() + "\"";
  append_json_member(line, "set_aside_at", time_text(letter.set_aside_at_ms));
  append_json_member(line, "reason", letter.reason);
  append_json_member(line, "detail", letter.detail);
  line.append(",\"mutations\":[");
  for (const Mutation& mutation : letter.mutations) {
    if (line.back() == '}') line.push_back(',');
    line.append("{\"kind\":\"").append(kind_text(mutation)).append("\"");
    append_json_member(line, "key", mutation.key.text());
    append_json_member(line, "version", mutation.version.text());
    append_json_member(line, "content_type", mutation.value.content_type);
    line.append(",\"value_bytes\":").append(std::to_string(mutation.value.bytes.size())).append("}");
  }
  out << line << "],\"message_bytes\":" << letter.raw.size() << "}\n";
}

void print_dead_letter_details(const DeadLetter& letter, std::ostream& out) {
  out << "id          " << letter.id() << "\nset aside   " << time_text(letter.set_aside_at_ms) << "\nreason      "
      << letter.reason << "\ndetail      " << letter.detail << "\nmessage     " << letter.raw.size() << " bytes\n";
  for (const Mutation& mutation : letter.mutations) {
    out << "  " << kind_text(mutation) << ' ' << json_string(mutation.key.text()) << "\n    version   "
        << mutation.version.text() << "\n    stamped   " << http::rfc3339(mutation.version.ms()) << '\n';
    if (mutation.kind == Mutation::Kind::remove) continue;
    out << "    value     " << mutation.value.bytes.size() << " bytes of " << mutation.value.content_type << '\n';
    if (mutation.expires_at_ms) out << "    expires   " << http::rfc3339(*mutation.expires_at_ms) << '\n';
  }
}

// Keeps the dead letters that the request names. False: some do not exist.
bool keep_requested(std::vector<DeadLetter>& letters, const DeadLettersRequest& request, std::ostream& err) {
  if (request.all) return true;
  bool all_found = true;
  for (const std::string& id : request.ids) {
    if (std::ranges::find(letters, id, &DeadLetter::id) != letters.end()) continue;
    err << "armazem: there is no dead letter " << id << "; `armazem deadletters list` prints their ids\n";
    all_found = false;
  }
  std::erase_if(letters, [&](const DeadLetter& letter) {
    return std::ranges::find(request.ids, letter.id()) == request.ids.end();
  });
  return all_found;
}

// Gives new versions to writes that are too old to be applied, and to all others of the same keys. The order of the
// versions stays the same over all dead letters, so the newest write of a key stays the newest. The op ids stay, so a
// write that was applied after all is still recognised. Other letters keep their versions, so newer values win.
void renew_versions(std::vector<DeadLetter>& letters, std::chrono::milliseconds retention) {
  const std::uint64_t now_ms = SystemTime().wall_ms();
  const auto oldest_ms = static_cast<std::uint64_t>(retention.count());
  std::set<Key> too_old;
  for (const DeadLetter& letter : letters) {
    for (const Mutation& mutation : letter.mutations) {
      const bool expired =
          letter.reason == to_string(DeadReason::too_old) || mutation.version.ms() + oldest_ms < now_ms;
      if (expired) too_old.insert(mutation.key);
    }
  }
  std::vector<Mutation*> in_order;
  for (DeadLetter& letter : letters) {
    for (Mutation& mutation : letter.mutations) {
      if (too_old.contains(mutation.key)) in_order.push_back(&mutation);
    }
  }
  std::ranges::stable_sort(in_order, {}, [](const Mutation* mutation) { return mutation->version; });
  Tick tick = Tick::from_ms(now_ms);
  for (Mutation* const mutation : in_order) {
    mutation->version = Version::make(tick, mutation->version.op());
    tick = tick.next();
  }
}

// False: some failed.
bool replay_or_drop(DeadLetterBox& box, std::vector<DeadLetter>& letters, const DeadLettersRequest& request,
                    std::ostream& out, std::ostream& err) {
  const bool replays = request.action == DeadLetterAction::replay;
  std::vector<std::string> ids;
  ids.reserve(letters.size());
  for (const DeadLetter& letter : letters) ids.push_back(letter.id());
  if (replays) renew_versions(letters, request.retention);
  const std::vector<Result<void>> results = replays ? box.replay(letters) : box.drop(letters);
  for (std::size_t i = 0; i < ids.size(); ++i) {
    if (results[i]) {
      out << (replays ? "replayed " : "dropped ") << ids[i] << '\n';
    } else {
      err << "armazem: dead letter " << ids[i] << ": " << results[i].error().message << '\n';
    }
  }
  return std::ranges::all_of(results, &Result<void>::has_value);
}

// ---- health

// A server that listens on all addresses is asked on loopback.
std::string address_to_ask(const std::string& listens) {
  if (listens == "0.0.0.0") return "127.0.0.1";
  return listens == "::" ? "::1" : listens;
}

Result<HttpAnswer> ask_readiness(const Settings& settings, const TimeSource& time) {
  constexpr std::chrono::seconds timeout{3};
  constexpr std::size_t answer_bytes_max = 65'536;  // it has a few hundred
  Endpoint endpoint{{address_to_ask(settings.server.address), settings.server.port}, nullptr, {}};
  if (!settings.tls_certificate.empty()) {
    // The certificate is not checked: it has the server's public names, and the request contains no secret.
    auto context = io::TlsContext::for_client(std::nullopt);
    if (!context) return fail(std::move(context.error()));
    endpoint.tls = std::move(*context);
  }
  const HttpRequest request{.target = "/health/ready?verbose",
                            .headers = "User-Agent: armazem-health\r\nConnection: close\r\n"};
  HttpAnswer answer;
  // NOLINTNEXTLINE(cppcoreguidelines-avoid-capturing-lambda-coroutines): it outlives its run
  const ServerWork ask = [&](io::IoLoop& loop, Sweeper& sweeper) -> Task<Result<void>> {
    HttpClient client(loop, sweeper, endpoint, answer_bytes_max);
    co_return co_await client.exchange(request, Deadline::after(time.now(), timeout), answer);
  };
  if (const Result<void> done = run_with_server(endpoint, time, ask); !done) return fail(done.error());
  if (answer.status < 300 && !cli::is_from_armazem(request, answer)) {
    return fail(ErrorCode::data_damaged, std::string(cli::not_armazem));
  }
  return answer;
}

}  // namespace

int run_keys(const std::string& file, const KeysRequest& request, const TimeSource& time, std::ostream& out,
             std::ostream& err) {
  if (file.empty()) {
    err << "armazem: no keys file is set; use --keys FILE, ARMAZEM_KEYS=FILE, or keys = \"FILE\" in the configuration "
           "file\n";
    return exit_usage;
  }
  Result<void> done;
  switch (request.action) {
    case KeysAction::create: done = create_key(file, request, time.wall_ms(), out); break;
    case KeysAction::list: done = list_keys(file, request, time.wall_ms(), out, err); break;
    case KeysAction::revoke: done = revoke_keys(file, request, time.wall_ms(), err); break;
  }
  if (done) return 0;
  err << "armazem: " << done.error().message << '\n';
  return done.error().code == ErrorCode::invalid_argument ? exit_usage : exit_failure;
}

int run_dead_letters(DeadLetterBox& box, const DeadLettersRequest& request, std::ostream& out, std::ostream& err) {
  const bool lists = request.action == DeadLetterAction::list;
  if (!lists && !request.all && request.ids.empty()) {
    err << "armazem: give the ids of the dead letters, or use --all\n";
    return exit_usage;
  }
  Result<std::vector<DeadLetter>> letters = box.list(lists ? request.limit : dead_letters_max + 1);
  if (!letters) {
    err << "armazem: " << letters.error().message << '\n';
    return exit_failure;
  }
  if (lists) {
    for (const DeadLetter& letter : *letters) {
      request.json ? print_dead_letter_json(letter, out) : print_dead_letter(letter, out);
    }
    if (letters->empty() && !request.json) out << "no dead letters\n";
    return 0;
  }
  const bool has_more = letters->size() > dead_letters_max;
  if (has_more) letters->pop_back();
  bool done = keep_requested(*letters, request, err);
  if (request.action == DeadLetterAction::show) {
    for (const DeadLetter& letter : *letters) print_dead_letter_details(letter, out);
  } else {
    done = replay_or_drop(box, *letters, request, out, err) && done;
  }
  if (has_more && request.all) {
    err << "armazem: these were the first " << dead_letters_max << " dead letters, and there are more\n";
    return exit_failure;
  }
  return done ? 0 : exit_failure;
}

int run_health(const Settings& settings, std::ostream& out, std::ostream& err) {
  const Result<HttpAnswer> answer = ask_readiness(settings, SystemTime());
  if (!answer) {
    err << "armazem: no healthy server at " << address_to_ask(settings.server.address) << " port "
        << settings.server.port << ": " << answer.error().message << "\n";
    return exit_failure;
  }
  out << answer->body << (answer->body.ends_with('\n') ? "" : "\n");
  return answer->status == 200 ? 0 : exit_failure;
}

}  // namespace armazem
