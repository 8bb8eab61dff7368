// Commands for all keys of a database. They go page by page, and show only what the API key may read.
// scripts/key_listing.h has their forms for MULTI and scripts.
#include <algorithm>
#include <array>
#include <atomic>
#include <limits>
#include <memory>
#include <random>
#include <utility>
#include <vector>

#include "algorithms/pattern.h"
#include "core/limits.h"
#include "io/log.h"
#include "resp/commands/call.h"
#include "resp/commands/command.h"
#include "resp/commands/scan_options.h"
#include "resp/cursors.h"
#include "resp/introspection/introspection.h"
#include "resp/limits.h"
#include "resp/permissions.h"
#include "resp/scripts/key_listing.h"
#include "resp/session/session.h"
#include "resp/session/store_wait.h"
#include "resp/session_commands/flush.h"
#include "resp/session_commands/key_pages.h"
#include "resp/store_calls.h"
#include "server/limit_refusals.h"

namespace armazem::resp {
namespace {

// A long walk goes on only while the client waits for it.
bool is_abandoned(Session& session, MonotonicTime begun) {
  return MonotonicClock::now() - begun >= session.services.transactor.store_timeout() && !session.outlet->stays_open();
}

// The gate takes the memory of an answer as allocated when it is granted. So the names are gathered as the answer itself.
struct Walked {
  std::string elements;
  std::size_t count = 0;
  bool is_complete = false;
  std::string position;  // SCAN goes on after it.

