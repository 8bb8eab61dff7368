#include "resp/tracking/tracker.h"

#include <algorithm>

#include "core/redis_names.h"
#include "core/seeded_hash.h"
#include "resp/limits.h"
#include "resp/pubsub/broker.h"
#include "resp/tracking/tracking_hub.h"
#include "server/limit_refusals.h"

namespace armazem::resp {
namespace {

// Beyond these two, a client with NOLOOP hears of its own writes.
constexpr std::size_t own_writes_max = 256;
constexpr std::chrono::seconds deferring_time_max{1};
constexpr std::size_t evictions_per_sweep_max = 2048;

std::size_t bytes_of_tracked(std::string_view text) noexcept { return tracked_key_bytes + text.size(); }

}  // namespace

Tracker::Tracker(Session& session, bool is_broadcast)
    : session_(session),
      hub_(*session.services.tracking),
      loop_(hub_.loop(session.shares.loop_index())),
      demand_(session.services.feed),
      memory_(session.services.gate, admission::MemoryUse::subscriptions),
      api_key_(session.identity.shared_api_key()) {
  memory_.belong_to(session.shares.client());
  loop_.enter(*this, is_broadcast);
  ++hub_.totals.trackers;
}

Tracker::~Tracker() {
  while (!keys_.empty()) forget(keys_.begin());
  give_memory(memory_.held());
  loop_.leave(*this);
  --hub_.totals.trackers;
}

std::optional<std::string> Tracker::configure(TrackingOptions options, std::shared_ptr<Inbox> target) {
  if (options.is_broadcast && options.prefixes.empty()) options.prefixes.emplace_back();
  std::size_t bytes = 0;
  for (const std::string& prefix : options.prefixes) bytes += prefixes_.match(prefix) ? 0 : bytes_of_tracked(prefix);
  if (prefix_bytes_ + bytes > tracked_prefixes_bytes_max) return note_refusal(std::string(too_many_prefixes));
  if (!take_memory(bytes)) return memory_error(memory_);
  prefix_bytes_ += bytes;
  for (const std::string& prefix : std::exchange(options.prefixes, {})) prefixes_.add(prefix);
  options_ = std::move(options);
  target_ = std::move(target);
  has_lost_target_ = false;
  return std::nullopt;
}

// ---- reads and writes of the connection

// As in Redis, no subcommand of CLIENT uses the exception up.
void Tracker::begin_request(const Command* command) noexcept {
  if (!follows_client_command_ && !session_.multi.is_open()) has_exception_ = false;
  follows_client_command_ = command != nullptr && command->name == "client";
}

bool Tracker::tracks_reads() const noexcept {
  if (!target_) return false;
  return has_exception_ ? !options_.opts_out : !options_.opts_in;
}

void Tracker::begin_run(bool writes) {
  run_begun_at_ = loop_.position();
  if (writes && options_.skips_own_writes && !defers_until_) defers_until_ = MonotonicClock::now() + deferring_time_max;
}

// The reads come first, so that a write of the same run invalidates them.
void Tracker::end_run(const KeyLog& log) {
  if (log.lacks_reads || log.reads.size() > tracked_keys_max) {
    invalidate_everything();
  } else {
    for (const std::string& key : log.reads) note_read(key);
  }
  for (const KeyLog::Write& write : log.writes) note_write(write);
  end_deferring();
}

// An invalidation during the run may have overtaken the answer with the old value, so it is repeated.
void Tracker::note_read(const std::string& key) {
  if (loop_.may_have_changed(key, run_begun_at_)) {
    if (!options_.is_broadcast || is_broadcast_key(key)) send_key(key);
    return;
  }
  if (options_.is_broadcast) return;
  if (const auto known = loop_.readers.find({key, this}); known != loop_.readers.end()) {
    return keys_.splice(keys_.end(), keys_, known->second);
  }
  const std::size_t bytes = bytes_of_tracked(key);
  while (keys_.size() >= tracked_keys_max || hub_.totals.bytes + bytes > process_bytes_max() || !take_memory(bytes)) {
    if (keys_.empty()) return send_key(key);
    invalidate_if_tracked(keys_.front());
  }
  const auto added = keys_.insert(keys_.end(), key);
  loop_.readers.insert({{*added, this}, added});
  ++hub_.totals.keys;
}

// A client expects to read its own write, so that does not wait for the feed. A broadcast may have had its event.
void Tracker::note_write(const KeyLog::Write& write) {
  if (!options_.skips_own_writes) {
    if (options_.is_broadcast && loop_.may_have_changed(write.key, run_begun_at_)) return;
    invalidate_if_tracked(write.key);
  }
  if (write.version) own_writes_.emplace(*write.version, TextHash()(write.key));
  if (own_writes_.size() > own_writes_max) own_writes_.erase(own_writes_.begin());
}

// ---- changes

void Tracker::on_change(const ChangedKey& change) {
  if (options_.is_broadcast && !is_broadcast_key(change.key)) return;
  if (defers_until_ && deferred_.size() < own_writes_max) return deferred_.push_back(change);
  if (own_writes_.erase({change.version, TextHash()(change.key)}) > 0) return;
  options_.is_broadcast ? send_key(change.key) : invalidate_if_tracked(change.key);
}

void Tracker::end_deferring() {
  defers_until_.reset();
  for (const ChangedKey& change : std::exchange(deferred_, {})) on_change(change);
}

void Tracker::invalidate_if_tracked(std::string_view key) {
  if (options_.is_broadcast && is_broadcast_key(key)) return send_key(key);
  const auto known = loop_.readers.find({key, this});
  if (known == loop_.readers.end()) return;
  send_key(key);
  forget(known->second);
}

void Tracker::invalidate_everything() {
  while (!keys_.empty()) forget(keys_.begin());
  send(std::nullopt);
}

bool Tracker::is_broadcast_key(std::string_view key) const {
  const std::optional<int> database = redis_database_of_key(key);
  if (!database) return false;
  const std::optional<std::string_view> kept = kept_part_of_long_name(key);
  const std::string name = redis_name_of_key(*database, kept.value_or(key));
  if (api_key_ && !api_key_->allows(Right::read, name)) return false;
  return (kept ? prefixes_.overlap(name) : prefixes_.match(name)).has_value();
}

// The key of a very long name does not tell what the client calls it.
void Tracker::send_key(std::string_view key) {
  if (kept_part_of_long_name(key)) return send(std::nullopt);
  send(redis_name_of_key(redis_database_of_key(key).value_or(0), key));
}

void Tracker::send(std::optional<std::string_view> name) {
  if (!target_ || (options_.redirect == 0 && session_.dialect == Dialect::resp2)) return;
  if (!target_->is_closed()) return target_->add(name);
  if (std::exchange(has_lost_target_, true) || session_.dialect == Dialect::resp2) return;
  Reply reply(session_.outlet->push_buffer(), session_.dialect);
  reply.push(2);
  reply.bulk("tracking-redir-broken");
  reply.integer(options_.redirect);
  session_.outlet->send_pushed();
}

// When memory is nearly used up, those with more than an equal part make room for the others.
void Tracker::sweep(MonotonicTime now) {
  follow_api_key();
  if (defers_until_ && now >= *defers_until_) end_deferring();
  const std::size_t nearly_all = process_bytes_max() / 8 * 7;
  for (std::size_t i = 0; i < evictions_per_sweep_max && !keys_.empty(); ++i) {
    if (hub_.totals.bytes <= nearly_all || memory_.held() <= nearly_all / hub_.totals.trackers) break;
    invalidate_if_tracked(keys_.front());
  }
}

// With other permissions, the client may no longer hear of what it has cached.
void Tracker::follow_api_key() {
  if (!api_key_ || session_.ending) return;
  const ApiKey* const known = session_.identity.api_key();
  std::shared_ptr<const ApiKey> current = known != nullptr ? session_.services.access.renew(*known) : nullptr;
  if (!current) {
    session_.services.broker->report_closing(Closing::permission, session_.identity.peer());
    session_.outlet->end_after_answers();
  } else if (current != api_key_) {
    api_key_ = std::move(current);
    invalidate_everything();
  }
}

// ---- memory

bool Tracker::take_memory(std::size_t bytes) {
  if (!memory_.grow_to(memory_.held() + bytes)) return false;
  hub_.totals.bytes += bytes;
  return true;
}

void Tracker::give_memory(std::size_t bytes) noexcept {
  memory_.shrink_to(memory_.held() - bytes);
  hub_.totals.bytes -= bytes;
}

// Subscriptions and blocked commands need the same share, and cannot give way.
std::size_t Tracker::process_bytes_max() const noexcept {
  return std::min(session_.services.gate.budget_bytes() / 16, memory_.max() / 4);
}

void Tracker::forget(Keys::iterator key) {
  loop_.readers.erase({*key, this});
  give_memory(bytes_of_tracked(*key));
  keys_.erase(key);
  --hub_.totals.keys;
}

}  // namespace armazem::resp
