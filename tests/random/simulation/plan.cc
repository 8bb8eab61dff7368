#include "simulation/plan.h"

#include <array>

namespace armazem::sim {
namespace {

using Kind = Fault::Kind;
using std::chrono::milliseconds;

constexpr std::array<std::string_view, static_cast<std::size_t>(Kind::count)> fault_names{
    "crash an API", "crash a worker", "pause an API", "pause a worker", "step a clock", "set a clock far off",
    "store: outage", "store: loss of power", "store: hangs", "store: slow", "store: conflicts", "store: fails with unlisted errors", "store: answers lost", "store: requests lost", "store: cut off",
    "cache: outage", "cache: pause", "cache: failover", "cache: restart", "cache: eviction", "cache: slow", "cache: answers lost", "cache: cut off",
    "queue: blocked", "queue: publisher's connection lost", "queue: consumer's connection lost", "queue: failover", "queue: nacks", "queue: unroutable",
    "queue: confirms lost", "queue: publishes lost", "queue: replies lost", "queue: delivered twice", "queue: reordered", "queue: slow", "queue: cut off",
    "client: answers lost"};

milliseconds ms(std::uint64_t count) { return milliseconds(static_cast<std::int64_t>(count)); }

template <class T, std::size_t n>
T one_of(Random& random, const T (&all)[n]) {
  return all[random.below(n)];
}

// Nothing but other writers may get in the way of a write: bounds and time-outs are not small.
void make_crowd(Random& random, Settings& s) {
  s.crowd = true;
  s.clients = static_cast<std::uint32_t>(random.between(8, 32));
  s.keys = 1;
  s.store_refuses_every = 0;
  s.batcher.pending_mutations_max = s.enqueuer.pending_mutations_max = 16'384;
  s.batcher.batch_mutations_max = s.worker.batch_mutations_max = 512;
  s.batcher.store_timeout = s.writer.store_timeout = s.worker.store_timeout = ms(2'000);
  s.client_patience = 3'000'000;
}

void set_lease(Settings& s, milliseconds lease) {
  s.trusted_cache = {.generations = {lease, lease / 4, lease, 4 * lease, 8 * lease},
                     .update_timeout = lease / 4,
                     .retry_interval = lease / 16,
                     .wait_max = 10 * lease};
}

// Generations come and go several times in a run, and messages outlast them.
void stress_cache(Random random, Settings& s) {
  if (!s.with_cache || s.crowd || s.worker.retention < std::chrono::hours(1) || !random.chance(15)) return;
  const std::uint64_t lease_ms = random.between(30, 60);
  set_lease(s, ms(lease_ms));
  s.stall_max = lease_ms * one_of<Microseconds>(random, {500, 1'000, 4'000});
  s.clients = 5;
  s.keys = 1;
  s.cache = {.ttl_ms = 60'000, .token_ttl_ms = 200, .evictions_percent = one_of(random, {0U, 5U, 20U})};
}

// Small bounds, so that what is rare in production is common here.
Settings make_settings(Random random, unsigned size) {
  Settings s;
  s.apis = random.chance(80) ? 2 : random.between(1, 3);
  s.workers = random.chance(75) ? 2 : random.between(1, 3);
  s.clients = static_cast<std::uint32_t>(random.between(2, 3));
  s.keys = random.chance(70) ? 1 : 2;
  if (size > 1) s.keys += static_cast<std::uint32_t>(random.below(size));
  s.partitions = random.chance(70) ? 1 : 2;
  s.with_cache = random.chance(90);
  s.with_queue = random.chance(88);
  const bool short_retention = random.chance(12);
  const std::int64_t skew = short_retention ? 50 : one_of(random, {0, 0, 3, 40, 400, 3'000});
  const auto offset = [&] {
    return skew == 0 ? 0 : static_cast<std::int64_t>(random.below(static_cast<std::uint64_t>(2 * skew + 1))) - skew;
  };
  for (std::size_t i = 0; i < s.apis; ++i) s.api_clock_ms.push_back(offset());
  for (std::size_t i = 0; i < s.workers; ++i) s.worker_clock_ms.push_back(offset());
  // The store's clock decides what is old, so a worker's may be wrong by anything.
  if (random.chance(10)) s.worker_clock_ms[0] = one_of<std::int64_t>(random, {-86'400'000, -10'000, 10'000, 200'000'000});
  s.store_clock.ahead_ms = offset();
  if (random.chance(10)) s.store_refuses_every = random.between(3, 9);
  s.prefetch = one_of<std::size_t>(random, {1, 2, 8, 64});

  s.cache.ttl_ms = one_of<std::uint64_t>(random, {300, 700, 60'000});
  s.cache.token_ttl_ms = one_of<std::uint64_t>(random, {20, 100, 200});
  set_lease(s, ms(random.between(100, 400)));

  s.enqueuer.message_mutations_max = one_of<std::size_t>(random, {1, 2, 256});
  s.enqueuer.messages_in_flight_max = one_of<std::size_t>(random, {1, 2, 4});
  s.enqueuer.pending_mutations_max = random.chance(90) ? 16'384 : 1;
  s.enqueuer.confirm_timeout = ms(random.between(50, 300));
  s.enqueuer.silence_after = ms(random.between(15, 100));
  s.enqueuer.probe_interval = ms(random.between(20, 100));
  s.enqueuer.workers_silent_after = ms(random.between(30, 300));
  s.enqueuer.overtaken_after = ms(random.between(10, 100));
  if (s.enqueuer.overtaken_after.count() % 2 == 0) s.enqueuer.early_message_mutations = 1;
  s.enqueuer.replies_awaited = ms(random.chance(50) ? 0 : random.between(5, 50));

  s.batcher.batch_mutations_max = one_of<std::size_t>(random, {1, 2, 512});
  s.batcher.pending_mutations_max = random.chance(90) ? 16'384 : 1;
  s.batcher.store_timeout = ms(random.between(50, 400));
  s.writer.queue_wait = ms(random.between(20, 400));
  s.writer.failover_wait = s.writer.queue_wait;
  s.writer.store_timeout = ms(random.between(50, 500));
  s.writer.ahead_for = ms(300);
  s.writer.queue_when_slow = s.writer.queue_wait.count() % 2 == 0;  // not drawn, so that old seeds stay the same
  s.writer.store_slow_after = s.writer.store_timeout / 4;
  s.writer.store_tried_every = ms(100);

  s.reader.cache_timeout = ms(random.between(5, 40));
  s.reader.failover_wait = s.writer.failover_wait;
  s.reader.session_wait = ms(random.between(20, 200));
  s.reader.session_poll = ms(5);
  s.reader.writes_may_be_pending = s.with_queue;

  s.worker.lanes_max = random.between(1, 2);
  s.worker.batch_mutations_max = one_of<std::size_t>(random, {1, 2, 512});
  s.worker.store_timeout = ms(random.between(50, 400));
  s.worker.backoff_first = ms(5);
  s.worker.backoff_max = ms(40);
  s.worker.hold_max = ms(random.between(30, 200));
  s.worker.adapt_interval = ms(100);
  s.worker.depth_to_grow = 1;
  s.worker.depth_to_shrink = 1;
  s.worker.jitter_seed = static_cast<std::uint32_t>(random.next());

  if (short_retention) {
    s.reader.retention = s.worker.retention = s.operations.retention = ms(2'500);
    s.worker.retention_margin = ms(250);
  }
  if (s.with_queue) s.operations.pending_max = s.operations.retention;
  // With a short retention, three tries end before it: a later one may be applied a second time.
  s.client_patience = random.between(300, short_retention ? 800 : 1'500) * 1'000;
  if (random.chance(4)) make_crowd(random, s);
  return s;
}

void share_time(Random random, Settings& s) {
  if (s.worker.retention < std::chrono::hours(1) || !random.chance(35)) return;
  s.shares_time = true;
  s.client_patience = std::max<Microseconds>(s.client_patience, 1'500'000);  // A write may wait for the time.
  s.store_clock.drift_per_million = one_of<std::int64_t>(random, {0, 0, -150, 150});
  if (!random.chance(40)) return;
  s.store_clock.step_at = random.between(10'000, 600'000);
  s.store_clock.step_ms = one_of<std::int64_t>(random, {-300, -20, 20, 300});
}

Operation make_operation(Random random, const Settings& settings, std::uint32_t number) {
  Operation o;
  o.client = static_cast<std::uint32_t>(random.below(settings.clients));
  o.key = static_cast<std::uint32_t>(random.below(settings.keys));
  o.value = number + 1;
  o.pause = random.chance(55) ? random.below(1'500) : random.spread(1'500, 600'000);
  o.api = random.below(settings.apis);
  if (settings.crowd) {
    o.client = number % settings.clients;
    o.pause = random.below(1'500);
    o.kind = checker::Kind::put;
    return o;
  }
  if (settings.stall_max > 0) {
    o.pause = random.below(30'000);
    if (random.chance(35)) {
      o.level = checker::Level::cached;
      return o;
    }
  }
  const std::uint64_t kind = random.below(100);
  o.kind = kind < 42 ? checker::Kind::put : kind < 54 ? checker::Kind::remove : checker::Kind::get;
  if (o.kind == checker::Kind::get) {
    const std::uint64_t level = random.below(100);
    o.level = level < 45 ? checker::Level::strong : level < 75 ? checker::Level::cached : checker::Level::session;
    if (level >= 95) o.level = checker::Level::stale;
    if (settings.stall_max > 0 && level < 45) o.level = checker::Level::cached;  // A strong read repairs the cache.
    return o;
  }
  const std::uint64_t condition = random.below(100);
  if (condition < 8) o.condition = Operation::Wish::if_absent;
  if (condition >= 8 && condition < 11) o.condition = Operation::Wish::if_present;
  if (condition >= 11 && condition < 20) o.condition = Operation::Wish::if_seen;
  if (o.kind == checker::Kind::remove && o.condition == Operation::Wish::if_absent) o.condition = Operation::Wish::none;
  o.tries = random.chance(45) ? static_cast<unsigned>(random.between(2, 3)) : 1;
  o.with_token = random.chance(25);
  o.respond_async = o.condition == Operation::Wish::none && random.chance(12);
  o.patient = random.chance(15);
  if (!settings.shares_time) return o;
  o.respond_async = o.condition == Operation::Wish::none && random.chance(50);
  if (random.chance(8)) o.token_ahead_ms = random.between(1, 500);
  return o;
}

Fault make_fault(Random random, const Settings& settings, Microseconds until) {
  Fault f;
  f.kind = static_cast<Kind>(random.below(static_cast<std::uint64_t>(Kind::count)));
  // Half of all trouble is about processes, whose state is ours.
  if (random.chance(35)) f.kind = random.chance(50) ? Kind::crash_api : Kind::crash_worker;
  f.at = random.chance(60) ? random.below(10'000) : random.below(until);
  if (settings.stall_max > 0 && random.chance(85)) {
    f.kind = one_of(random, {Kind::cache_pause, Kind::cache_failover, Kind::cache_cut, Kind::cache_cut, Kind::store_slow,
                             Kind::store_cut, Kind::pause_api, Kind::pause_worker});
    f.at = random.below(2 * until);
  }
  if (random.chance(70)) f.step = random.between(1, 60);
  f.of_worker = random.chance(50);
  const bool of_worker = f.of_worker || f.kind == Kind::crash_worker || f.kind == Kind::pause_worker || f.kind == Kind::queue_consumer_lost;
  f.process = random.below(of_worker ? settings.workers : settings.apis);
  f.span = random.spread(1'000, 800'000);
  f.amount = random.between(1, 4);
  const bool back = random.chance(50);
  f.by_ms = static_cast<std::int64_t>(random.spread(1, 20'000));
  if (f.kind == Kind::clock_far) f.by_ms = one_of<std::int64_t>(random, {3'600'000, 86'400'000, 400'000'000});
  if (back) f.by_ms = -f.by_ms;
  return f;
}

}  // namespace

std::string_view name_of(Fault::Kind kind) noexcept { return fault_names[static_cast<std::size_t>(kind)]; }

Plan make_plan(std::uint64_t seed, unsigned size) {
  const Random root(seed);
  Plan plan;
  plan.seed = seed;
  plan.settings = make_settings(root.stream(10), size);
  share_time(root.stream(9), plan.settings);
  stress_cache(root.stream(8), plan.settings);
  Random counts = root.stream(11);
  const std::uint64_t operations = plan.settings.crowd ? 3 * plan.settings.clients : counts.between(8, 20) * size;
  // Some keys are hot: more writes than a record remembers.
  const std::uint64_t more = plan.settings.stall_max > 0 ? 150 : counts.chance(8) ? 16 : 0;
  std::uint64_t faults = counts.chance(plan.settings.crowd ? 50 : 10) ? 0 : counts.between(1, 3) * size;
  if (plan.settings.stall_max > 0) faults *= 2;
  for (std::uint64_t i = 0; i < operations + more; ++i) {
    plan.operations.push_back(make_operation(root.stream(1'000 + i), plan.settings, static_cast<std::uint32_t>(i)));
  }
  const Microseconds until = 400'000 * size;
  for (std::uint64_t i = 0; i < faults; ++i) plan.faults.push_back(make_fault(root.stream(500'000 + i), plan.settings, until));
  plan.errands = make_errands(root, size);
  return plan;
}

std::string describe(const Operation& o) {
  static constexpr std::array<std::string_view, 3> kinds{"put", "delete", "get"};
  static constexpr std::array<std::string_view, 4> levels{"cached", "session", "strong", "stale"};
  static constexpr std::array<std::string_view, 4> wishes{"", " if absent", " if present", " if it is what was seen"};
  std::string text = "client " + std::to_string(o.client) + ": after " + std::to_string(o.pause) + " us " +
                     std::string(kinds[static_cast<std::size_t>(o.kind)]) + " k" + std::to_string(o.key);
  if (o.kind == checker::Kind::get) return text + " " + std::string(levels[static_cast<std::size_t>(o.level)]);
  if (o.kind == checker::Kind::put) text += " = " + std::to_string(o.value);
  text += wishes[static_cast<std::size_t>(o.condition)];
  if (o.tries > 1) text += ", up to " + std::to_string(o.tries) + " tries";
  if (o.with_token) text += ", with token";
  if (o.token_ahead_ms != 0) text += ", with a token " + std::to_string(o.token_ahead_ms) + " ms ahead";
  if (o.respond_async) text += ", respond-async";
  if (o.patient) text += ", waits";
  return text;
}

std::string describe(const Fault& f) {
  std::string text(name_of(f.kind));
  const bool crash = f.kind == Kind::crash_api || f.kind == Kind::crash_worker;
  text += crash && f.step != 0 ? " at its step " + std::to_string(f.step) : " at " + std::to_string(f.at) + " us";
  return text + ", for " + std::to_string(f.span) + " us, amount " + std::to_string(f.amount) + ", " +
         (f.of_worker ? "worker " : "process ") + std::to_string(f.process) + ", by " + std::to_string(f.by_ms) + " ms";
}

std::string describe(const Settings& s) {
  std::string text = std::to_string(s.apis) + " APIs, " + std::to_string(s.workers) + " workers, " + std::to_string(s.clients) +
                     " clients, " + std::to_string(s.keys) + " keys, " + std::to_string(s.partitions) + " queues";
  if (!s.with_cache) text += ", no cache";
  if (!s.with_queue) text += ", no queue";
  if (s.stall_max > 0) text += "; messages stall for up to " + std::to_string(s.stall_max) + " us";
  text += "; lease " + std::to_string(s.trusted_cache.generations.lease.count()) + " ms";
  text += "; cache ttl " + std::to_string(s.cache.ttl_ms) + " ms; clocks (ms):";
  for (const std::int64_t ahead : s.api_clock_ms) text += " " + std::to_string(ahead);
  text += " |";
  for (const std::int64_t ahead : s.worker_clock_ms) text += " " + std::to_string(ahead);
  text += " | store " + std::to_string(s.store_clock.ahead_ms);
  if (s.store_clock.step_ms != 0) {
    text += ", which steps by " + std::to_string(s.store_clock.step_ms) + " at " + std::to_string(s.store_clock.step_at) + " us";
  }
  if (s.shares_time) text += "; the APIs read the store's clock";
  if (s.store_refuses_every != 0) text += "; the store refuses each value that " + std::to_string(s.store_refuses_every) + " divides";
  return text;
}

}  // namespace armazem::sim
