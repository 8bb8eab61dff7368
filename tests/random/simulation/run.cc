#include "simulation/run.h"

#include <algorithm>
#include <vector>

#include "adapters/common/message_codec.h"
#include "async/scope.h"
#include "checker/check.h"
#include "core/metrics.h"
#include "ports/queue.h"
#include "simulation/arena.h"
#include "simulation/clients.h"
#include "simulation/fault_injector.h"
#include "simulation/job_run.h"
#include "simulation/ledger_run.h"

namespace armazem::sim {
namespace {

using checker::Event;
using checker::Outcome;

constexpr Microseconds busy_max = 120'000'000;    // clients are done by then, or hang

class Run {
 public:
  Run(const Plan& plan, Coverage& coverage, bool trace, checker::History& history)
      : plan_(plan),
        settings_(plan.settings),
        history_(history),
        deployment_(plan, coverage, trace),
        faults_(deployment_),
        clients_(deployment_, plan, history) {}

  RunResult operator()() {
    deployment_.start();
    for (const Fault& fault : plan_.faults) faults_.arm(fault);
    clients_.start();
    const bool answered = world_.run_until(busy_max, [this] { return clients_.done(); });
    if (!answered) return broken("liveness", "a client got no answer at all");
    faults_.disarm();
    deployment_.heal();
    if (!deployment_.drain()) return broken("liveness", "the queue is not empty a minute after everything was healed");
    if (!letters_are_hopeless()) return broken("set-aside", "a write became a dead letter although it could be applied");
    replay_letters();
    if (!deployment_.drain()) return broken("liveness", "the queue is not empty a minute after the dead letters were replayed");
    if (!recover()) return broken("liveness", "a write or a read failed although everything was healed");
    look_up_unresolved();
    if (!all_accepted_decided()) return broken("lost-202", "a write was accepted, and nobody ever decided it");
    if (refused_for_others()) return broken("refused", "a write without a condition failed, and only other writers were in its way");
    return judge();
  }

  [[nodiscard]] bool promises_order() const noexcept { return settings_.shares_time && !tiers_.order_excused; }

 private:
  // Only what the store refuses for its data, or what is old by the store's clock.
  bool letters_are_hopeless() const {
    const auto retention_ms = static_cast<std::uint64_t>(settings_.worker.retention.count());
    return std::ranges::all_of(tiers_.broker.letters, [&](const Broker::Letter& letter) {
      if (letter.reason == DeadReason::rejected) return tiers_.store.refuses(number_of(letter.mutation.value));
      return letter.mutation.version.ms() + retention_ms / 2 < tiers_.store.wall_ms();
    });
  }

  // docs/use/api.md: writers of one key never make each other fail. Without faults and with room for all there is no
  // other reason.
  bool refused_for_others() const {
    if (!settings_.crowd || !plan_.faults.empty()) return false;
    return std::ranges::any_of(history_.events, [](const Event& event) {
      return event.kind != checker::Kind::get && !event.conditional &&
             (event.outcome == Outcome::failed || event.outcome == Outcome::unknown);
    });
  }

  // As a careful operator does with `armazem dead-letters replay`: not what had been applied after all. Its record may be
  // purged by now, and under a new stamp it would be applied once more.
  void replay_letters() {
    std::vector<Broker::Letter> letters = std::move(tiers_.broker.letters);
    tiers_.broker.letters.clear();
    for (const Broker::Letter& letter : letters) {
      const StoreServer::Row& row = tiers_.store.row(letter.mutation.key);
      const OpId op = letter.mutation.version.op();
      if (std::ranges::any_of(row.applied, [op](const checker::AppliedWrite& each) { return each.version.op() == op; })) continue;
      std::vector<Mutation> mutations{letter.mutation};
      const std::uint64_t now_ms = wall_begin_ms + world_.now() / 1000;
      if (letter.reason == DeadReason::too_old) mutations[0].version = Version::make(Tick::from_ms(now_ms), op);
      tiers_.broker.take_in(0, {tiers_.broker.next_id(), encode_message(mutations), 0, 1});
    }
  }

  // Every key can be written and read again.
  bool recover() {
    clients_.start_to_prove_recovery();
    const bool done = world_.run_until(world_.now() + 20'000'000, [this] { return clients_.done(); });
    (void)world_.run_until(world_.now() + Deployment::settle / 4, [] { return false; });
    return done && clients_.recovered();
  }

  void look_up_unresolved() {
    std::size_t left = 0;
    for (Event& event : history_.events) {
      if (event.kind == checker::Kind::put && tiers_.store.refuses(event.value)) {
        event.outcome = Outcome::failed;  // whatever its client was told: it can never have had an effect
        event.status = 500;
      }
      const bool open = event.outcome == Outcome::accepted || event.outcome == Outcome::unknown;
      if (!open || event.version.is_nil() || event.kind == checker::Kind::get) continue;
      ++left;
      Api& api = *apis_[0];
      world_.run_as(api.process, [&] { start_root(api.process, look_up(api, event, left)); });
    }
    (void)world_.run_until(world_.now() + 10'000'000, [&] { return left == 0; });
  }

