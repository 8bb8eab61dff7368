#include "resp/execution/job_commands.h"

#include <algorithm>
#include <array>

namespace armazem::resp {
namespace {

// A script that adds a job often answers with its id, which is shorter.
constexpr std::size_t scripted_job_bytes_min = 64;

constexpr std::string_view before_parent_id = R"("parent_id": ")";
constexpr std::size_t parent_id_bytes_max = 128;
constexpr std::string_view before_delivery_tag = R"("delivery_tag": ")";
constexpr std::size_t delivery_tag_from_end_max = 256;  // It is the last property of a message.
constexpr std::string_view dramatiq_message_id = R"("redis_message_id":)";

// An empty member matches everything.
struct WorkerWrite {
  std::string_view command = {};
  std::string_view in_key = {};
  std::string_view in_last_argument = {};
  std::string_view after_last = {};  // The user's data lies before the last occurrence of this, and must not match.
};

constexpr std::array worker_writes = {
    // Celery copies each job that it pops, and takes a lock to restore old copies.
    WorkerWrite{.in_key = "unacked"},
    // A retry and the next task of a chain name the task that has sent them.
    WorkerWrite{.command = "lpush", .in_last_argument = before_parent_id},
    // The last task of a chord is sent only when the results of the others are stored.
    WorkerWrite{.in_key = "celery-task-meta-"},
    WorkerWrite{.in_key = "celery-taskset-meta-"},
    // A worker of Celery cannot start without these.
    WorkerWrite{.in_key = "_kombu.binding."},
    WorkerWrite{.command = "lpush", .in_key = ".reply.celery.pidbox"},
    // Sidekiq keeps a failed job for a retry, or as dead.
    WorkerWrite{.command = "zadd", .in_last_argument = R"("retry_count":)"},
    // It returns unfinished jobs when it stops. Its producers use LPUSH.
    WorkerWrite{.command = "rpush", .in_key = "queue:", .in_last_argument = R"("jid":")"},
    // Dramatiq acknowledges a failed job even if its retry was refused.
    WorkerWrite{.command = "evalsha", .in_last_argument = R"("retries":)", .after_last = dramatiq_message_id},
    // A worker of RQ cannot start without this.
    WorkerWrite{.in_key = "rq:worker"},
};

constexpr std::array<std::string_view, 10> job_storing_commands = {"lpush", "rpush", "lpushx", "rpushx", "linsert",
                                                                   "zadd",  "sadd",  "xadd",   "hset",   "hmset"};

bool has_part(std::string_view text, std::string_view part) noexcept {
  return text.find(part) != std::string_view::npos;
}

std::string_view from_last(std::string_view text, std::string_view part) noexcept {
  return part.empty() ? text : text.substr(std::min(text.size(), text.rfind(part)));
}

bool is_writing_step(const Step& step) noexcept { return step.kind == Step::Kind::command && step.command->writes(); }

// Before pops had a count, libraries read a range and removed it in one transaction.
bool can_pop(std::string_view name) noexcept {
  return name.ends_with("pop") || name.starts_with("zpop") || name.starts_with("bzpop") || name == "ltrim" ||
         name.starts_with("zremrange");
}

bool has_bulk_string(std::string_view answer) noexcept {
  for (std::size_t at = answer.find('$'); at != std::string_view::npos; at = answer.find('$', at + 1)) {
    if (!answer.substr(at).starts_with("$-1")) return true;
  }
  return false;
}

}  // namespace

void note_taking(std::span<const Step> unit, std::string_view answer, Taking& taking) noexcept {
  if (answer.starts_with('+') || answer.starts_with('-') || answer.starts_with(":0")) return;
  bool pops = false;
  bool has_script = false;
  for (const Step& step : unit) {
    if (!is_writing_step(step)) continue;
    const std::string_view name = step.command->name;
    pops = pops || can_pop(name);
    has_script = has_script || step.command->has(flags::script);
    if (name != "zrem" && name != "lrem") continue;
    for (const std::string_view member : step.request.arguments().subspan(2)) taking.bytes += member.size();
    taking.taken = Taken::out_of_store;
  }
  if (!(pops || has_script) || !has_bulk_string(answer)) return;
  taking.bytes += answer.size();
  taking.is_in_answer = true;
  taking.is_certain = taking.is_certain || (pops && unit.size() == 1);
  if (pops || answer.size() >= scripted_job_bytes_min) taking.taken = Taken::out_of_store;
}

