#include "resp/scripts/key_listing.h"

#include <algorithm>
#include <chrono>
#include <limits>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "algorithms/pattern.h"
#include "core/limits.h"
#include "core/redis_names.h"
#include "resp/commands/scan_options.h"
#include "resp/cursors.h"
#include "resp/limits.h"
#include "resp/name_digest.h"
#include "resp/permissions.h"
#include "resp/scripts/script.h"

namespace armazem::resp {
namespace {

constexpr std::size_t listed_key_work = 512;

struct ListedNames {
  std::vector<std::string> names;
  std::size_t count = 0;
  std::size_t bytes = 0;  // The names take this much memory.
  std::string position;  // It is empty at the end.
  bool is_in_doubt = false;  // The pattern could not decide about a long name, so the names are incomplete.
};

struct NameSearch {
  int database = 0;
  ScanOptions options = {};
  Needs wanted = needs::sight;
  std::size_t count = std::numeric_limits<std::size_t>::max();  // It looks at one page of the store, or this many keys.
  bool keeps_names = true;
};

// Returns false if the page has left the database, a limit is exceeded, or a name is in doubt.
bool take_names(Call& call, const KeyListing& listing, const NameSearch& search, ListedNames& listed) {
  const ScanOptions& options = search.options;
  for (const KeyListing::Entry& entry : listing.entries) {
    if (!is_in_redis_database(search.database, entry.key)) return false;
    std::string name = redis_name_of_key(search.database, entry.key);
    if (!call.spend(listed_key_work + name.size() * options.pattern.size())) return false;
    if (options.type && options.type != row_of(entry.shape).name) continue;
    const Match match = match_key(options.pattern, name, entry.key);
    if (match == Match::no || missing_right(call.script->api_key.get(), search.wanted, name)) continue;
    listed.is_in_doubt = match == Match::unknown;
    if (listed.is_in_doubt) return false;
    ++listed.count;
    if (!search.keeps_names) continue;
    listed.bytes += name.size() + 3 * sizeof(std::string);  // The vector doubles as it grows.
    if (!call.meter.hold(CostMeter::Memory::members, listed.bytes)) return false;
    listed.names.push_back(std::move(name));
  }
  const std::optional<std::string>& next = listing.next_after;
  // A page that ends early has passed many deleted keys, which take as long.
  const std::size_t passed =
      next ? limits::scan_entries_max - std::min(limits::scan_entries_max, listing.entries.size()) : 0;
  return call.spend(passed * listed_key_work) && (!next || is_in_redis_database(search.database, *next));
}

void shorten(KeyListing& listing, std::size_t keys_max) {
  if (listing.entries.size() <= keys_max) return;
  listing.entries.resize(keys_max);
  listing.next_after = listing.entries.back().key;
}

ListedNames list_names(Call& call, const NameSearch& search, const std::string& after = {}) {
  ListedNames listed;
  std::size_t looked_at = 0;
  const std::string beginning = literal_beginning(search.options.pattern);
  for (const std::string& prefix :
       permitted_prefixes(call.script->api_key.get(), search.wanted, search.database, beginning)) {
    if (prefix + '\xFF' <= after) continue;  // Keys are UTF-8, so none with this prefix is greater.
    for (std::optional<std::string> next = after.starts_with(prefix) ? after : ""; next;) {
      KeyListing listing = call.view.list_keys(prefix, *next);
      // A script may pass the whole page to `unpack`, which takes no more than 8,000 values.
      if (search.count > std::max(looked_at, limits::scan_entries_max)) shorten(listing, search.count - looked_at);
      if (!take_names(call, listing, search, listed)) return listed;
      looked_at += listing.entries.size();
      next = std::move(listing.next_after);
      if (!next || looked_at < search.count) continue;
      listed.position = std::move(*next);
      return listed;
    }
  }
  return listed;
}

void remove_all(Call& call, int database) {
  const ListedNames listed = list_names(call, {.database = database, .wanted = needs::removal});
  for (const std::string& name : listed.names) {
    if (!call.spend(listed_key_work)) return;
    const std::size_t key = call.view.open(key_of_redis_name(database, name, name_digest));
    if (!call.spend(call.view.get(key).bytes.size())) return;
    call.view.remove_if_stored(key);
  }
}

// Otherwise it has answered with an error. An empty list would let a script that clears keys report success.
bool may_list(Call& call) {
  const std::shared_ptr<const ApiKey>& api_key = call.script->api_key;
  if (!api_key || api_key->allows_somewhere(Right::read)) return true;
  call.script->forbidden = ScriptContext::Forbidden{needs::sight, ""};
  call.reply.error(no_permission_for_key);
  return false;
}

// Otherwise it has answered with an error.
bool is_certain(Call& call, const ListedNames& listed) {
  if (listed.is_in_doubt) call.refuse("ERR " + std::string(unknown_match));
  return !listed.is_in_doubt;
}

void reply_listed(Call& call, const ListedNames& listed) {
  call.reply.array(listed.names.size());
  for (const std::string& name : listed.names) {
    if (!call.spend()) return;
    call.reply.bulk(name);
  }
}

Key key_of_cursor(const Call& call, std::uint64_t cursor) {
  const std::shared_ptr<const ApiKey>& api_key = call.script->api_key;
  return cursor_key(api_key ? std::string_view(api_key->id) : "", cursor);
}

std::string position_of_cursor(Call& call, std::uint64_t cursor) {
  if (cursor == 0) return {};
  return position_in(call.database, call.view.get(call.view.open(key_of_cursor(call, cursor))).bytes);
}

// Returns the first page that has a key.
ListedNames first_names(Call& call, NameSearch search) {
  search.count = 0;
  ListedNames listed = list_names(call, search);
  while (listed.names.empty() && !listed.position.empty()) listed = list_names(call, search, listed.position);
  return listed;
}

}  // namespace

void keys_in_transaction(Call& call) {
  if (!is_usable_pattern(call.arguments[1], call) || !may_list(call)) return;
  const ListedNames listed = list_names(call, {call.database, {call.arguments[1]}});
  if (is_certain(call, listed)) reply_listed(call, listed);
}

void scan_in_transaction(Call& call) {
  const std::optional<std::uint64_t> given = parse_cursor(call.arguments[1], call.reply);
  const auto options = given ? parse_scan_options(call.arguments.subspan(2), Scanned::keys, call.reply) : std::nullopt;
  if (!given || !options || !is_usable_pattern(options->pattern, call) || !may_list(call)) return;
  const std::string after = position_of_cursor(call, *given);
  NameSearch search{call.database, *options};
  if (!call.script->read_only) search.count = call.meter.scans.grant(options->count.value_or(0));
  const ListedNames listed = list_names(call, search, after);
  if (!is_certain(call, listed)) return;
  const std::uint64_t cursor = listed.position.empty() ? 0 : cursor_at(listed.position);
  if (cursor != 0) {
    const auto life_ms = static_cast<std::uint64_t>(std::chrono::milliseconds(cursor_life).count());
    call.view.put(call.view.open(key_of_cursor(call, cursor)),
                  {listed.position, "application/octet-stream", ValueForm::bytes}, call.view.now_ms() + life_ms,
                  Call::Write::replacement);
  }
  call.reply.array(2);
  call.reply.bulk(std::to_string(cursor));
  reply_listed(call, listed);
}

void dbsize_in_transaction(Call& call) {
  if (may_list(call)) call.reply.integer(list_names(call, {.database = call.database, .keeps_names = false}).count);
}

void randomkey_in_transaction(Call& call) {
  if (!may_list(call)) return;
  const ListedNames listed = first_names(call, {call.database});
  listed.names.empty() ? call.reply.null() : call.reply.bulk(listed.names[call.view.random() % listed.names.size()]);
}

bool has_removable_key(Call& call, int database) {
  return !first_names(call, {.database = database, .wanted = needs::removal}).names.empty();
}

void remove_key_by_key(Call& call, int first_database, int last_database) {
  if (first_database == last_database) return remove_all(call, first_database);
  // On SQL each listing costs a pass, so only the databases that have keys are listed.
  std::set<int> used{0};
  for (std::optional<std::string> next = ""; next && call.spend(listed_key_work);) {
    KeyListing listing = call.view.list_keys(redis_databases_prefix(), *next);
    for (const KeyListing::Entry& entry : listing.entries) used.insert(redis_database_of_key(entry.key).value_or(0));
    next = std::move(listing.next_after);
    const int last = next ? redis_database_of_key(*next).value_or(0) : 0;
    if (last == 0) continue;
    used.insert(last);
    next = redis_database_prefix(last) + '\xFF';
  }
  for (const int database : used) {
    if (database >= first_database && database <= last_database) remove_all(call, database);
  }
}

}  // namespace armazem::resp
