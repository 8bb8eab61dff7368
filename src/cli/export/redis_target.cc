#include "cli/export/redis_target.h"

#include <random>
#include <utility>

#include "core/text.h"

namespace armazem::cli {
namespace {

constexpr std::string_view draft_life_seconds = "86400";  // An export that breaks off cannot remove its drafts.
constexpr std::size_t drafts_max = 1000;
constexpr std::size_t draft_bytes_max = std::size_t{1} << 20;

std::string new_draft_prefix() {
  std::random_device random;
  return "armazem-export:" + std::to_string(std::uniform_int_distribution<std::uint64_t>()(random)) + ":";
}

std::uint64_t info_number(const RedisAnswer& info, std::string_view label) {
  if (info.strings.empty()) return 0;
  for (std::string_view line : split(info.strings.front(), '\n')) {
    if (!line.starts_with(label)) continue;
    line.remove_prefix(label.size());
    return parse_digits<std::uint64_t>(line.substr(0, line.find('\r'))).value_or(0);
  }
  return 0;
}

// Other errors, such as OOM and READONLY, describe the server.
bool concerns_one_key(std::string_view error) noexcept {
  return error.starts_with("ERR") || error.starts_with("NOPERM");
}

}  // namespace

RedisTarget::RedisTarget(const ClientSession& session, RedisAddress address, Report report)
    : redis_(session, std::move(address)),
      report_(std::move(report)),
      overwrites_(session.options.overwrite),
      draft_prefix_(new_draft_prefix()),
      evicted_before_(examine()) {}

// Gives up if the server is of no use. Returns how many keys it has evicted since its start.
std::uint64_t RedisTarget::examine() {
  redis_.ask({"INFO"});
  const RedisAnswer info = redis_.exchange().front();
  if (info.error && !concerns_one_key(*info.error)) redis_.give_up_for(*info.error);
  if (info.error) redis_.give_up("it refuses INFO, so evicted keys would go unnoticed; allow that command");
  if (!info.strings.empty() && info.strings.front().contains("armazem_version:")) {
    redis_.give_up("it is an Armazem, perhaps this one; use 'armazem export' and 'armazem import'");
  }
  if (info_number(info, "cluster_enabled:") == 1) redis_.give_up("it is a node of a Redis Cluster; use a single Redis");
  return info_number(info, "evicted_keys:");
}

void RedisTarget::select(int database) {
  flush();
  database_ = database;
  redis_.ask({"SELECT", std::to_string(database)});
  database_refusal_ = redis_.exchange().front().error.value_or("");
}

void RedisTarget::begin_key(TargetKey key, Shape shape) {
  if (key.database != database_) select(key.database);
  if (key.refusal.empty()) key.refusal = database_refusal_;
  drafts_.push_back({std::move(key), draft_prefix_ + std::to_string(++draft_count_)});
  Draft& draft = drafts_.back();
  const auto send = [this, &draft, is_first = true](const RedisCommands::Words& command) mutable {
    if (!draft.key.refusal.empty() || failure()) return;
    ask(draft, command);
    if (std::exchange(is_first, false)) ask(draft, {"EXPIRE", draft.name, draft_life_seconds});
    if (redis_.is_full()) exchange();
  };
  commands_ = std::make_unique<RedisCommands>(draft.name, shape, send);
}

void RedisTarget::add_part(std::string_view bytes, bool is_last) {
  Draft& draft = drafts_.back();
  if (!commands_->add_part(bytes, is_last)) draft.key.refusal = "it has the content type of a collection, but is none";
  draft.is_whole = is_last;
  // Redis holds both a draft and the key that it replaces, so drafts do not wait for long.
  draft_bytes_ += bytes.size();
  const bool is_due = drafts_.size() >= drafts_max || draft_bytes_ >= draft_bytes_max;
  if ((is_last && is_due) || !fatal_error_.empty()) flush();
}

void RedisTarget::finish() {
  flush();
  const std::uint64_t evicted = examine();
  if (evicted <= evicted_before_) return;
  redis_.give_up("it is full and has evicted " + std::to_string(evicted - evicted_before_) +
                 " keys, so copied keys may be missing or incomplete. Raise its maxmemory");
}

// The command's first word must be a literal.
void RedisTarget::ask(Draft& draft, const RedisCommands::Words& command) {
  redis_.ask(command);
  asked_.push_back({&draft, command.front()});
}

void RedisTarget::exchange() {
  const std::vector<RedisAnswer> answers = redis_.exchange();
  for (std::size_t i = 0; i < answers.size(); ++i) take_answer(asked_[i], answers[i]);
  asked_.clear();
}

void RedisTarget::take_answer(const Asked& asked, const RedisAnswer& answer) {
  TargetKey& key = asked.draft->key;
  if (!key.refusal.empty()) return;
  if (answer.error == "ERR no such key" && asked.command.starts_with("RENAME") && key.expires_at_ms) {
    key.has_expired = true;
  } else if (answer.error) {
    key.refusal = *answer.error;
    if (!concerns_one_key(key.refusal) && fatal_error_.empty()) fatal_error_ = key.refusal;
  } else if (asked.command == "PEXPIREAT" && answer.number == 0) {
    key.refusal = "Redis has lost its copy";
  } else if (asked.command == "RENAMENX" && answer.number == 0) {
    key.refusal = "it exists already; --overwrite replaces it";
  } else if (asked.command == "XCLAIM" && answer.strings.empty()) {
    ++key.pending_left_out;
  }
}

// A full Redis accepts all these commands. Each step waits for the answers of the step before.
void RedisTarget::publish() {
  for (Draft& draft : drafts_) {
    if (!draft.key.refusal.empty()) continue;
    const std::optional<std::uint64_t> expiry = draft.key.expires_at_ms;
    expiry ? ask(draft, {"PEXPIREAT", draft.name, std::to_string(*expiry)}) : ask(draft, {"PERSIST", draft.name});
  }
  exchange();
  for (Draft& draft : drafts_) {
    if (draft.key.refusal.empty()) ask(draft, {overwrites_ ? "RENAME" : "RENAMENX", draft.name, draft.key.name});
  }
  exchange();
  for (Draft& draft : drafts_) {
    if (!draft.key.refusal.empty()) ask(draft, {"DEL", draft.name});
  }
  exchange();
}

void RedisTarget::flush() {
  if (drafts_.empty()) return;
  exchange();
  Draft& last = drafts_.back();
  if (!last.is_whole && last.key.refusal.empty()) last.key.refusal = "the export ended in the middle of it";
  publish();
  for (const Draft& draft : drafts_) report_(draft.key);
  drafts_.clear();
  draft_bytes_ = 0;
  if (!fatal_error_.empty()) redis_.give_up_for(fatal_error_);
}

}  // namespace armazem::cli