bool is_write_of_worker(const Step& step) noexcept {
  if (!is_writing_step(step) || step.key_count == 0) return false;
  const Arguments arguments = step.request.arguments();
  const std::size_t key_at = step.command->has(flags::script) ? 3 : 1;
  if (key_at >= arguments.size()) return false;
  const std::string_view key = arguments[key_at];
  return std::ranges::any_of(worker_writes, [&](const WorkerWrite& write) {
    return (write.command.empty() || write.command == step.command->name) && has_part(key, write.in_key) &&
           has_part(from_last(arguments.back(), write.after_last), write.in_last_argument);
  });
}

std::string_view parent_of_new_task(std::span<const Step> steps) noexcept {
  // A worker that returns an unfinished task does so in a transaction.
  if (steps.size() != 1 || !is_writing_step(steps.front()) || steps.front().command->name != "lpush") return {};
  const std::string_view message = steps.front().request.arguments().back();
  const std::size_t at = message.find(before_parent_id);
  if (at == std::string_view::npos || !has_part(message, R"("retries": 0)")) return {};
  const std::string_view rest = message.substr(at + before_parent_id.size(), parent_id_bytes_max);
  return rest.substr(0, rest.find('"'));
}

std::string_view tag_of_popped_job(std::string_view answer) noexcept {
  answer.remove_prefix(answer.size() - std::min(answer.size(), delivery_tag_from_end_max));
  const std::string_view property = from_last(answer, before_delivery_tag);
  if (property.empty()) return {};
  const std::string_view rest = property.substr(before_delivery_tag.size());
  return rest.substr(0, rest.find('"'));
}

std::string_view tag_of_copied_job(const Command& command, Arguments arguments) noexcept {
  const bool is_index = command.name == "zadd" && arguments.size() == 4 && has_part(arguments[1], "unacked");
  return is_index ? arguments.back() : std::string_view();
}

bool saves_job_of_worker(std::span<const Step> steps) noexcept {
  // A script that only names a key such as "unacked" may be a pop.
  const auto saves_job = [](const Step& step) {
    if (!may_store_job(step) || !is_write_of_worker(step)) return false;
    return !step.command->has(flags::script) || has_part(step.request.arguments().back(), dramatiq_message_id);
  };
  const auto may_hand_out = [&saves_job](const Step& step) {
    if (!is_writing_step(step)) return false;
    return has_part(step.command->name, "pop") || (step.command->has(flags::script) && !saves_job(step));
  };
  return std::ranges::any_of(steps, saves_job) && std::ranges::none_of(steps, may_hand_out);
}

// Sidekiq adds the name of the queue to a set before each push.
bool only_enqueues(std::span<const Step> steps) noexcept {
  bool enqueues = false;
  for (const Step& step : steps) {
    if (!is_writing_step(step) || step.command->name == "sadd") continue;
    const std::string_view name = step.command->name;
    enqueues = name == "lpush" || name == "rpush" || name == "zadd";
    if (!enqueues) break;
  }
  return enqueues;
}

bool is_pop(const Step& step) noexcept {
  if (!is_writing_step(step)) return false;
  const std::string_view name = step.command->name;
  return can_pop(name) || name.ends_with("del") || name.ends_with("rem") || name == "unlink" || name == "xreadgroup";
}

bool may_store_job(const Step& step) noexcept {
  return is_writing_step(step) &&
         (step.command->has(flags::script) || std::ranges::count(job_storing_commands, step.command->name) > 0);
}

}  // namespace armazem::resp
