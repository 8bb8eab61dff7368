// Commands for all keys of a database. They go page by page, so they are not atomic, and show only what the API key may
// read. scripts/key_listing.h has their forms for MULTI and scripts.
#include <algorithm>
#include <array>
#include <random>
#include <utility>

#include "access/restore_hint.h"
#include "algorithms/pattern.h"
#include "async/turns.h"
#include "core/byte_codec.h"
#include "core/redis_names.h"
#include "resp/commands/call.h"
#include "resp/commands/command.h"
#include "resp/commands/options.h"
#include "resp/commands/scan_options.h"
#include "resp/cursors.h"
#include "resp/introspection/introspection.h"
#include "resp/limits.h"
#include "resp/permissions.h"
#include "resp/scripts/key_listing.h"
#include "resp/session/session.h"
#include "resp/session/store_wait.h"
#include "resp/store_calls.h"
#include "server/limit_refusals.h"

namespace armazem::resp {
namespace {

constexpr std::size_t bulk_frame_bytes = 8;
constexpr std::size_t matching_work_max = std::size_t{2} << 20;  // between two turns: a few milliseconds

// The keys of one database that begin alike, and for which the API key has `wanted`, a page at a time.
class KeyPages {
 public:
  KeyPages(Session& session, int database, Needs wanted, std::string_view beginning, std::string position = {})
      : session_(session),
        database_(database),
        wanted_(wanted),
        prefixes_(permitted_prefixes(session.identity.api_key(), wanted, database, beginning)) {
    request_.entries_max = limits::scan_entries_max;
    request_.keys_only = true;
    request_.with_expired = wanted == needs::removal;
    go_on_after(std::move(position));
  }

  struct Found {
    Key key;
    std::string name;
    Shape shape = Shape::string;
    std::size_t value_bytes = 0;
  };
  // Those of the next page that match.
  Task<Result<std::vector<Found>>> next(std::string_view pattern) {
    if (ended()) co_return std::vector<Found>();
    Line::Places place(session_.shares.client()->list_pages, 1);
    co_await place.free();
    Result<ListPage> page =
        co_await call_store(session_, [&](Deadline until) { return session_.services.lister.page(request_, until); });
    if (!page) co_return fail(std::move(page.error()));
    go_on_after(std::move(page->next_after).value_or(end_of(request_.prefix)));
    std::vector<Found> found;
    std::size_t work = 0;
    for (ScanEntry& entry : page->entries) {
      if (!is_in_redis_database(database_, entry.key.text())) break;
      std::string name = redis_name_of_key(database_, entry.key.text());
      work += name.size() * pattern.size();
      if (work > matching_work_max) {
        co_await others_first(&session_.shares.turn());
        work = 0;
      }
      if (missing_right(session_.identity.api_key(), wanted_, name) || !matches_pattern(pattern, name)) continue;
      const Shape shape = shape_of(entry.record.value.content_type);
      found.push_back({std::move(entry.key), std::move(name), shape, entry.value_bytes});
    }
    co_return found;
  }
  [[nodiscard]] bool ended() const noexcept { return prefixes_.empty(); }
  [[nodiscard]] const std::string& position() const noexcept { return position_; }

 private:
  // Keys are UTF-8, so none with this prefix is greater.
  static std::string end_of(const std::string& prefix) { return prefix + '\xFF'; }

  void go_on_after(std::string position) {
    position_ = std::move(position);
    std::erase_if(prefixes_, [this](const std::string& prefix) {
      return end_of(prefix) <= position_ || !is_in_redis_database(database_, position_);
    });
    if (ended()) return;
    request_.prefix = prefixes_.front();
    const bool is_within = !position_.empty() && position_.starts_with(request_.prefix);
    request_.after = is_within ? std::optional(position_) : std::nullopt;
  }