  Task<void> look_up(Api& api, Event& event, std::size_t& left) {
    const Result<OperationState> state = co_await api.look_up(keys_[event.key], event.version);
    if (state) {
      switch (state->status) {
        case OperationState::Status::applied:
          event.resolution = checker::Resolution::applied;
          event.version = state->version;
          break;
        case OperationState::Status::superseded: event.resolution = checker::Resolution::superseded; break;
        case OperationState::Status::pending: event.resolution = checker::Resolution::pending; break;
        case OperationState::Status::unknown: break;
      }
    }
    --left;
  }

  // A 202 may be superseded in the end, but never forgotten on the way.
  bool all_accepted_decided() {
    return std::ranges::all_of(clients_.accepted(), [this](const auto& one) {
      const StoreServer::Row& row = tiers_.store.row(keys_[one.first]);
      return std::ranges::find(row.decided, one.second) != row.decided.end();
    });
  }

  RunResult judge() {
    world_.count(Seen::overtaken, static_cast<std::uint64_t>(metric_value("armazem_enqueuer_overtaken_total")));
    world_.count(Seen::cache_turned_off,
                 static_cast<std::uint64_t>(metric_value("armazem_cache_generations_total", "off")));
    world_.count(Seen::turned_away, static_cast<std::uint64_t>(metric_value("armazem_enqueuer_turned_away_total")));
    {
      const Arena::Scope kept(false);
      for (std::uint32_t key = 0; key < settings_.keys; ++key) history_.finals.push_back(final_state(key));
    }
    for (const Event& event : history_.events) {
      world_.mix(event.invoked_us);
      world_.mix(event.returned_us);
      world_.mix(event.value);
      world_.mix(event.version.tick().bits());
    }
    RunResult result;
    result.digest = world_.digest();
    result.events = world_.events();
    return result;
  }

  checker::FinalState final_state(std::uint32_t key) {
    const StoreServer::Row& row = tiers_.store.row(keys_[key]);
    checker::FinalState state;
    state.key = key;
    if (row.record) {
      state.store_version = row.record->version;
      if (!row.record->tombstone) state.store_value = number_of(row.record->value);
    }
    state.applied_known = true;
    state.applied.assign(row.applied.begin(), row.applied.end());
    return state;
  }

  RunResult broken(std::string violation, std::string why) {
    RunResult result;
    result.ok = false;
    const Arena::Scope kept(false);
    result.violation = std::string(violation.data(), violation.size());
    result.why = std::string(why.data(), why.size());
    result.digest = world_.digest();
    result.events = world_.events();
    return result;
  }

  const Plan& plan_;
  const Settings& settings_;
  checker::History& history_;
  Deployment deployment_;
  FaultInjector faults_;
  Clients clients_;
  World& world_ = deployment_.world;
  Tiers& tiers_ = deployment_.tiers;
  const std::vector<Key>& keys_ = deployment_.keys;
  const std::vector<Api*>& apis_ = deployment_.apis;
};

checker::CheckOptions check_options(const Settings& settings) {
  checker::CheckOptions options;
  options.ttl_us = settings.cache.ttl_ms * 1000;
  // An entry's life counts from its arrival, which a fill token's life, a pause of the cache and a slow link delay.
  options.margin_us = settings.cache.token_ttl_ms * 1000 + 800'000 + 150'000 + 2 * settings.stall_max;
  return options;
}

RunResult run_operations(const Plan& plan, Coverage& coverage, bool trace) {
  static checker::History history;
  history.events.clear();
  history.finals.clear();
  forget_metrics();
  Arena::reset();
  RunResult result;
  checker::CheckOptions options = check_options(plan.settings);
  {
    const Arena::Scope inside;
    // Never destroyed: whatever still waits in it is forgotten with its memory.
    Run& one = *new Run(plan, coverage, trace, history);
    result = one();
    options.accepted_order = one.promises_order();
  }
  if (options.accepted_order) coverage.add(Seen::order_judged);
  if (options.accepted_order && plan.settings.store_clock.step_ms != 0) coverage.add(Seen::store_clock_step);
  result.memory = Arena::used();
  if (!result.ok) return result;
  const checker::Verdict verdict = checker::check(history, options);
  if (verdict.ok) return result;
  result.ok = false;
  result.violation = checker::name_of(verdict.violation);
  result.why = verdict.why + " (key k" + std::to_string(verdict.key) + ")";
  for (const std::size_t at : verdict.events) {
    const checker::Event& event = history.events[at];
    static constexpr std::string_view kinds[] = {"put", "delete", "get"};
    result.why += "\n    client " + std::to_string(event.client) + ": " + std::string(kinds[static_cast<std::size_t>(event.kind)]) + " " +
                  std::to_string(event.value) + " from " + std::to_string(event.invoked_us) + " to " +
                  (event.returned_us == checker::never_returned ? "the end" : std::to_string(event.returned_us)) + " us, status " +
                  std::to_string(event.status) + ", version " + event.version.text();
  }
  return result;
}

}  // namespace

RunResult run(const Plan& plan, Coverage& coverage, bool trace) {
  RunResult result = run_operations(plan, coverage, trace);
  if (!result.ok) return result;
  RunResult errands = run_errands(plan, coverage, trace);
  result.errands_digest = errands.digest;
  if (!errands.ok) return errands;
  RunResult jobs = run_jobs(plan, coverage, trace);
  result.jobs_digest = jobs.digest;
  return jobs.ok ? result : jobs;
}

}  // namespace armazem::sim
