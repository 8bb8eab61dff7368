#include "worker/worker.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "async/scope.h"
#include "core/time.h"
#include "io/log.h"

namespace armazem {
namespace {

constexpr std::chrono::milliseconds idle_wait{1'000};      // an idle lane then checks whether it should stop
constexpr std::chrono::milliseconds health_interval{500};  // a suspended worker checks the store this often
constexpr std::chrono::milliseconds write_probe_max{60'000};  // longest pause between writes to a store that takes none
// After this number of the longest pauses, the worker takes messages again although no write has succeeded. The
// broker makes a message a dead letter after 200 deliveries, so this gives two days to repair the store.
constexpr int write_probes_max = 15;
constexpr int failures_in_a_row_max = 12;  // more than it takes to halve the largest batch down to one mutation
constexpr std::chrono::milliseconds set_aside_timeout{10'000};
constexpr std::chrono::milliseconds put_back_timeout{10'000};
constexpr std::size_t locked_probes_max = 8;

}  // namespace

Worker::Worker(QueueConsumer& consumer, Applier& applier, Store& store, const TimeSource& time, WorkerOptions options)
    : consumer_(consumer),
      applier_(applier),
      store_(store),
      time_(time),
      options_(options),
      jitter_(options.jitter_seed ? *options.jitter_seed : std::random_device{}()) {}

Task<void> Worker::run() {
  Executor& home = co_await this_executor();
  TaskScope scope(home);
  scope.spawn(adapt());
  scope.spawn(look_after_locked());
  for (std::size_t number = 0; number < options_.lanes_max; ++number) scope.spawn(lane(number));
  co_await scope.join();
}

void Worker::stop() {
  stopping_.store(true);
  consumer_.close();
}

Task<void> Worker::lane(std::size_t number) {
  while (!stopping_.load()) {
    if (number >= lanes_.load() || suspended_.load()) {
      co_await sleep_until(time_.now() + options_.adapt_interval / 2);
      continue;
    }
    const Deadline idle_until = Deadline::after(time_.now(), idle_wait);
    std::vector<Delivery> deliveries =
        co_await consumer_.take(options_.batch_mutations_max, options_.batch_bytes_max, idle_until);
    if (!deliveries.empty()) co_await work(std::move(deliveries));
  }
}

Task<void> Worker::adapt() {
  while (!stopping_.load()) {
    const std::uint64_t depth = consumer_.depth();
    const std::size_t now = lanes_.load();
    if (depth > options_.depth_to_grow && now < options_.lanes_max) lanes_.store(now + 1);
    if (depth < options_.depth_to_shrink && now > 1) lanes_.store(now - 1);
    co_await sleep_until(time_.now() + options_.adapt_interval);
  }
}

// All of them are tried together, so that the writes of a key are applied in the order of their versions.
Task<void> Worker::look_after_locked() {
  while (!stopping_.load()) {
    co_await sleep_until(time_.now() + options_.locked_retry);
    std::erase_if(locked_, [this](const Delivery& one) { return !consumer_.holds(one.id); });
    if (!locked_.empty() && !suspended_.load() && !stopping_.load()) {
      co_await gather_locked();
      co_await work(std::exchange(locked_, {}), true);
    }
    if (locked_.empty() && locked_messages_.exchange(0) > 0) log::info("the locked keys are free again");
  }
}

// The broker delivers a bounded number of messages, so those that fit into one are put back as one.
Task<void> Worker::gather_locked() {
  const auto bytes_of = [](const Delivery& delivery) {
    std::size_t bytes = 0;
    for (const Mutation& mutation : delivery.mutations) bytes += mutation.size_bytes();
    return bytes;
  };
  std::ranges::sort(locked_, {}, bytes_of);
  std::vector<Mutation> mutations;
  std::vector<std::uint64_t> ids;
  std::size_t bytes = 0;
  for (const Delivery& one : locked_) {
    bytes += bytes_of(one);
    const std::size_t count = mutations.size() + one.mutations.size();
    if (!ids.empty() && (count > limits::message_mutations_max || bytes > limits::message_bytes_max)) break;
    mutations.insert(mutations.end(), one.mutations.begin(), one.mutations.end());
    ids.push_back(one.id);
  }
  if (ids.size() < 2) co_return;
  const Result<void> done = co_await consumer_.put_back(mutations, Deadline::after(time_.now(), put_back_timeout));
  if (!done) co_return;
  std::erase_if(locked_, [&](const Delivery& one) { return std::ranges::find(ids, one.id) != ids.end(); });
  consumer_.acknowledge(ids);
}

// `again`: their keys were locked.
Task<void> Worker::work(std::vector<Delivery> deliveries, bool again) {
  const MonotonicTime begun = time_.now();
  std::vector<Mutation> mutations;
  std::vector<std::size_t> ends;  // of each delivery's mutations
  for (Delivery& delivery : deliveries) {
    if (delivery.redelivered) redelivered_.add();
    std::ranges::move(delivery.mutations, std::back_inserter(mutations));
    ends.push_back(mutations.size());
  }
  std::vector<Outcome> outcomes;
  for (std::size_t done = 0; done < mutations.size(); done = outcomes.size()) {
    const std::size_t size = std::min(options_.batch_mutations_max, mutations.size() - done);
    if (!co_await decide(std::span(mutations).subspan(done, size), outcomes, again)) co_return;
  }
  for (std::size_t i = 0; i < mutations.size(); ++i) {
    const Verdict verdict = outcomes[i].verdict;
    if (verdict != Verdict::too_old && verdict != Verdict::refused && verdict != Verdict::damaged) continue;
    if (!co_await set_aside(mutations[i], verdict)) co_return;
  }
  answer(deliveries, ends, mutations, outcomes);
  batch_time_.observe(time_.now() - begun);
}

// One message per server and batch.
void Worker::answer(std::span<const Delivery> deliveries, std::span<const std::size_t> ends,
                    std::span<Mutation> mutations, std::span<const Outcome> outcomes) {
  std::map<std::string, std::vector<Reply>> replies;
  std::vector<std::uint64_t> ids;
  std::size_t i = 0;
  for (std::size_t d = 0; d < deliveries.size(); ++d) {
    std::vector<Reply>* const to = deliveries[d].reply_to.empty() ? nullptr : &replies[deliveries[d].reply_to];
    std::vector<Mutation> locked;
    for (; i < ends[d]; ++i) {
      if (to != nullptr) to->push_back({mutations[i].version, outcomes[i]});
      if (outcomes[i].verdict == Verdict::locked) locked.push_back(std::move(mutations[i]));
    }
    if (locked.empty()) {
      ids.push_back(deliveries[d].id);
    } else {
      locked_.push_back({deliveries[d].id, std::move(locked), "", false});  // nobody waits any more
    }
  }
  for (auto& [reply_to, list] : replies) consumer_.reply(reply_to, std::move(list));
  consumer_.acknowledge(ids);
  if (locked_.empty()) return;
  if (locked_messages_ == 0) {
    log::warn("another program keeps keys locked in the database, or their pages are damaged",
              {{"next", "their writes wait, others are applied"}});
  }
  locked_messages_ = locked_.size();
}

Task<bool> Worker::decide(std::span<const Mutation> mutations, std::vector<Outcome>& outcomes, bool again) {
  const MonotonicTime failing_since = time_.now();
  for (int tries = 0;; ++tries) {
    std::vector<Mutation> batch(mutations.begin(), mutations.end());
    const Deadline deadline = Deadline::after(time_.now(), options_.store_timeout);
    const Result<std::vector<Outcome>> decided = co_await applier_.apply(std::move(batch), guard(), deadline);
    if (decided) {
      batches_.add();
      for (std::size_t i = 0; i < mutations.size(); ++i) count(mutations[i], (*decided)[i]);
      outcomes.insert(outcomes.end(), decided->begin(), decided->end());
      co_return true;
    }
    store_errors_.add();
    // Every error is the infrastructure's, also an unlisted one: the mutations wait until it has passed.
    if (again) {
      outcomes.resize(outcomes.size() + mutations.size(), {Verdict::locked, {}, {}, {}, false});
      co_return true;
    }
    if (!co_await pause("a batch could not be applied", mutations, tries, failing_since, decided.error())) {
      co_return false;
    }
  }
}

// If this keeps failing, the message is not acknowledged and is delivered again. `apply` recognises what was applied.
Task<bool> Worker::set_aside(const Mutation& mutation, Verdict verdict) {
  const MonotonicTime failing_since = time_.now();
  for (int tries = 0;; ++tries) {
    const DeadReason reason = verdict == Verdict::too_old ? DeadReason::too_old : DeadReason::rejected;
    std::string detail = "the store refuses this mutation";
    if (verdict == Verdict::damaged) detail = "the stored record of its key fails its checks";
    if (verdict == Verdict::too_old) detail = "older than the retention, and its key has no record to compare it with";
    const Deadline deadline = Deadline::after(time_.now(), set_aside_timeout);
    const Result<void> done = co_await consumer_.set_aside(mutation, reason, detail, deadline);
    if (done) {
      set_aside_.add();
      log::warn("a mutation was set aside", {{"reason", to_string(reason)}, {"version", mutation.version.text()}});
      co_return true;
    }
    const std::span<const Mutation> one(&mutation, 1);
    if (!co_await pause("a mutation could not be set aside", one, tries, failing_since, done.error())) co_return false;
  }
}

Task<bool> Worker::pause(std::string_view what, std::span<const Mutation> mutations, int tries,
                         MonotonicTime failing_since, Error error) {
  if (tries == 0) log::warn(what, {{"reason", error.message}, {"next", "tried again"}});
  if (stopping_.load()) co_return false;  // the consumer's end gives back what is not acknowledged
  if (suspended_.load() || failing_since + options_.hold_max < time_.now()) {
    int failures = 0;
    if (!suspended_.load()) co_await apply_others(mutations, failures);
    co_await give_back(mutations);
    co_return false;
  }
  co_await sleep_until(time_.now() + backoff(options_.backoff_first, options_.backoff_max, tries, jitter_));
  co_return true;
}

// Another worker may reach the store; this one takes nothing until it does too.
Task<void> Worker::give_back(std::span<const Mutation> mutations) {
  if (suspended_.exchange(true)) co_return;  // another lane does it
  releases_.add();
  log::warn("all messages go back to the queue until the store takes writes");
  consumer_.release();
  locked_.clear();  // they come again
  locked_messages_ = 0;
  std::chrono::milliseconds wait = health_interval;
  int longest_pauses = 0;
  std::size_t locked_in_a_row = 0;
  for (std::size_t tries = 0; !stopping_.load();) {
    const MonotonicTime next = time_.now() + wait;
    while (!stopping_.load() && time_.now() < next) co_await sleep_until(std::min(next, time_.now() + health_interval));
    const TierHealth health = co_await store_.health(Deadline::after(time_.now(), health_interval));
    if (!health.ok) continue;
    const Tried tried = co_await try_to_apply(mutations.subspan(tries++ % mutations.size(), 1), options_.store_timeout);
    if (tried == Tried::decided) break;
    locked_in_a_row = tried == Tried::locked ? locked_in_a_row + 1 : 0;
    if (tried == Tried::locked) {  // that says little about other keys, unless there are none
      if (locked_in_a_row == std::min(mutations.size(), locked_probes_max)) break;
      wait = health_interval;
      continue;
    }
    // The rows of all these mutations may be locked, so other messages get a turn.
    if (wait == write_probe_max && ++longest_pauses == write_probes_max) break;
    wait = std::min(2 * wait, write_probe_max);
  }
  if (!stopping_.load()) log::info("the worker takes messages again");
  consumer_.resume();
  suspended_.store(false);
}

// A store may answer reads and refuse writes (a full disk, a locked table). Each time a message is taken and given
// back counts as a delivery, and after 200 the broker makes it a dead letter. The message comes again, and is then
// already applied.
Task<Worker::Tried> Worker::try_to_apply(std::span<const Mutation> mutations, std::chrono::milliseconds timeout) {
  std::vector<Mutation> batch(mutations.begin(), mutations.end());
  const Deadline deadline = Deadline::after(time_.now(), timeout);
  const Result<std::vector<Outcome>> decided = co_await applier_.apply(std::move(batch), guard(), deadline);
  if (!decided) co_return Tried::failed;
  const auto is_locked = [](const Outcome& one) { return one.verdict == Verdict::locked; };
  co_return std::ranges::all_of(*decided, is_locked) ? Tried::locked : Tried::decided;
}

// One key that the store cannot serve fails the whole batch, again and again, until the broker gives up on all its
// messages. So the others are applied here in smaller batches. When their messages come again, they are 'already
// applied'.
Task<void> Worker::apply_others(std::span<const Mutation> mutations, int& failures) {
  if (mutations.size() < 2) co_return;
  const std::size_t half = mutations.size() / 2;
  for (const std::span<const Mutation> part : {mutations.first(half), mutations.subspan(half)}) {
    if (failures == failures_in_a_row_max || stopping_.load()) co_return;  // the whole store is in trouble
    if (co_await try_to_apply(part, health_interval) != Tried::failed) {
      failures = 0;
    } else {
      ++failures;
      co_await apply_others(part, failures);
    }
  }
}

ApplyGuard Worker::guard() const noexcept {
  const auto margin = std::min(options_.retention_margin, options_.retention / 2);  // never more than there is
  return {.retention_ms = static_cast<std::uint64_t>((options_.retention - margin).count())};
}

void Worker::count(const Mutation& mutation, const Outcome& outcome) {
  switch (outcome.verdict) {
    case Verdict::applied: {
      mutations_[outcome.replayed ? replayed : applied].add();
      if (outcome.replayed) break;
      const auto ms = static_cast<std::int64_t>(time_.wall_ms()) - static_cast<std::int64_t>(mutation.version.ms());
      delay_.observe(std::chrono::milliseconds(ms));
      break;
    }
    case Verdict::superseded: mutations_[superseded].add(); break;
    case Verdict::indeterminate: mutations_[indeterminate].add(); break;
    case Verdict::too_old: mutations_[too_old].add(); break;
    case Verdict::refused:
    case Verdict::damaged:
    case Verdict::locked:
    case Verdict::condition_failed: break;
  }
}

}  // namespace armazem
