// Decides who gets memory for requests, running commands and answers, and who waits. It does no I/O and reads no clock.
//
// All connections share one pool. A request's size is unknown until it ends, so connections wait while they hold memory.
// That cannot deadlock, because one connection at a time may exceed the pool. It has the *overdraft*, and never waits for
// other connections.
//
// Waiters form one line, in the order in which their requests first asked for memory. Nobody takes memory that an earlier
// waiter could use. A waiter cannot use the pool if it needs more than a client's quota, or if its client has used up that
// quota. Either way, it keeps its turn for the overdraft.
//
// Messages, subscriptions and small answers over HTTP do not wait for their turn, so the top of the pool is kept for them.
//
// Thread rule: one thread at a time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>

namespace armazem::admission {

enum class MemoryUse : std::uint8_t {
  requests,
  answers,
  commands,
  subscriptions,  // These may last for ever, as may blocked commands and tracked keys. So they never get the overdraft.
  messages,
};

enum class Source : std::uint8_t { pool, pool_or_overdraft, overdraft };

struct Demand {
  std::size_t bytes = 0;  // This is the total that the charge is to have.
  Source source = Source::pool_or_overdraft;
  bool can_wait = true;
  std::size_t unallocated_bytes = 0;  // The connection has yet to allocate this much of what it holds.
  std::size_t commit_bytes = 0;  // The store will copy this much.
};

struct Outcome {
  enum class Verdict : std::uint8_t { granted, must_wait, refused };
  Verdict verdict = Verdict::granted;
  std::size_t bytes_max = 0;  // Without a grant, waiting would not give the charge more than this.
  bool is_over_quota = false;

  [[nodiscard]] bool is_granted() const noexcept { return verdict == Verdict::granted; }
};

struct Charge;

// The pool's record of one connection. Only the pool changes it.
struct Account {
  std::uint64_t rank = 0;  // This is its request's position in the line, or 0 until that has asked for memory.
  std::size_t transient_bytes = 0;  // It holds this much for requests, commands and answers.
  Charge* waiting = nullptr;
  Demand demand;  // This and `outcome` describe its last wait.
  Outcome outcome;
};

// What one connection holds for one use.
struct Charge {
  MemoryUse use = MemoryUse::requests;
  Account* account = nullptr;  // Without one, the charge never waits and never gets the overdraft.
  std::uintptr_t client = 0;  // With 0, no quota applies. Change it only while the charge is empty.
  std::size_t pooled_bytes = 0;
  std::size_t overdrawn_bytes = 0;

  [[nodiscard]] std::size_t bytes() const noexcept { return pooled_bytes + overdrawn_bytes; }
  [[nodiscard]] bool is_transient() const noexcept {
    return use != MemoryUse::subscriptions && use != MemoryUse::messages;
  }
};

class MemoryPool {
 public:
  struct Sizes {
    std::size_t pool_bytes = 0;
    std::size_t quota_bytes = 0;  // A client may exceed this only while half of the pool stays free.
    std::size_t overdraft_bytes = 0;
  };

  // A small container may not hold all that the pool could grant. Both questions come before the charge grows.
  class Machine {
   public:
    // `is_for_waiter` means that the memory will be allocated only later.
    [[nodiscard]] virtual bool holds_in_pool(const MemoryPool& pool, const Charge& charge, const Demand& demand,
                                             bool is_for_waiter) = 0;
    // It may answer `must_wait` only while the store has a backlog.
    [[nodiscard]] virtual Outcome holds_overdraft(const MemoryPool& pool, const Charge& charge,
                                                  const Demand& demand) = 0;
    // Returns true if the store holds memory that it will free.
    [[nodiscard]] virtual bool store_has_backlog() const = 0;

   protected:
    ~Machine() = default;
  };

  // `machine` must outlive the pool.
  MemoryPool(const Sizes& sizes, Machine& machine) noexcept : sizes_(sizes), machine_(machine) {}

