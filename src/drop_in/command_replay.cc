#include "drop_in/command_replay.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "collections/stream.h"
#include "core/redis_names.h"
#include "core/text.h"
#include "drop_in/newer_commands.h"
#include "drop_in/string_edits.h"
#include "drop_in/wait_for.h"
#include "resp/commands/call.h"
#include "resp/commands/command.h"
#include "resp/commands/streams.h"
#include "resp/commands/strings.h"
#include "resp/name_digest.h"
#include "resp/protocol/words.h"

namespace armazem::drop_in {
namespace {

using redis_files::Words;

// A transaction ends when its commands, or the records and pages that they use, have this size.
constexpr std::size_t replay_step_bytes = std::size_t{4} << 20;
constexpr std::size_t bytes_per_word = 128;

// The store's clock has made these times, so every consumer and pending entry would look idle since 1970. A delivery is
// logged as XCLAIM key group consumer 0 id TIME ms RETRYCOUNT count.
void correct_stream_times(TransactionView& view, std::size_t key, const Words& words, std::uint64_t now_ms,
                          bool claims_deleted) {
  const bool is_delivery = words[0] == "xclaim" && words.size() > 9;
  if (!is_delivery && (words[0] != "xgroup" || !resp::is_word(words[1], "createconsumer"))) return;
  Stream stream(view, key);
  if (is_delivery) {
    const std::uint64_t time_ms = std::min(parse_digits<std::uint64_t>(words[7]).value_or(now_ms), now_ms);
    stream.put_consumer({words[2], words[3], time_ms, time_ms});
    const StreamId id = resp::parse_stream_id(words[5]).value_or(StreamId());
    if (claims_deleted || stream.find_pending(words[2], id)) {
      stream.put_pending({words[2], id, words[3], time_ms,
                          std::min(parse_digits<std::uint64_t>(words[9]).value_or(1), stream_number_max)});
    }
  } else {
    stream.put_consumer({words[3], words[4], now_ms, std::nullopt});
  }
  stream.save();
}

// Before Redis 7, a stream did not know its last deleted entry, so XSETID could go below that.
void forget_deleted_entries(TransactionView& view, std::size_t key) {
  Stream stream(view, key);
  if (!stream.exists()) return;
  StreamState state = stream.state();
  state.max_deleted_id = {};
  stream.set_state(state);
  stream.save();
}

// The forms are XACKDEL key group [mode] IDS count id… and XDELEX without the group. Returns false for any other.
bool delete_stream_entries(TransactionView& view, std::size_t key, const Words& words) {
  const bool acknowledges = words[0] == "xackdel";
  std::size_t at = acknowledges ? 3 : 2;
  const std::string mode = resp::is_word(words[at], "ids") ? "keepref" : resp::in_lower_case(words[at++]);
  Stream stream(view, key);
  if (!resp::is_word(words[at], "ids") || !stream.exists()) return false;
  for (at += 2; at < words.size(); ++at) {
    const std::optional<StreamId> id = resp::parse_stream_id(words[at]);
    if (!id) return false;
    if (acknowledges && !stream.erase_pending(words[2], *id)) continue;
    bool is_needed = false;
    for (const StreamGroup& group : stream.groups()) {
      if (mode == "delref") stream.erase_pending(group.name, *id);
      is_needed = is_needed || group.last_id < *id || stream.find_pending(group.name, *id);
    }
    if (mode != "acked" || !is_needed) stream.erase_entry(*id);
  }
  stream.save();
  return true;
}

// Runs the first commands.
class ReplayStep final : public Transaction {
 public:
  ReplayStep(const std::deque<LoggedCommand>& commands, const ReplayOptions& options)
      : commands_(commands), is_before_redis_7_(options.is_before_redis_7) {
    is_large = true;
    large_bytes_max = SIZE_MAX / 8;
    not_before = Tick::from_ms(SystemTime().wall_ms());
    meter_.begin_attempt(
        {.is_large = true, .value_bytes_max = options.value_bytes_max, .time = {std::chrono::hours(24)}});
  }

  void run(TransactionView& view) override {
    std::size_t value_bytes = 0;
    for (done = 0; done < commands_.size() && view.used_bytes() + value_bytes < replay_step_bytes; ++done) {
      error = perform(view, commands_[done], value_bytes);
      if (!error.empty()) return;
      view.close_opened();
    }
    view.commit();
  }

  std::size_t done = 0;
  std::string error;  // It belongs to the command after those that are done.

 private:
  // Adds the size of the values that it writes first in this transaction.
  std::string perform(TransactionView& view, const LoggedCommand& logged, std::size_t& value_bytes) {
    const Words& words = logged.words;
    const auto open = [&](std::size_t word, std::optional<int> database) {
      return view.open(key_of_redis_name(database.value_or(logged.database), words[word], resp::name_digest));
    };
    if (words[0] == "flushdb" || words[0] == "flushall") {
      view.remove_range(range_of_redis_keys(redis_database_prefix(words[0] == "flushdb" ? logged.database : 0)));
      if (words[0] == "flushall") view.remove_range(range_of_redis_keys(redis_databases_prefix()));
      return {};
    }
    if ((words[0] == "xackdel" || words[0] == "xdelex") && words.size() > 4) {
      return delete_stream_entries(view, open(1, {}), words) ? "" : "its form is unknown";
    }
    const resp::Command* const command = resp::find_command(words[0]);
    if (command == nullptr || command->on_data == nullptr || command->runs_script() || !command->has_keys()) {
      return "Armazém cannot replay it";
    }
    if (!command->takes(words.size())) return resp::arity_error(command->name);
    arguments_.assign(words.begin(), words.end());
    opened_.clear();
    for (const resp::KeyUse& use : command->key_uses(arguments_)) opened_.push_back(open(use.argument, use.database));
    const bool is_first_use = !opened_.empty() && !view.is_uncommitted(opened_[0]);
    if (is_before_redis_7_ && words[0] == "xsetid") forget_deleted_entries(view, opened_[0]);
    std::string failure = execute(view, *command, logged);
    if (!failure.empty() || opened_.empty()) return failure;
    if (is_first_use) value_bytes += view.get(opened_[0]).bytes.size();
    correct_stream_times(view, opened_[0], words, not_before.ms(), is_before_redis_7_);
    return {};
  }

