// One command while it runs on the records of its keys. As in Redis, a command checks everything before it writes, so
// one that answers with an error has changed nothing.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "collections/tree.h"
#include "core/collection.h"
#include "core/transaction.h"
#include "core/workspace.h"
#include "resp/commands/event_classes.h"
#include "resp/execution/cost_meter.h"
#include "resp/protocol/reply.h"
#include "resp/protocol/request_parser.h"

namespace armazem::resp {

class Broker;
class KeyLog;
struct Blocking;
struct Command;
struct RefusedCommand;
struct ScriptContext;

inline constexpr std::string_view syntax_error = "ERR syntax error";
inline constexpr std::string_view wrong_type = "WRONGTYPE Operation against a key holding the wrong kind of value";
inline constexpr std::string_view not_an_integer = "ERR value is not an integer or out of range";
inline constexpr std::string_view not_a_float = "ERR value is not a valid float";
inline constexpr std::string_view would_overflow = "ERR increment or decrement would overflow";
inline constexpr std::string_view not_finite = "ERR increment would produce NaN or Infinity";

// What the commands of one unit have done, also those of its scripts. It follows from their flags.
struct UnitEffects {
  bool has_popped = false;  // A pop has changed its key.
  bool has_trimmed = false;
  bool has_removed = false;  // A command of those that `removes_members` counts has changed its key.
  bool removes_members = false;
  bool deletes_keys = false;
  bool writes_more = false;
  // Its first write sets it: to true, unless that removes something or has flags::follows_up.
  std::optional<bool> begins_by_adding;
};

class Call {
 public:
  using Entry = TransactionView::Entry;
  using Write = TransactionView::Write;

  // `keys[i]`: the index in the view of the command's key i.
  Call(Arguments all, std::span<const std::size_t> keys, TransactionView& records, Reply& answer,
       CostMeter& cost) noexcept
      : arguments(all), view(records), reply(answer), meter(cost), keys_(keys) {}

  const Arguments arguments;
  TransactionView& view;
  Reply& reply;
  CostMeter& meter;
  const ScriptContext* script = nullptr;  // of EVAL and its relatives
  Blocking* blocking = nullptr;  // It is null where a command cannot wait. See commands/blocking.h.
  int database = 0;
  bool writes = false;  // The command's row says so.
  const Broker* broker = nullptr;  // PUBLISH counts its receivers there.
  EventClasses notified = 0;  // It is 0 while keyspace notifications are off.
  std::vector<RefusedCommand>* refusals = nullptr;  // If it is set, a script adds those of its commands.
  KeyLog* key_log = nullptr;  // If it is set, a script notes the keys of its commands there.
  UnitEffects* effects = nullptr;  // If it is set, `execute` adds to it.
  std::string unexpected_error;  // It is set by `fail_unlike_redis`.
  bool is_refused = false;  // It is set by that, by `refuse` and by `decline`.

  // An exception stops the command like a limit, so nothing of it is committed, and Lua never sees one.
  void execute(const Command& command, void (*function)(Call&)) noexcept;

  [[nodiscard]] std::size_t key_count() const noexcept { return keys_.size(); }
  [[nodiscard]] std::size_t key(std::size_t i) const noexcept { return keys_[i]; }
  [[nodiscard]] Entry entry(std::size_t i = 0) const noexcept { return view.get(keys_[i]); }
  // For a command with two keys. Their names do not tell, because a long key has two (core/redis_names.h).
  [[nodiscard]] bool names_one_key_twice() const noexcept { return view.is_same_key(keys_[0], keys_[1]); }

  // ---- If these return false, a limit is exceeded or the view has met an obstacle. The command must stop.

  // Counts work, and also what the collections have done.
  [[nodiscard]] bool spend(std::size_t work = 0) noexcept {
    return meter.spend(work + std::exchange(view.workspace().work, 0)) && meter.hold_answer(reply.size()) &&
           view.workspace().obstacle() == Obstacle::none;
  }
  // These two refuse work on `count` members, or an answer with that many elements, before a page is read for it.
  [[nodiscard]] bool affords(std::uint64_t count, std::size_t each = Tree::operation_work) noexcept;
  [[nodiscard]] bool expects(std::uint64_t elements) noexcept;

  // Answers with an error that Redis does not have. If that ends a script, its writes are undone.
  void decline(std::string_view error);
  // The same for a limit, which is counted.
  void refuse(std::string error);
  // The same for a write. A program for Redis does not expect it, and would leave
  // half of its work behind. So the whole EXEC, or the script that this error ends, is undone.
  void fail_unlike_redis(std::string error);

  // ---- These answer with Redis's error when they return nullopt or false.

  [[nodiscard]] std::optional<std::int64_t> integer(std::size_t argument);
  // The key has this shape, or does not exist.
  [[nodiscard]] std::optional<Entry> entry_of(Shape shape, std::size_t i = 0);
  [[nodiscard]] bool fits(std::size_t value_bytes);

  // How a command counts the time at which a key expires.
  struct TimeUnit {
    std::int64_t ms = 1;
    bool from_now = true;
  };
  // In Unix milliseconds; it may have passed. A time after the year 9999 becomes the end of that year.
  [[nodiscard]] std::optional<std::int64_t> expiry(std::size_t argument, TimeUnit unit, bool must_be_positive);

  // ----

  [[nodiscard]] bool has_passed(std::int64_t time_ms) const noexcept;
  void reply_value(const Entry& found);
  // Publishes a keyspace event about the command's key `i`. Call it after the write. If that has emptied a collection,
  // the event `del` follows.
  void notify(EventClasses kind, std::string_view event, std::size_t i = 0) {
    if (notified != 0) publish_events(kind, event, i);
  }

  // ---- These write, and publish their event.

  void remove_key(std::size_t i = 0);
  // The first key must be live. A time that has passed removes it, and nullopt makes it stay.
  void change_expiry(std::optional<std::int64_t> time_ms);

 private:
  void note_effects(const Command& command) const noexcept;

  void publish_events(EventClasses kind, std::string_view event, std::size_t i);

  const std::span<const std::size_t> keys_;
};

inline constexpr Call::TimeUnit in_seconds{1000, true};
inline constexpr Call::TimeUnit in_milliseconds{1, true};
inline constexpr Call::TimeUnit at_second{1000, false};
inline constexpr Call::TimeUnit at_millisecond{1, false};

// Call it after a command. If the view has met a limit or damage, it tells the meter.
[[nodiscard]] bool may_commit(TransactionView& view, CostMeter& meter);

// A string as HTTP will show it: text if it is UTF-8.
[[nodiscard]] Value string_value(std::string bytes);
// The other parts of that value.
struct StringType {
  std::string_view content_type;
  ValueForm form;
};
[[nodiscard]] StringType type_of_string(std::string_view bytes) noexcept;

// nullopt: it has answered with an error.
[[nodiscard]] std::optional<int> parse_database(std::string_view argument, Reply& reply);

}  // namespace armazem::resp