  Session& session_;
  const int database_;
  const Needs wanted_;
  std::vector<std::string> prefixes_;  // that are left
  std::string position_;
  ListRequest request_;
};

// ---- SCAN

// nullopt: the server did not give this cursor, or it has expired.
Task<Result<std::optional<std::string>>> position_of(Session& session, std::uint64_t cursor) {
  std::vector<DeclaredKey> key{{cursor_key(session.identity.owner(), cursor), true}};
  std::optional<std::string> position = session.services.spare_cursors->find(key.front().key);
  if (position) co_return position;
  Result<std::vector<Observation>> seen =
      co_await call_store(session, [&](Deadline until) { return observe(session.services.transactor, key, until); });
  if (!seen) co_return fail(std::move(seen.error()));
  if (seen->front().live) position = std::move(seen->front().bytes);
  co_return position;
}

// SCAN only reads, so it must go on while the store refuses or delays writes.
Task<void> keep_cursor(Session& session, std::uint64_t cursor, std::string position) {
  const Key key = cursor_key(session.identity.owner(), cursor);
  if (session.services.running_scripts->delay_writes())
    co_return session.services.spare_cursors->keep(key, std::move(position));
  const Result<void> kept =
      co_await keep_record(session.services.transactor, key, position, cursor_life, session.deadline());
  if (!kept) session.services.spare_cursors->keep(key, std::move(position));
}

Task<void> scan(Session& session, Arguments arguments, Reply& reply) {
  const std::optional<std::uint64_t> given = parse_cursor(arguments[1], reply);
  if (!given) co_return;
  const std::optional<ScanOptions> options = parse_scan_options(arguments.subspan(2), Scanned::keys, reply);
  if (!options) co_return;
  if (!session.identity.may_somewhere(Right::read, "scan")) co_return reply.error(no_permission_for_key);
  std::string after;
  if (*given != 0) {
    const Result<std::optional<std::string>> known = co_await position_of(session, *given);
    if (!known) co_return reply.error(store_error(session, known.error()));
    const std::optional<std::string>& position = *known;
    if (!position) co_return reply.error("ERR invalid cursor");
    after = *position;
  }
  KeyPages pages(session, session.database, needs::sight, literal_beginning(options->pattern), std::move(after));
  auto found = co_await pages.next(options->pattern);
  if (!found) co_return reply.error(store_error(session, found.error()));
  const std::uint64_t cursor = pages.ended() ? 0 : cursor_at(pages.position());
  if (cursor != 0) co_await keep_cursor(session, cursor, pages.position());
  std::erase_if(*found,
                [&](const KeyPages::Found& one) { return options->type && options->type != row_of(one.shape).name; });
  reply.array(2);
  reply.bulk(std::to_string(cursor));
  reply.array(found->size());
  for (const KeyPages::Found& one : *found) reply.bulk(one.name);
}

// ---- KEYS and DBSIZE

// A long walk goes on only while the client waits for it.
bool is_abandoned(Session& session, MonotonicTime begun) {
  return MonotonicClock::now() - begun >= session.services.transactor.store_timeout() && !session.outlet->stays_open();
}

Task<void> keys(Session& session, Arguments arguments, Reply& reply) {
  if (!is_usable_pattern(arguments[1], reply)) co_return;
  if (!session.identity.may_somewhere(Right::read, "keys")) co_return reply.error(no_permission_for_key);
  const MonotonicTime begun = MonotonicClock::now();
  std::string names;  // Each has its length before it.
  std::size_t count = 0;
  for (KeyPages pages(session, session.database, needs::sight, literal_beginning(arguments[1])); !pages.ended();) {
    auto found = co_await pages.next(arguments[1]);
    if (!found) co_return reply.error(store_error(session, found.error()));
    if (is_abandoned(session, begun) || !session.shares.hold_answer(2 * names.size() + count * bulk_frame_bytes)) {
      co_return reply.error(
          note_refusal("ERR too many keys for KEYS within --memory-budget or --answer-bytes; use SCAN"));
    }
    for (const KeyPages::Found& one : *found) put_text(names, one.name);
    count += found->size();
  }
  reply.array(count);
  for (ByteReader rest(names); count > 0; --count) reply.bulk(rest.text(names.size()));
}

Task<void> dbsize(Session& session, Arguments /*arguments*/, Reply& reply) {
  if (!session.identity.may_somewhere(Right::read, "dbsize")) co_return reply.error(no_permission_for_key);
  const MonotonicTime begun = MonotonicClock::now();
  std::uint64_t count = 0;
  for (KeyPages pages(session, session.database, needs::sight, ""); !pages.ended();) {
    if (is_abandoned(session, begun)) {
      co_return reply.error("ERR too many keys to count in time; there are at least " + std::to_string(count));
    }
    const auto found = co_await pages.next("*");
    if (!found) co_return reply.error(store_error(session, found.error()));
    count += found->size();
  }
  reply.integer(count);
}

// ---- RANDOMKEY

// Returns a position after this key, by raising one of its characters. The position is valid UTF-8.
std::string leap_from(std::string key, std::minstd_rand& random) {
  constexpr int rise_max = 8;
  constexpr int ascii_max = 127;
  const std::size_t at = random() % key.size();
  const int raised = static_cast<unsigned char>(key[at]) + std::uniform_int_distribution(1, rise_max)(random);
  if (raised > ascii_max) return key;
  key.resize(at);
  return key + static_cast<char>(raised);
}

// The store cannot find a key by its rank. So this draws among the first page and those after a few random leaps.
Task<void> randomkey(Session& session, Arguments /*arguments*/, Reply& reply) {
  if (!session.identity.may_somewhere(Right::read, "randomkey")) co_return reply.error(no_permission_for_key);
  constexpr int pages_max = 6;
  std::minstd_rand random(std::random_device{}());
  std::optional<std::string> drawn;
  std::size_t seen = 0;
  std::string position;
  std::string last_key;
  for (int page = 0; page < pages_max; page += drawn ? 1 : 0) {
    KeyPages pages(session, session.database, needs::sight, "", position);
    auto found = co_await pages.next("*");
    if (!found) co_return reply.error(store_error(session, found.error()));
    for (KeyPages::Found& one : *found) {
      if (random() % ++seen == 0) drawn = std::move(one.name);
    }
    if (pages.ended() && (page == 0 || !found->empty())) break;
    if (!found->empty()) last_key = found->back().key.text();
    // A page that is not full is the end of one of the API key's prefixes.
    const bool leaps = pages.ended() || found->size() == limits::scan_entries_max;
    position = leaps ? leap_from(last_key, random) : pages.position();
  }
  drawn ? reply.bulk(*drawn) : reply.null();
}

// ---- FLUSHDB and FLUSHALL

// Takes the keys of one transaction from the front. The store may have to read their values while other writes wait.
std::vector<DeclaredKey> take_doomed_keys(std::span<KeyPages::Found>& found) {
  std::vector<DeclaredKey> doomed;
  for (std::size_t bytes = 0; !found.empty() && bytes < limits::batch_bytes_max; found = found.subspan(1)) {
    bytes += found.front().value_bytes;
    doomed.push_back({std::move(found.front().key), false});
  }
  return doomed;
}

Task<Result<void>> empty_database(Session& session, int database) {
  for (KeyPages pages(session, database, needs::removal, ""); !pages.ended();) {
    auto found = co_await pages.next("*");
    if (!found) co_return fail(std::move(found.error()));
    for (std::span<KeyPages::Found> rest = *found; !rest.empty();) {
      std::vector<DeclaredKey> doomed = take_doomed_keys(rest);
      co_await session.shares.pay_for(doomed.size());
      if (session.has_given_up) co_return fail(ErrorCode::unavailable, "the client has closed");
      const Result<void> deleted = co_await call_store(session, [&](Deadline until) {
        return delete_keys(session.services.transactor, doomed, tag_of(session.shares.client().get()), until);
      });
      if (!deleted) co_return deleted;
    }
  }
  co_return Result<void>();
}

// Django's cache.clear() is a FLUSHDB.
bool may_flush_database_0(const Services& services, const ApiKey* api_key) noexcept {
  return services.may_flush_database_0 || missing_right(api_key, needs::removal, "");
}

constexpr std::string_view database_0_is_shared =
    "ERR database 0 is also the store of HTTP. Use another database or an API key with a prefix, or start the "
    "server with --redis-allow-flush";

// Logs the operation if it may begin.
template <bool all>
std::optional<std::string> admit_flush(Session& session, Arguments arguments) {
  if (!has_only_flush_mode(arguments, 1)) return std::string(syntax_error);
  const std::string_view name = all ? "flushall" : "flushdb";
  if (!session.identity.may_somewhere(Right::remove, name)) return std::string(no_permission_for_key);
  if ((all || session.database == 0) && !may_flush_database_0(session.services, session.identity.api_key())) {
    return std::string(database_0_is_shared);
  }
  session.identity.log_operation(name);
  log_restore_hint(name);
  return std::nullopt;
}

template <bool all>
void flush_in_script(Call& call) {
  const ScriptContext& script = *call.script;
  if (!has_only_flush_mode(call.arguments, 1)) return call.reply.error(syntax_error);
  if (script.api_key && !script.api_key->allows_somewhere(Right::remove)) {
    script.forbidden = ScriptContext::Forbidden{needs::removal, ""};
    return call.reply.error(no_permission_for_key);
  }
  if ((all || call.database == 0) && !may_flush_database_0(*script.services, script.api_key.get())) {
    return call.reply.error(database_0_is_shared);
  }
  script.audited_command = all ? "flushall" : "flushdb";
  log_restore_hint(script.audited_command);
  all ? flushall_in_transaction(call) : flushdb_in_transaction(call);
}

Task<void> flush_databases(Session& session, Arguments arguments, Reply& reply, bool all) {
  const auto error = all ? admit_flush<true>(session, arguments) : admit_flush<false>(session, arguments);
  if (error) co_return reply.error(*error);
  const int first = all ? 0 : session.database;
  for (int database = first; database < (all ? redis_databases : first + 1); ++database) {
    const Result<void> emptied = co_await empty_database(session, database);
    session.services.introspection->census.note_flush(database);
    if (!emptied) co_return reply.error("ERR some keys may be left; send it again: " + emptied.error().message);
  }
  reply.ok();
}

template <bool all>
Task<void> flush(Session& session, Arguments arguments, Reply& reply) {
  return flush_databases(session, arguments, reply, all);
}

template <bool all>
constexpr Command flush_row() {
  return {.name = all ? "flushall" : "flushdb",
          .arity = -1,
          .exclusive = flush<all>,
          .in_transaction = all ? flushall_in_transaction : flushdb_in_transaction,
          .admit = admit_flush<all>,
          .in_script = flush_in_script<all>,
          .flags = flags::writes};
}

constexpr auto keyspace_rows = std::to_array<Command>({
    {.name = "dbsize", .arity = 1, .exclusive = dbsize, .in_transaction = dbsize_in_transaction},
    flush_row<true>(),
    flush_row<false>(),
    {.name = "keys", .arity = 2, .exclusive = keys, .in_transaction = keys_in_transaction},
    {.name = "randomkey", .arity = 1, .exclusive = randomkey, .in_transaction = randomkey_in_transaction},
    {.name = "scan", .arity = -2, .exclusive = scan, .in_transaction = scan_in_transaction},
});

}  // namespace

std::span<const Command> keyspace_commands() { return keyspace_rows; }

}  // namespace armazem::resp
