#include "simulation/store_server.h"

#include <algorithm>
#include <charconv>
#include <set>

#include "adapters/common/store_rules.h"
#include "core/stamps.h"
#include "simulation/planted.h"

namespace armazem::sim {

namespace {

// How long the planted server keeps what it has answered before it writes it down.
constexpr Microseconds sync_delay = 20'000;

// After this many passes, only the transactions before the first miss go on. It is less than in the SQL store, so that
// it happens often.
constexpr unsigned whole_passes_max = 3;

struct EventsOfPass final : ChangeSink {
  void add_change(std::string_view key, const Record& record, std::string_view) override {
    events.add(event_of_write(key, record.version, record.tombstone));
  }
  void add_expiry(std::string_view, const Version&, std::uint64_t) override {}
  void add_message(const ChannelMessage& message) override { events.add(event_of_message(message)); }

  FeedEvents events;
};

bool share_a_key(const Batch& a, const Batch& b) {
  std::set<Key> keys;
  for (const auto& transaction : a.transactions) {
    for (const DeclaredKey& declared : transaction->keys) keys.insert(declared.key);
  }
  return std::ranges::any_of(b.transactions, [&keys](const auto& transaction) {
    return std::ranges::any_of(transaction->keys, [&keys](const DeclaredKey& one) { return keys.contains(one.key); });
  });
}

// What an adapter may make of an error that it does not know. The write was rolled back.
Error unlisted_error(Random& random) {
  constexpr std::array codes{ErrorCode::unavailable, ErrorCode::precondition, ErrorCode::internal};
  return {codes[random.below(codes.size())], "the store is in trouble"};
}

}  // namespace

// One try of a batch with transactions.
struct SimStore::Claim {
  const Batch* batch;
  std::vector<Key> read_as_absent;
  std::optional<BatchResult> committed = {};
  bool given_up = false;  // it can no longer commit
};

// It answers "later" for much that it has not fetched. Locks are not modelled, because all passes share one instant.
class StoreServer::LateSource final : public RecordSource {
 public:
  explicit LateSource(StoreServer& server) noexcept : server_(server) {}

  void load_record(Slot& slot) override {
    if (!is_here(*slot.key)) return;
    slot.state = Slot::State::loaded;
    slot.has_value = true;
    slot.record = server_.row(*slot.key).record;
  }
  void load_page(PageSlot& page) override {
    if (is_here(page.name.key())) server_.pages_.load(page);
  }
  void fetch_missed() {
    server_.world_.count(Seen::void_passes);
    fetched_.merge(missed_);
    missed_.clear();
  }

 private:
  [[nodiscard]] bool is_here(const Key& key) {
    if (!fetched_.contains(key)) (server_.world_.random.chance(30) ? fetched_ : missed_).insert(key);
    return fetched_.contains(key);
  }