  void keep_names(const std::vector<KeyPages::Found>& page) {
    Reply gathered(elements, Dialect::resp2);  // Both dialects have the same form for a name.
    for (const KeyPages::Found& one : page) gathered.bulk(one.name);
  }
  // A buffer exists twice while it grows.
  [[nodiscard]] bool fits(Session& session) const { return session.shares.hold_answer(2 * elements.size()); }
  void answer(Reply& reply) {
    reply.array(count);
    reply.adopt(std::move(elements));
  }
};

std::string walk_error(const Error& error) {
  return error.code == ErrorCode::invalid_argument ? note_refusal("ERR " + error.message) : store_error(error);
}

// ---- SCAN

// Returns the beginning if the server does not know the cursor.
Task<Result<std::string>> position_of(Session& session, std::uint64_t cursor) {
  if (cursor == 0) co_return std::string();
  std::vector<DeclaredKey> key{{cursor_key(session.identity.owner(), cursor), true}};
  std::optional<std::string> spare = session.services.spare_cursors->find(key.front().key);
  if (spare) co_return position_in(session.database, *spare);
  Result<std::vector<Observation>> seen =
      co_await call_store(session, [&](Deadline until) { return observe(session.services.transactor, key, until); });
  if (!seen) co_return fail(std::move(seen.error()));
  co_return position_in(session.database, seen->front().bytes);
}

// SCAN only reads, so it must go on while the store refuses or delays writes. After an error, only this process has the
// cursor.
Task<Result<void>> keep_cursor(Session& session, std::uint64_t cursor, std::string position) {
  const Key key = cursor_key(session.identity.owner(), cursor);
  Result<void> kept;
  if (!session.services.running_scripts->delay_writes()) {
    kept = co_await keep_record(session.services.transactor, key, position, cursor_life, session.deadline());
    if (kept) co_return kept;
  }
  session.services.spare_cursors->keep(key, std::move(position));
  co_return kept;
}

void log_first_restart() {
  static std::atomic_flag is_logged;
  if (is_logged.test_and_set()) return;
  log::info("SCAN began again at an unknown cursor", {{"remedy", "ask for each page within an hour of the last"}});
}

// It reads one page of the store, and more until COUNT keys were looked at, or the memory budget has no more.
Task<Result<Walked>> scan_pages(Session& session, KeyPages& pages, const ScanOptions& options) {
  const MonotonicTime begun = MonotonicClock::now();
  const std::size_t count = options.count.value_or(0);
  Walked walked;
  for (bool goes_on = true; goes_on;) {
    const auto found =
        co_await pages.next(options.pattern, std::max(count, limits::scan_entries_max) - pages.looked_at());
    if (!found) co_return fail(found.error());
    walked.keep_names(*found);
    walked.count += found->size();
    goes_on = !pages.ended() && pages.looked_at() < count && walked.fits(session) && !is_abandoned(session, begun);
  }
  walked.position = pages.position();
  walked.is_complete = pages.ended();
  co_return walked;
}

Task<void> scan(Session& session, Arguments arguments, Reply& reply) {
  const std::optional<std::uint64_t> given = parse_cursor(arguments[1], reply);
  if (!given) co_return;
  const std::optional<ScanOptions> options = parse_scan_options(arguments.subspan(2), Scanned::keys, reply);
  if (!options || !is_usable_pattern(options->pattern, reply)) co_return;
  if (!session.identity.may_somewhere(Right::read, "scan")) co_return reply.error(no_permission_for_key);
  const Result<std::string> after = co_await position_of(session, *given);
  if (!after) co_return reply.error(store_error(after.error()));
  KeyPages::Options page{session.database, needs::sight, literal_beginning(options->pattern), *after, options->type};
  // Programs may read only the first page, so large values do not end it.
  if (*given == 0) page.read_bytes_max = std::numeric_limits<std::size_t>::max();
  KeyPages pages(session, std::move(page));
  Result<Walked> found = co_await scan_pages(session, pages, *options);
  if (!found) co_return reply.error(walk_error(found.error()));
  const std::uint64_t cursor = found->is_complete ? 0 : cursor_at(found->position);
  Result<void> kept;
  if (cursor != 0) kept = co_await keep_cursor(session, cursor, found->position);
  if (*given != 0 && after->empty()) {
    // Processes that cannot share their cursors would begin again for ever.
    if (!kept && !session.services.is_alone) co_return reply.error(store_error(kept.error()));
    log_first_restart();
  }
  reply.array(2);
  reply.bulk(std::to_string(cursor));
  found->answer(reply);
}

// ---- KEYS and DBSIZE

struct Walk {
  std::string_view pattern = "*";
  bool keeps_names = false;
  MonotonicTime begun = MonotonicClock::now();
};

Task<Result<Walked>> walk_once(Session& session, Walk walk, StoreMoment* moment) {
  KeyPages pages(session,
                 {.database = session.database, .beginning = literal_beginning(walk.pattern), .moment = moment});
  Walked walked;
  while (!pages.ended()) {
    if (is_abandoned(session, walk.begun)) co_return walked;
    const auto found = co_await pages.next(walk.pattern);
    if (!found) co_return fail(found.error());
    if (walk.keeps_names) {
      if (!walked.fits(session)) co_return walked;
      walked.keep_names(*found);
    }
    walked.count += found->size();
  }
  walked.is_complete = true;
  co_return walked;
}

// In one moment, a key that is renamed during the walk is seen exactly once. A SQL store holds none. Each recovery from a
// failed write takes the moment away, so on a failing disk only a walk without one can end.
Task<Result<Walked>> walk_keys(Session& session, Walk walk) {
  constexpr int moments_max = 2;
  for (int moments = 0; moments < moments_max; ++moments) {
    const Result<std::unique_ptr<StoreMoment>> moment =
        co_await call_store(session, [&](Deadline until) { return session.services.lister.hold_moment(until); });
    if (!moment) co_return fail(moment.error());
    Result<Walked> walked = co_await walk_once(session, walk, moment->get());
    if (walked || !*moment || !(*moment)->is_lost()) co_return walked;
  }
  co_return co_await walk_once(session, walk, nullptr);
}

Task<void> keys(Session& session, Arguments arguments, Reply& reply) {
  if (!is_usable_pattern(arguments[1], reply)) co_return;
  if (!session.identity.may_somewhere(Right::read, "keys")) co_return reply.error(no_permission_for_key);
  const Walk walk{.pattern = arguments[1], .keeps_names = true};
  Result<Walked> walked = co_await walk_keys(session, walk);
  if (!walked) co_return reply.error(walk_error(walked.error()));
  if (!walked->is_complete) {
    co_return reply.error(note_refusal("ERR too many keys for KEYS within --memory-budget; use SCAN"));
  }
  walked->answer(reply);
}

// Returns nullopt if the keys have to be listed. That is also how a store that has failed gives its error.
Task<std::optional<std::uint64_t>> count_in_ledger(Session& session) {
  KeyLedger* const ledger = session.services.introspection->options.ledger;
  const ApiKey* const api_key = session.identity.api_key();
  if (ledger == nullptr || (api_key != nullptr && !api_key->allows(Right::read, ""))) co_return std::nullopt;
  constexpr std::chrono::milliseconds patience{100};  // A list need not wait for the writer.
  LedgerCalls& calls = session.services.introspection->census.ledger_calls;
  std::uint64_t counted_bytes = 0;
  for (const MonotonicTime begun = MonotonicClock::now(); !is_abandoned(session, begun);) {
    const Result<KeyCounts> counts = co_await calls.count_keys(*ledger, patience);
    if (!counts || counts->state == KeyCounts::State::too_high) break;
    if (counts->state == KeyCounts::State::exact) {
      co_return counts->databases[static_cast<std::size_t>(session.database)].keys;
    }
    // The ledger begins again after each failed write, so on a failing disk it may never end.
    if (std::exchange(counted_bytes, counts->bytes) > counts->bytes) break;
  }
  co_return std::nullopt;
}

Task<void> dbsize(Session& session, Arguments /*arguments*/, Reply& reply) {
  if (!session.identity.may_somewhere(Right::read, "dbsize")) co_return reply.error(no_permission_for_key);
  const Walk walk;
  if (const std::optional<std::uint64_t> count = co_await count_in_ledger(session)) co_return reply.integer(*count);
  const Result<Walked> walked = co_await walk_keys(session, walk);
  if (!walked) co_return reply.error(store_error(walked.error()));
  if (!walked->is_complete) {
    co_return reply.error("ERR too many keys to count in time; there are at least " + std::to_string(walked->count));
  }
  reply.integer(walked->count);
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
  constexpr std::size_t page_bytes_max = std::size_t{1} << 20;
  std::minstd_rand random(std::random_device{}());
  std::optional<std::string> drawn;
  std::size_t seen = 0;
  std::string position;
  std::string last_key;
  for (int page = 0; page < pages_max; page += drawn ? 1 : 0) {
    KeyPages pages(session, {.database = session.database, .position = position, .read_bytes_max = page_bytes_max});
    auto found = co_await pages.next("*");
    if (!found) co_return reply.error(store_error(found.error()));
    for (KeyPages::Found& one : *found) {
      if (random() % ++seen == 0) drawn = std::move(one.name);
    }
    if (pages.ended() && (page == 0 || !found->empty())) break;
    if (!found->empty()) last_key = found->back().key.text();
    const bool leaps = pages.ended() || (!found->empty() && pages.is_within_a_prefix());
    position = leaps ? leap_from(last_key, random) : pages.position();
  }
  drawn ? reply.bulk(*drawn) : reply.null();
}

constexpr auto keyspace_rows = std::to_array<Command>({
    {.name = "dbsize", .arity = 1, .exclusive = dbsize, .in_transaction = dbsize_in_transaction},
    {.name = "flushall",
     .arity = -1,
     .exclusive = flushall,
     .in_transaction = flushall_in_transaction,
     .flags = flags::writes},
    {.name = "flushdb",
     .arity = -1,
     .exclusive = flushdb,
     .in_transaction = flushdb_in_transaction,
     .flags = flags::writes},
    {.name = "keys", .arity = 2, .exclusive = keys, .in_transaction = keys_in_transaction},
    {.name = "randomkey", .arity = 1, .exclusive = randomkey, .in_transaction = randomkey_in_transaction},
    {.name = "scan", .arity = -2, .exclusive = scan, .in_transaction = scan_in_transaction},
});

}  // namespace

std::span<const Command> keyspace_commands() { return keyspace_rows; }

}  // namespace armazem::resp
