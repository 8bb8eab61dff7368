// The database, and the store adapter of one process in front of it. A transaction takes effect at one instant between its
// request and its answer, as in a serializable database; which instant, and whether the answer arrives, is chance.
//
// A batch with transactions goes as in adapters/postgres/write_batch.cc: it reads, it commits, and after a lost answer it
// finds out what became of the commit. What a transaction did not declare often comes "later", so it runs in several passes.
#pragma once

#include <functional>
#include <vector>

#include "adapters/common/feed_events.h"
#include "checker/history.h"
#include "ports/store.h"
#include "simulation/link.h"
#include "simulation/store_clock.h"
#include "simulation/stored_pages.h"

namespace armazem::sim {

// The values of a plan's puts are below; those by which recovery is proved begin here.
inline constexpr std::uint64_t recovery_values = 100'000;

class StoreServer {
 public:
  // Its own clock decides what is old. Of a value that `refuses_every` divides it takes no put,
  // for ever, as a database does whose rules a row breaks; 0: it takes all.
  StoreServer(World& world, StoreClock clock, std::uint64_t refuses_every)
      : world_(world), clock_(clock), refuses_every_(refuses_every) {}

  // What one key holds and all that was ever applied to it.
  struct Row {
    Key key;
    std::optional<Record> record;
    std::vector<checker::AppliedWrite> applied;
    std::vector<OpId> decided;    // operations that were decided, whatever came out
    std::vector<OpId> overtaken;  // operations that were told so
  };
  [[nodiscard]] Row& row(const Key& key);
  [[nodiscard]] std::vector<Row>& rows() noexcept { return rows_; }

  // `read_as_absent`: keys that had no row to lock when the batch read them.
  [[nodiscard]] BatchResult commit(Batch batch, ApplyGuard guard, std::span<const Key> read_as_absent = {});
  [[nodiscard]] std::vector<Key> absent_keys(const Batch& batch);
  [[nodiscard]] Snapshot snapshot(std::span<const DeclaredKey> keys);
  [[nodiscard]] Ending read(Transaction& transaction, std::size_t bytes_max);
  // Makes at most this many steps of the sweep of dropped pages, and then checks the owners of all pages.
  void sweep_pages(std::size_t steps);
  [[nodiscard]] PurgeReport purge(PurgeRequest request);
  [[nodiscard]] std::uint64_t wall_us() const noexcept { return clock_.shows_us(world_.now()); }
  [[nodiscard]] std::uint64_t wall_ms() const noexcept { return wall_us() / 1000; }
  [[nodiscard]] bool refuses(std::uint64_t value) const noexcept;

  // The power of the server fails. What is committed stays, but for what a planted bug has answered too early.
  void lose_power();

  Microseconds down_until = 0;     // connections are refused
  Microseconds hangs_until = 0;    // connections are taken, nothing is answered
  Microseconds conflicts_until = 0;
  Microseconds fails_until = 0;    // every write is rolled back, with an error that is on no list
  std::optional<std::string> fault_of_pages;  // It is the first one that was found.

  // With this, it keeps a log for feeds, draws the seeds of transactions, and orders a process's commits as locks would.
  bool serves_jobs = false;
  std::vector<FeedEvents> log;  // It has the events of each commit.
  std::vector<std::function<void()>> on_logged;

 private:
  class LateSource;

  void store_changes(Workspace& workspace);
  void add_to_log(FeedEvents events);
  [[nodiscard]] std::vector<Outcome> commit_mutations(std::vector<Mutation> mutations, ApplyGuard guard);

  struct Undo {
    Microseconds at;
    Key key;
    std::optional<Record> record;
    std::size_t applied;
  };
  World& world_;
  const StoreClock clock_;
  const std::uint64_t refuses_every_;
  std::vector<Row> rows_;
  StoredPages pages_;
  std::vector<Undo> not_durable_;  // only with a planted bug
};

class SimStore final : public Store {
 public:
  SimStore(StoreServer& server, World& world, Process& process)
      : link(*new Link{world}), server_(server), world_(world), process_(process) {}
  // For work in the background. It shares the link, but uses up none of the losses that are planned for requests.
  explicit SimStore(SimStore* requests)
      : link(requests->link),
        server_(requests->server_),
        world_(requests->world_),
        process_(requests->process_),
        in_background_(true) {}

  Task<Result<std::optional<Record>>> get(const Key& key, Deadline deadline) override;
  Task<Result<Snapshot>> get_many(std::span<const DeclaredKey> keys, std::size_t bytes_max, Deadline deadline) override;
  Task<Result<Ending>> read(Transaction& transaction, std::size_t bytes_max, Deadline deadline) override;
  Task<Result<BatchResult>> write(Batch batch, ApplyGuard guard, Deadline deadline) override;
  Task<Result<ExpireReport>> expire(ExpireRequest request, Deadline deadline) override;
  Task<Result<ScanPage>> scan(ScanRequest request, Deadline deadline) override;
  Task<Result<PurgeReport>> purge(PurgeRequest request, Deadline deadline) override;
  Task<Result<std::optional<std::uint64_t>>> clock_us(Deadline deadline) override;
  Task<TierHealth> health(Deadline deadline) override;

  Link& link;  // It lives until the end of the run.

 private:
  // Runs `execute` at the server and brings back what it returns. `writes`: what is not answered may have happened.
  template <class T, class Execute>
  Task<Result<T>> call(Execute execute, Deadline deadline, bool writes);

  struct Claim;
  Task<Result<BatchResult>> transact(Batch batch, ApplyGuard guard, Deadline deadline);
  void end_earlier_claims(const Claim& claim);

  StoreServer& server_;
  World& world_;
  Process& process_;
  const bool in_background_ = false;
  std::vector<Claim*> claims_;  // They are in the order of their tries.
};

// Values of simulated clients are numbers in text.
[[nodiscard]] std::uint64_t number_of(const Value& value) noexcept;

}  // namespace armazem::sim