  std::string execute(TransactionView& view, const resp::Command& command, const LoggedCommand& logged) {
    std::string answer;
    resp::Reply reply(answer, resp::Dialect::resp2);
    resp::Call call(arguments_, opened_, view, reply, meter_);
    call.database = logged.database;
    call.execute(command, command.on_data);
    if (!logged.later_edits.empty() && !answer.starts_with('-')) {
      std::string bytes(call.entry().bytes);
      apply_string_edits(logged.later_edits, bytes);
      answer.clear();
      if (call.fits(bytes.size())) resp::edit_string(call, call.entry(), std::move(bytes));
    }
    if (!resp::may_commit(view, meter_)) return "it was stopped: " + meter_.error();
    return answer.starts_with('-') ? std::string(resp::without_line_ends(answer).substr(1)) : std::string();
  }

  const std::deque<LoggedCommand>& commands_;
  bool is_before_redis_7_;
  resp::CostMeter meter_;
  std::vector<std::string_view> arguments_;
  std::vector<std::size_t> opened_;
};

Result<void> run_all(std::deque<LoggedCommand>& commands, Store& store, io::IoLoop& loop,
                     const ReplayOptions& options) {
  gather_string_edits(commands, options.value_bytes_max);
  while (!commands.empty()) {
    const auto step = std::make_shared<ReplayStep>(commands, options);
    Batch batch{.mutations = {}, .transactions = {step}, .page_bytes = options.page_bytes};
    const Deadline deadline = Deadline::after(MonotonicClock::now(), std::chrono::minutes(10));
    const Result<BatchResult> result =
        wait_for(loop, store.write(std::move(batch), {.now_ms = TimeBeforeExpiries().wall_ms()}, deadline));
    const Result<Ending> ending = result ? result->ending_of(0) : fail(result.error());
    if (!ending) return fail(ending.error());
    if (!step->error.empty()) {
      const LoggedCommand& failed = commands[step->done];
      return fail(ErrorCode::precondition, "at byte " + std::to_string(failed.offset) + ", the command '" +
                                               percent_encode_path(resp::excerpt(failed.words[0])) +
                                               "' fails: " + step->error);
    }
    if (*ending != Ending::done) return fail(ErrorCode::internal, "the store has refused the commands");
    commands.erase(commands.begin(), commands.begin() + static_cast<std::ptrdiff_t>(step->done));
  }
  return {};
}

// It has the commands that were read and have not run yet.
struct CommandBacklog {
  std::deque<LoggedCommand> commands;
  std::size_t bytes = 0;
  int database = 0;
  bool is_in_multi = false;
  std::uint64_t now_ms = SystemTime().wall_ms();

  void add(std::uint64_t offset, Words words, redis_files::Losses& losses) {
    for (const std::string& word : words) bytes += word.size() + bytes_per_word;
    words[0] = resp::in_lower_case(words[0]);
    const auto selected = words[0] == "select" ? parse_digits<std::uint16_t>(words.back()) : std::nullopt;
    if (selected) {
      database = *selected;
    } else if (words[0] == "multi" || words[0] == "exec") {
      is_in_multi = words[0] == "multi";
    } else if (database >= redis_databases && words[0] != "flushall") {
      losses.add("all keys of database " + std::to_string(database));
    } else {
      for (Words& known : in_known_commands(std::move(words), database, now_ms, losses)) {
        commands.push_back({offset, database, std::move(known)});
      }
    }
  }
};

}  // namespace

Result<std::optional<std::uint64_t>> replay_commands(redis_files::FileInput& in, Store& store,
                                                     const ReplayOptions& options, redis_files::Losses& losses) {
  const io::LoopGroup loops("replay", 1);
  CommandBacklog backlog;
  std::uint64_t whole_up_to = in.offset();
  while (true) {
    const std::uint64_t offset = in.offset();
    Words words = redis_files::read_logged_command(in, options.value_bytes_max);
    if (words.empty()) break;
    backlog.add(offset, std::move(words), losses);
    if (backlog.is_in_multi) continue;
    whole_up_to = in.offset();
    if (backlog.bytes < replay_step_bytes) continue;
    if (auto ran = run_all(backlog.commands, store, loops[0], options); !ran) return fail(ran.error());
    backlog.bytes = 0;
  }
  if (backlog.is_in_multi) in.take(1);  // Its EXEC is missing, so the file is cut.
  if (!in.ok() && (!in.is_cut() || !options.may_be_torn)) return fail(in.status().error());
  std::erase_if(backlog.commands, [whole_up_to](const LoggedCommand& one) { return one.offset >= whole_up_to; });
  if (auto ran = run_all(backlog.commands, store, loops[0], options); !ran) return fail(ran.error());
  return in.is_cut() ? std::optional(whole_up_to) : std::nullopt;
}

}  // namespace armazem::drop_in