  // Without a grant, the charge stays as it was.
  [[nodiscard]] Outcome grow(Charge& charge, const Demand& demand) { return decide(charge, demand, false); }
  // What remains of an overdraft moves to the pool, if it fits there.
  void shrink(Charge& charge, const Demand& rest);
  // The account's next request begins at the end of the line. It must not be waiting.
  static void end_request(Account& account) noexcept { account.rank = 0; }

  // ---- the line

  // Call it after `grow` has answered `must_wait`. The charge needs an account that is not waiting yet.
  void join_line(Charge& charge, const Demand& demand);
  void leave_line(Account& account);
  // Ends the wait of one account, and returns it. Its `outcome` is a grant or a refusal. After every change, call this until
  // it returns null.
  [[nodiscard]] Account* serve_next();

  // ---- figures

  [[nodiscard]] const Sizes& sizes() const noexcept { return sizes_; }
  [[nodiscard]] std::size_t used(MemoryUse use) const noexcept { return used_[static_cast<std::size_t>(use)]; }
  [[nodiscard]] std::size_t pooled_bytes() const noexcept { return pooled_bytes_; }
  [[nodiscard]] std::size_t overdrawn_bytes() const noexcept { return overdrawn_bytes_; }
  [[nodiscard]] const Account* overdrawer() const noexcept { return overdrawer_; }
  [[nodiscard]] std::size_t waiters() const noexcept { return line_.size() + subscribers_.size(); }
  // Returns true if the first waiter needs nothing from other connections, so that no release may come to end its wait.
  [[nodiscard]] bool waits_for_machine() const noexcept;

  // Returns the most that the charge can hold, if others leave that free.
  [[nodiscard]] static std::size_t bytes_max(const Sizes& sizes, const Charge& charge) noexcept;
  // Requests, commands and answers that can wait fill the pool up to here.
  [[nodiscard]] static constexpr std::size_t common_bytes(std::size_t pool_bytes) noexcept {
    return pool_bytes - (pool_bytes / 4);
  }
  // Returns how far beyond that level this demand may fill a pool of that size.
  [[nodiscard]] static std::size_t headroom(std::size_t pool_bytes, const Charge& charge,
                                            const Demand& demand) noexcept;

 private:
  using Line = std::map<std::uint64_t, Account*>;
  struct Quota {
    std::size_t used_bytes = 0;
    Line line;
  };
  // Subscriptions and messages have quotas of their own, so that their client's uploads leave them room.
  using QuotaKey = std::pair<std::uintptr_t, MemoryUse>;
  enum class Fit : std::uint8_t { fits, pool_is_full, over_quota };

  [[nodiscard]] static QuotaKey quota_key(const Charge& charge) noexcept;
  [[nodiscard]] Outcome decide(Charge& charge, const Demand& demand, bool is_for_waiter);
  [[nodiscard]] Fit fit(const Charge& charge, const Demand& demand, std::size_t pooled_bytes) const;
  [[nodiscard]] Fit fit_of_waiter(const Account& waiter) const;
  [[nodiscard]] bool has_turn_in_pool(const Charge& charge, const Demand& demand) const;
  [[nodiscard]] Outcome overdraw(Charge& charge, const Demand& demand);
  [[nodiscard]] bool may_subscription_wait(const Charge& charge, const Demand& demand) const;
  [[nodiscard]] bool ends_wait(Account& waiter);
  void book(Charge& charge, std::size_t pooled_bytes, std::size_t overdrawn_bytes);

  const Sizes sizes_;
  Machine& machine_;
  std::array<std::size_t, 5> used_{};
  std::size_t pooled_bytes_ = 0;
  std::size_t overdrawn_bytes_ = 0;
  Account* overdrawer_ = nullptr;
  std::uint64_t last_rank_ = 0;
  std::map<QuotaKey, Quota> quotas_;
  Line line_;  // It has all waiters but the subscribers.
  Line firsts_;  // It has each client's first waiter among those that could use the pool.
  Line subscribers_;
};

}  // namespace armazem::admission