  StoreServer& server_;
  std::set<Key> fetched_;
  std::set<Key> missed_;
};

std::uint64_t number_of(const Value& value) noexcept {
  std::uint64_t number = 0;
  std::from_chars(value.bytes.data(), value.bytes.data() + value.bytes.size(), number);
  return number;
}

StoreServer::Row& StoreServer::row(const Key& key) {
  const auto found = std::ranges::find(rows_, key, &Row::key);
  return found != rows_.end() ? *found : rows_.emplace_back(Row{key, std::nullopt, {}, {}, {}});
}

bool StoreServer::refuses(std::uint64_t value) const noexcept {
  return refuses_every_ != 0 && value != 0 && value < recovery_values && value % refuses_every_ == 0;
}

BatchResult StoreServer::commit(Batch batch, ApplyGuard guard, std::span<const Key> read_as_absent) {
  guard = guard.at(wall_ms());
  std::vector<Outcome> outcomes = commit_mutations(std::exchange(batch.mutations, {}), guard);
  const std::vector<std::uint32_t> order = step_order(batch);
  for (const auto& transaction : batch.transactions) {
    if (serves_jobs && transaction->seed == 0) transaction->seed = world_.random.next() | 1;
  }
  LateSource source(*this);
  std::size_t transactions_max = batch.transactions.size();
  for (unsigned pass = 1;; ++pass) {
    BatchResult result(batch);
    WriteStep step(batch, order);
    step.run_at_most(transactions_max);
    for (Slot& slot : step.slots()) {
      slot.state = Slot::State::loaded;
      slot.has_value = true;
      // A key that was created meanwhile makes the batch begin again, which is as if it had read now.
      const bool unnoticed = planted(Bug::no_lock_on_absent_keys) && std::ranges::count(read_as_absent, *slot.key) > 0;
      if (!unnoticed) slot.record = row(*slot.key).record;
    }
    EventsOfPass changes;
    if (!step.decide(guard, source, changes, result) && !(planted(Bug::commit_void_pass) && pass > 1)) {
      source.fetch_missed();
      const std::size_t complete = std::max<std::size_t>(step.transactions_before_miss(), 1);
      if (pass >= whole_passes_max && complete < std::exchange(transactions_max, complete)) {
        world_.count(Seen::postponed_after_misses);
      }
      continue;
    }
    // Even with that bug, the primary key refuses a second row.
    const auto conflicts = [&](const Slot& slot) {
      return slot.changed && row(*slot.key).record && std::ranges::count(read_as_absent, *slot.key) > 0;
    };
    if (planted(Bug::no_lock_on_absent_keys) && std::ranges::any_of(step.slots(), conflicts)) {
      result = commit(batch, guard);
    } else {
      store_changes(step.workspace());
      add_to_log(std::move(changes.events));
      step.name_used_keys(result);
    }
    result.outcomes = std::move(outcomes);
    return result;
  }
}

void StoreServer::store_changes(Workspace& workspace) {
  workspace.for_each_slot([this](const Slot& slot) {
    if (slot.changed) row(*slot.key).record = slot.record;
  });
  bool has_pages = false;
  workspace.for_each_page([&](const PageSlot& page) {
    if (page.fate != PageSlot::Fate::dropped || !planted(Bug::forget_dropped_pages)) pages_.write(page, wall_ms());
    has_pages = true;
  });
  if (has_pages) sweep_pages(world_.random.below(4));
}

void StoreServer::add_to_log(FeedEvents events) {
  if (!serves_jobs || events.empty()) return;
  log.push_back(std::move(events));
  for (const auto& notify : on_logged) notify();
}

void StoreServer::sweep_pages(std::size_t steps) {
  for (; steps > 0 && pages_.sweep_one(wall_ms()); --steps) world_.count(Seen::pages_swept);
  std::vector<Head> heads;
  for (const Row& row : rows_) {
    if (!row.record || row.record->value.form != ValueForm::paged) continue;
    if (const std::optional<Head> head = Head::decode(row.record->value.bytes)) heads.push_back(*head);
  }
  if (!fault_of_pages) fault_of_pages = pages_.fault_of_owners(heads);
}

Ending StoreServer::read(Transaction& transaction, std::size_t bytes_max) {
  for (LateSource source(*this);; source.fetch_missed()) {
    const Ending ending = run_on_source(transaction, source, wall_ms(), bytes_max);
    if (ending != Ending::postponed) return ending;
  }
}

std::vector<Key> StoreServer::absent_keys(const Batch& batch) {
  std::vector<Key> absent;
  for (const auto& transaction : batch.transactions) {
    for (const DeclaredKey& declared : transaction->keys) {
      if (!row(declared.key).record) absent.push_back(declared.key);
    }
  }
  return absent;
}

Snapshot StoreServer::snapshot(std::span<const DeclaredKey> keys) {
  Snapshot found{wall_ms(), {}};
  for (const DeclaredKey& declared : keys) found.records.push_back(row(declared.key).record);
  return found;
}

std::vector<Outcome> StoreServer::commit_mutations(std::vector<Mutation> mutations, ApplyGuard guard) {
  std::vector<Outcome> outcomes(mutations.size());
  for (const std::uint32_t i : batch_order(mutations)) {
    Row& row = this->row(mutations[i].key);
    const std::uint64_t value = mutations[i].kind == Mutation::Kind::put ? number_of(mutations[i].value) : 0;
    if (planted(Bug::answer_before_commit)) not_durable_.push_back({world_.now(), row.key, row.record, row.applied.size()});
    const OpId op = mutations[i].version.op();
    row.decided.push_back(op);
    if (refuses(value)) {
      world_.count(Seen::store_refused);
      outcomes[i].verdict = Verdict::refused;
      continue;
    }
    if (std::ranges::find(row.overtaken, op) != row.overtaken.end()) world_.count(Seen::restamped);
    const bool dropped_before = row.record && row.record->history.has_dropped();
    const Applied applied = armazem::apply(row.record, std::move(mutations[i]), guard);
    outcomes[i] = applied.outcome;
    if (applied.changed) {
      row.applied.push_back({applied.outcome.version, value});
      if (stamps::is_edit(applied.outcome.version.op())) world_.count(Seen::applied_after_edit);
      if (!dropped_before && row.record->history.has_dropped()) world_.count(Seen::history_dropped);
    }
    switch (applied.outcome.verdict) {
      case Verdict::superseded:
        world_.count(Seen::superseded);
        row.overtaken.push_back(op);
        break;
      case Verdict::indeterminate: world_.count(Seen::indeterminate); break;
      case Verdict::too_old: world_.count(Seen::too_old); break;
      case Verdict::applied:
        if (applied.outcome.replayed) world_.count(Seen::already_applied);
        break;
      default: break;
    }
    world_.mix(static_cast<std::uint64_t>(applied.outcome.verdict));
    if (world_.tracing()) {
      static constexpr std::array<std::string_view, verdict_count> verdicts{"applied",  "condition failed", "superseded", "indeterminate",
                                                                            "too old", "refused"};
      const Outcome& outcome = outcomes[i];
      world_.trace("store: " + row.key.text() + " = " + std::to_string(value) + ": " +
                   std::string(verdicts[static_cast<std::size_t>(outcome.verdict)]) + (outcome.replayed ? " before" : "") + " " +
                   outcome.version.text() + ", now " + outcome.current.text());
    }
  }
  return outcomes;
}

PurgeReport StoreServer::purge(PurgeRequest request) {
  const std::uint64_t before_ms = request.before_at(wall_ms());
  PurgeReport report;
  for (Row& row : rows_) {
    if (!row.record) continue;
    const auto start_ms = retention_start_ms(*row.record);
    if (!start_ms || *start_ms >= before_ms) continue;
    row.record.reset();
    ++report.removed;
    world_.count(Seen::purged);
    if (world_.tracing()) world_.trace("store: " + row.key.text() + " purged");
  }
  return report;
}

void StoreServer::lose_power() {
  while (!not_durable_.empty() && not_durable_.back().at + sync_delay > world_.now()) {
    Undo& undo = not_durable_.back();
    Row& row = this->row(undo.key);
    row.record = std::move(undo.record);
    row.applied.resize(undo.applied);
    not_durable_.pop_back();
  }
  not_durable_.clear();
}

template <class T, class Execute>
Task<Result<T>> SimStore::call(Execute execute, Deadline deadline, bool writes) {
  using Answer = Result<T>;
  auto& rpc = *new Rpc<Answer>(world_, process_, in_background_);
  const Microseconds end = World::since_begin(std::min(deadline.time(), process_.now() + std::chrono::seconds(10)));
  const bool lose_request = link.is_cut() || (!in_background_ && Link::spend(link.lose_requests));
  const bool lose_answer = !in_background_ && Link::spend(link.lose_answers);
  const Error no_answer = writes ? Error{ErrorCode::outcome_unknown, "the store did not answer in time"}
                                 : Error{ErrorCode::deadline_exceeded, "the store did not answer in time"};
  world_.schedule(end, nullptr, [&rpc, no_answer] { rpc.finish(fail(no_answer)); });
  if (lose_request) {
    // Where the connection breaks, the client learns it; whether anything had been done, it does not.
    if (world_.random.chance(50)) {
      world_.after(link.delay(), nullptr, [&rpc, no_answer] { rpc.finish(fail(no_answer)); });
    }
    co_return co_await rpc;
  }
  const auto arrive = [this, &rpc, no_answer, lose_answer, writes, execute = std::move(execute)]() mutable {
    if (world_.now() < server_.down_until) {
      world_.after(link.delay(), nullptr, [&rpc] { rpc.finish(fail(ErrorCode::unavailable, "the store is down")); });
      return;
    }
    if (world_.now() < server_.hangs_until && !writes) return;
    if (world_.now() < server_.fails_until && writes) {
      world_.after(link.delay(), nullptr, [&rpc, error = unlisted_error(world_.random)] { rpc.finish(fail(error)); });
      return;
    }
    if (writes && rpc.done()) world_.count(Seen::store_late_commit);
    Answer answer(execute());
    if (lose_answer) {
      if (world_.random.chance(50)) world_.after(link.delay(), nullptr, [&rpc, no_answer] { rpc.finish(fail(no_answer)); });
      return;
    }
    world_.after(link.delay(), nullptr, [&rpc, answer = std::move(answer)]() mutable { rpc.finish(std::move(answer)); });
  };
  Microseconds delay = link.delay();
  if (world_.now() < server_.conflicts_until && writes) delay += world_.random.spread(500, 40'000);
  // A server that hangs goes on with what it had taken, long after whoever asked has given up.
  if (world_.now() < server_.hangs_until && writes) delay += server_.hangs_until - world_.now() + world_.random.below(2'000);
  world_.after(delay, nullptr, arrive);
  co_return co_await rpc;
}

Task<Result<std::optional<Record>>> SimStore::get(const Key& key, Deadline deadline) {
  StoreServer* const server = &server_;
  return call<std::optional<Record>>([server, key] { return server->row(key).record; }, deadline, false);
}

Task<Result<Snapshot>> SimStore::get_many(std::span<const DeclaredKey> keys, std::size_t, Deadline deadline) {
  StoreServer* const server = &server_;
  const auto execute = [server, own = std::vector(keys.begin(), keys.end())] { return server->snapshot(own); };
  return call<Snapshot>(execute, deadline, false);
}

Task<Result<Ending>> SimStore::read(Transaction& transaction, std::size_t bytes_max, Deadline deadline) {
  StoreServer* const server = &server_;
  // The request may arrive when its caller has given up, and the transaction is gone.
  auto* const wanted = new std::optional(std::ref(transaction));
  const auto execute = [server, wanted, bytes_max] { return *wanted ? server->read(**wanted, bytes_max) : Ending::done; };
  Result<Ending> ending = co_await call<Ending>(execute, deadline, false);
  wanted->reset();
  co_return ending;
}

Task<Result<BatchResult>> SimStore::write(Batch batch, ApplyGuard guard, Deadline deadline) {
  if (!batch.transactions.empty()) return transact(std::move(batch), guard, deadline);
  if (batch.mutations.size() > 1) world_.count(Seen::batched);
  StoreServer* const server = &server_;
  const auto execute = [server, guard, own = std::move(batch)]() mutable { return server->commit(std::move(own), guard); };
  return call<BatchResult>(execute, deadline, true);
}

Task<Result<BatchResult>> SimStore::transact(Batch batch, ApplyGuard guard, Deadline deadline) {
  StoreServer* const server = &server_;
  // These live until the end of the run, because a request may arrive late.
  const Batch* const kept = new Batch(std::move(batch));
  const Error unknown{ErrorCode::outcome_unknown, "the answer to a commit was lost"};
  while (true) {
    const auto read = [server, kept] { return server->absent_keys(*kept); };
    Result<std::vector<Key>> absent = co_await call<std::vector<Key>>(read, deadline, false);
    if (!absent) co_return fail(absent.error());
    auto* const claim = new Claim{kept, std::move(*absent)};
    claims_.push_back(claim);
    const auto commit = [this, server, kept, guard, claim]() -> Result<BatchResult> {
      if (claim->given_up) return fail(ErrorCode::unavailable, "rolled back");
      if (server->serves_jobs) end_earlier_claims(*claim);
      return claim->committed.emplace(server->commit(*kept, guard, claim->read_as_absent));
    };
    // The faults of a plan hardly ever hit this moment.
    if (world_.random.chance(8)) ++(world_.random.chance(50) ? link.lose_answers : link.lose_requests);
    Result<BatchResult> answer = co_await call<BatchResult>(commit, deadline, true);
    if (answer || answer.error().code != ErrorCode::outcome_unknown) co_return answer;
    if (deadline.expired(process_.now())) co_return fail(unknown);
    if (planted(Bug::repeat_after_lost_commit)) continue;
    const auto find_out = [claim] { return claim->given_up = true; };
    const Result<bool> found = co_await call<bool>(find_out, deadline, true);
    if (!found) co_return fail(unknown);
    world_.count(claim->committed ? Seen::commit_found : Seen::commit_repeated);
    if (claim->committed) co_return *claim->committed;
  }
}

// A try holds its locks from its read on. So a later one with the same key can only commit after it has ended.
void SimStore::end_earlier_claims(const Claim& claim) {
  for (Claim* const earlier : claims_) {
    if (earlier == &claim) return;
    if (!earlier->committed && share_a_key(*earlier->batch, *claim.batch)) earlier->given_up = true;
  }
}

Task<Result<ExpireReport>> SimStore::expire(ExpireRequest, Deadline) {
  return Task<Result<ExpireReport>>(Result<ExpireReport>(fail(ErrorCode::internal, "not simulated")));
}

Task<Result<ScanPage>> SimStore::scan(ScanRequest, Deadline) {
  return Task<Result<ScanPage>>(Result<ScanPage>(fail(ErrorCode::internal, "not simulated")));
}

Task<Result<PurgeReport>> SimStore::purge(PurgeRequest request, Deadline deadline) {
  StoreServer* const server = &server_;
  return call<PurgeReport>([server, request] { return server->purge(request); }, deadline, true);
}

Task<Result<std::optional<std::uint64_t>>> SimStore::clock_us(Deadline deadline) {
  StoreServer* const server = &server_;
  return call<std::optional<std::uint64_t>>([server] { return std::optional(server->wall_us()); }, deadline, false);
}

Task<TierHealth> SimStore::health(Deadline deadline) {
  const Result<bool> asked = co_await call<bool>([] { return true; }, deadline, false);
  co_return TierHealth{asked.has_value(), asked ? "simulated" : asked.error().message};
}

}  // namespace armazem::sim
