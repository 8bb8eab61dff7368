#include "archive/archiver.h"

#include <pthread.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "archive/pruner.h"
#include "io/log.h"

namespace armazem::archive {
namespace {

using namespace std::chrono_literals;

constexpr auto first_check_wait = 5s;
constexpr auto decision_wait = 3 * silence_to_win;
constexpr auto closing_time = 10s;
constexpr auto last_steps_time = 2s;  // A stop waits this long for calls that carry no writes.
constexpr auto closing_interval = 5ms;
constexpr auto cancel_time = 10s;
constexpr auto retry_pause = 1s;
constexpr auto audit_retry_pause = 10s;
constexpr auto busy_wait_max = 5s;
constexpr auto trouble_after = 1min;  // The alert ArmazemArchiveBehind has the same.
constexpr int prunings_per_keep = 16;

template <class Value>
std::optional<Error> error_of(const Result<Value>& result) {
  return result ? std::nullopt : std::optional(result.error());
}

}  // namespace

Archiver::Archiver(Parts parts, ArchiveSource& source, const Options& options, const TimeSource& time)
    : parts_(std::move(parts)),
      options_(options),
      source_(source),
      packer_(source, outbox_, options_, time, parts_.identity, parts_.mark_file, parts_.start_notes),
      sender_(*parts_.bucket, outbox_, time, parts_.identity),
      auditor_(*parts_.bucket, outbox_, time) {}

Result<void> Archiver::start(bool was_replaced) {
  const ObjectHead inherited = outbox_.state().newest;
  if (Result<void> begun = packer_.begin(); !begun) return begun;
  for (bool must_reach = was_replaced || outbox_.state().sent.number == 0; must_reach;) {
    const Result<bool> sent = sender_.step();
    const bool is_in_doubt = !sent && !means_replaced(sent.error()) && sender_.role() == ClaimAnswerer::Role::stranger;
    if (is_in_doubt) break;
    if (!sent) return fail(sent.error());
    must_reach = !sender_.is_owner();
    if (must_reach) wait(MonotonicClock::now() + Claim::step_interval);
  }
  spawn("archive-send", &Archiver::send);
  spawn("archive-pack", &Archiver::pack);
  next_answer_ = MonotonicClock::now() + Claim::step_interval;
  for (int i = 0; i < answers_at_once; ++i) spawn("archive-answer", &Archiver::answer_claims);
  spawn("archive-audit", &Archiver::audit);
  spawn("archive-prune", &Archiver::prune_regularly);
  await_first_upload(inherited);
  sender_.note_serving();
  return {};
}

// Only the upload of a new object proves that no rival has won, because a copy of the directory can send the `inherited`
// ones, too. But an archive that is down or hangs must not keep the store from serving.
void Archiver::await_first_upload(const ObjectHead& inherited) {
  const MonotonicTime begun = MonotonicClock::now();
  const auto is_settled = [this, &inherited] {
    const ObjectHead sent = outbox_.state().sent;
    // Dropping unsent objects frees their numbers again.
    return sent.number > inherited.number || sent.age_ms > inherited.age_ms || (!is_sending_ && !sender_.has_claimed());
  };
  const auto needs_no_claim = [this] { return sender_.is_owner() && !sender_.has_claimed(); };
  wait(begun + first_check_wait, is_settled);
  if (sender_.has_reached()) wait(begun + decision_wait, [&] { return is_settled() || needs_no_claim(); });
  if (!is_settled()) {
    log::warn("the archive has not answered yet, or its owner is not certain; the server serves meanwhile");
  }
}

// An archive that is down, but has all writes, does not delay the stop.
bool Archiver::send_rest(MonotonicTime until) {
  const auto has_all = [this, age = packer_.age_ms(), position = source_.position()] {
    const Outbox::State state = outbox_.state();
    const bool is_unchanged = state.can_restore() && state.newest.restore_from != 0 && state.sent.position == position;
    return is_unchanged || state.covered_age_ms() > age;
  };
  const auto is_finished = [this] {
    return !is_sending_ || (has_audited_last_ && outbox_.state().sent.occasion == Occasion::stop);
  };
  MutexLock lock(mutex_);
  is_closing_ = true;
  changed_.notify_all();
  lock.unlock();
  // The last audit may find a hole, and then writes are missing again.
  while (wait(until, has_all) && MonotonicClock::now() < until) {
    wait(std::min(until, MonotonicClock::now() + last_steps_time), [&] { return is_finished() || !has_all(); });
    if (has_all()) return true;
  }
  return has_all();
}

Archiver::~Archiver() {
  if (threads_.empty()) return;
  const MonotonicTime end = MonotonicClock::now() + closing_time;
  const bool has_all = send_rest(end);
  parts_.note_unsent(!has_all);
  if (!has_all) {
    log::error("the archive lacks the last writes; the next start sends them",
               {{"lag_seconds", lag() / 1s}, {"advice", "keep this disk until then"}});
  }

  MutexLock lock(mutex_);
  stop_.request_stop();
  parts_.bucket->cancel();
  changed_.notify_all();
  // A file call cannot be cancelled. If both copies have all writes, nothing depends on it.
  const bool is_safe = has_all && has_stopped_cleanly_;
  const MonotonicTime give_up = is_safe ? MonotonicClock::now() + last_steps_time : end + cancel_time;
  while (threads_ended_ < threads_.size()) {
    if (MonotonicClock::now() >= give_up) {
      log::error("a call to the archive or the disk hangs, so the process ends without waiting for it",
                 {{"all_writes_archived", has_all}});
      std::_Exit(is_safe ? EXIT_SUCCESS : EXIT_FAILURE);
    }
    changed_.wait_until(mutex_, give_up);
  }
  lock.unlock();
  threads_.clear();
}

std::optional<std::uint64_t> Archiver::mark() {
  const std::optional<std::uint64_t> time_ms = packer_.mark();
  const MutexLock lock(mutex_);
  changed_.notify_all();  // A power cut could lose a mark that is not packed.
  return time_ms;
}

// ---- the threads

void Archiver::pack() {
  const auto is_idle = [this] { return outbox_.state().waiting() < Packer::busy_from; };
  while (!stop_.stop_requested()) {
    const MonotonicTime begun = MonotonicClock::now();
    const bool was_closing = is_closing_;
    if (was_closing) packer_.close();
    const Result<Packer::Next> next = packer_.step();
    note(packing, next ? packer_.pass_trouble() : next.error());
    if (next && *next == Packer::Next::at_once) continue;
    const bool has_slices = next && *next == Packer::Next::when_not_busy;
    const auto has_mark = [&] { return next && packer_.has_mark(); };
    wait(begun + (was_closing ? closing_interval : options_.every),
         [&] { return is_closing_ != was_closing || has_mark() || (has_slices && is_idle()); });
    // An archive that is slower than the interval gets fewer and larger objects. Otherwise it would never catch up.
    wait(begun + busy_wait_max, [&] { return is_idle() || !is_sending_ || has_mark(); });
  }
}

void Archiver::send() {
  const auto can_send = [this] {
    const Outbox::State state = outbox_.state();
    return sender_.is_owner() && state.waiting() > 0 && !state.newest.needs(state.lost);
  };
  const std::uint64_t first_age_ms = packer_.age_ms();
  bool has_caught_up = false;
  while (!stop_.stop_requested()) {
    const Result<bool> sent = sender_.step();
    if (!sent && means_replaced(sent.error())) {
      parts_.on_replaced(sent.error());
      stop_.request_stop();
    }
    if (!has_caught_up && !is_closing_ && outbox_.state().covered_age_ms() > first_age_ms) {
      has_caught_up = true;
      parts_.note_unsent(false);
    }
    is_sending_ = sent.has_value();
    note(sending, error_of(sent));
    wait(MonotonicClock::now() + (sent && !sender_.is_owner() ? Claim::step_interval : retry_pause),
         [&] { return sent && can_send(); });
  }
}

// Each turn goes to one of the threads that are free.
void Archiver::answer_claims() {
  for (MonotonicTime turn = next_answer_; wait(turn); turn = next_answer_) {
    if (!next_answer_.compare_exchange_strong(turn, MonotonicClock::now() + answer_interval)) continue;
    note(answering, error_of(answerer_.step([this] { return sender_.role(); })));
  }
}

// The first steps come quickly, so that the metrics have values soon.
void Archiver::audit() {
  const auto longest = std::min(Auditor::step_interval, keep());
  std::chrono::milliseconds pause = 250ms;
  while (wait(MonotonicClock::now() + pause, [this] { return is_closing_.load(); }) && !is_closing_) {
    if (!sender_.is_owner()) continue;
    const Result<void> audited = auditor_.step();
    note(auditing, error_of(audited));
    pause = std::min<std::chrono::milliseconds>(2 * pause, audited ? longest : audit_retry_pause);
  }
  // The disk may be discarded after the stop, so this is the last chance to repair a hole.
  if (!wait(MonotonicClock::now() + closing_time, [this] { return sender_.is_owner(); }) || !sender_.is_owner()) return;
  Result<void> audited = auditor_.check_new_objects();  // The time may not suffice for more.
  if (audited) audited = auditor_.check_newest_state();
  has_audited_last_ = true;
  note(auditing, error_of(audited));
}

void Archiver::prune_regularly() {
  const auto interval = std::min<std::chrono::milliseconds>(keep() / prunings_per_keep, 1h);
  const auto soon = std::min<std::chrono::milliseconds>(interval, 30s);
  for (auto pause = soon; wait(MonotonicClock::now() + pause);) {
    const auto pruned =
        prune(*parts_.bucket, outbox_, {keep(), packer_.age_ms(), sender_.is_owner()}, stop_.get_token());
    if (!pruned || *pruned > 0) auditor_.note_pruning();
    note(pruning, error_of(pruned));
    pause = pruned ? interval : soon;
  }
}

void Archiver::spawn(const char* name, void (Archiver::*work)()) {
  threads_.emplace_back([this, name, work] {
    pthread_setname_np(pthread_self(), name);
    (this->*work)();
    const MutexLock lock(mutex_);
    ++threads_ended_;
    changed_.notify_all();
  });
}

bool Archiver::wait(MonotonicTime until, const std::function<bool()>& is_over) {
  const MutexLock lock(mutex_);
  while (!stop_.stop_requested() && MonotonicClock::now() < until && !(is_over && is_over())) {
    changed_.wait_until(mutex_, until);
  }
  return !stop_.stop_requested();
}

// ---- what is wrong

void Archiver::note(Job job, const std::optional<Error>& error) {
  const MonotonicTime now = MonotonicClock::now();
  const std::string_view task = failed_[job].label().value;
  const MutexLock lock(mutex_);
  changed_.notify_all();
  if (stop_.stop_requested()) return;
  std::optional<Failure>& failure = failures_[job];
  if (!error) {
    if (failure && failure->was_logged) log::info("the archive works again", {{"task", task}});
    return failure.reset();
  }
  failed_[job].add();
  if (!failure) failure = Failure{"", now};
  failure->reason = error->message;
  const bool repeats_outage = (job == answering || job == auditing) && !is_sending_;
  if (now < next_log_[job] || repeats_outage) return;
  next_log_[job] = now + trouble_after;
  failure->was_logged = true;
  log::warn("the archive does not work", {{"task", task}, {"reason", error->message}, {"lag_seconds", lag() / 1s}});
}

std::chrono::milliseconds Archiver::lag() const {
  const std::uint64_t covered_ms = outbox_.state().covered_age_ms();
  return std::chrono::milliseconds(packer_.age_ms() - covered_ms);
}

std::optional<std::string> Archiver::trouble() const {
  const bool is_behind = lag() > trouble_after;
  const MutexLock lock(mutex_);
  for (const std::optional<Failure>& failure : failures_) {
    if (failure && (is_behind || MonotonicClock::now() > failure->since + trouble_after)) return failure->reason;
  }
  if (!is_behind) return std::nullopt;
  return outbox_.state().can_restore() ? "archiving is slower than the writes" : "its full copy is not complete yet";
}

}  // namespace armazem::archive
