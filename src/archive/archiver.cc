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
constexpr auto closing_time = 10s;
constexpr auto closing_interval = 5ms;
constexpr auto cancel_time = 10s;
constexpr auto retry_pause = 1s;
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
      packer_(source, outbox_, options_, time),
      sender_(*parts_.bucket, outbox_, time) {}

Result<void> Archiver::start(std::uint64_t random, bool was_replaced) {
  if (Result<void> begun = packer_.begin(random); !begun) return begun;
  if (was_replaced || outbox_.state().sent.number == 0) {
    if (Result<bool> sent = sender_.step(); !sent) return fail(std::move(sent.error()));
  }
  spawn("archive-send", &Archiver::send);
  wait(MonotonicClock::now() + first_check_wait, [this] { return has_checked_.load(); });
  spawn("archive-pack", &Archiver::pack);
  spawn("archive-prune", &Archiver::prune_regularly);
  return {};
}

Archiver::~Archiver() {
  if (threads_.empty()) return;
  const auto has_all = [this, age = packer_.age_ms()] { return outbox_.state().covered_age_ms() > age; };
  const MonotonicTime end = MonotonicClock::now() + closing_time;
  MutexLock lock(mutex_);
  is_closing_ = true;
  changed_.notify_all();
  while (!has_all() && !stop_.stop_requested() && MonotonicClock::now() < end) changed_.wait_until(mutex_, end);
  if (!has_all()) {
    log::warn("the archive lacks the last writes; the next start sends them", {{"lag_seconds", lag() / 1s}});
  }

  stop_.request_stop();
  parts_.bucket->cancel();
  changed_.notify_all();
  while (threads_ended_ < threads_.size()) {
    if (MonotonicClock::now() >= end + cancel_time) {
      log::error("a call to the archive or the disk hangs, so the process ends without waiting for it");
      std::_Exit(EXIT_FAILURE);
    }
    changed_.wait_until(mutex_, end + cancel_time);
  }
  lock.unlock();
  threads_.clear();
}

// ---- the threads

void Archiver::pack() {
  const auto is_idle = [this] { return outbox_.state().waiting() < Packer::busy_from; };
  while (!stop_.stop_requested()) {
    const MonotonicTime begun = MonotonicClock::now();
    const bool was_closing = is_closing_;
    const Result<Packer::Next> next = packer_.step();
    note(packing, next ? packer_.pass_trouble() : next.error());
    if (next && *next == Packer::Next::at_once) continue;
    const bool has_slices = next && *next == Packer::Next::when_not_busy;
    wait(begun + (was_closing ? closing_interval : options_.every),
         [&] { return is_closing_ != was_closing || (has_slices && is_idle()); });
    // An archive that is slower than the interval gets fewer and larger objects. Otherwise it would never catch up.
    wait(begun + busy_wait_max, [&] { return is_idle() || !is_sending_; });
  }
}

void Archiver::send() {
  const auto can_send = [this] {
    const Outbox::State state = outbox_.state();
    return state.waiting() > 0 && !state.newest.needs(state.lost);
  };
  while (!stop_.stop_requested()) {
    const Result<bool> sent = sender_.step();
    if (!sent && means_replaced(sent.error())) {
      parts_.on_replaced(sent.error());
      stop_.request_stop();
    }
    has_checked_ = true;
    is_sending_ = sent.has_value();
    note(sending, error_of(sent));
    wait(MonotonicClock::now() + retry_pause, [&] { return sent && can_send(); });
  }
}

void Archiver::prune_regularly() {
  const auto interval = std::min<std::chrono::milliseconds>(options_.keep / prunings_per_keep, 1h);
  const auto soon = std::min<std::chrono::milliseconds>(interval, 30s);
  for (auto pause = soon; wait(MonotonicClock::now() + pause);) {
    const Result<void> pruned = prune(*parts_.bucket, outbox_, options_.keep, stop_.get_token());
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
  if (now < next_log_[job]) return;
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
