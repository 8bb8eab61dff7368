// The memory that one connection may hold for one use. Grow the permit before you allocate.
//
// `bytes` is always the total, and a call that fails changes nothing. No call here waits; `Requester::admit` does.
//
// Thread rule: one thread at a time.
#pragma once

#include <cstddef>
#include <memory>
#include <string_view>

#include "admission/gate.h"
#include "server/clients.h"

namespace armazem::admission {

class Requester;

class Permit {
 public:
  // This one never waits and never gets the overdraft. `gate` must outlive the permit.
  Permit(Gate& gate, MemoryUse use) noexcept : gate_(gate), charge_{.use = use} {}
  // The permit may outlive `requester`, but not its gate.
  Permit(const Requester& requester, MemoryUse use) noexcept;
  Permit(const Permit&) = delete;
  Permit& operator=(const Permit&) = delete;
  ~Permit() { release(); }

  // From now on, this client's quota applies. The last client gets back what the permit holds.
  void belong_to(std::shared_ptr<Client> client) noexcept;
  // A command says how much memory its commit will take, because a large write waits for the store.
  void expect_commit(std::size_t bytes) noexcept { commit_bytes_ = bytes; }

  [[nodiscard]] bool grow(const Demand& demand) noexcept {
    return (demand.bytes <= held_ && demand.source != Source::overdraft) || ask(demand);
  }
  // Takes from the pool, or else from the overdraft.
  [[nodiscard]] bool grow_to(std::size_t bytes) noexcept { return grow({.bytes = bytes}); }
  [[nodiscard]] bool grow_in_pool(std::size_t bytes) noexcept { return grow({.bytes = bytes, .source = Source::pool}); }
  // What remains of an overdraft moves to the pool, if it fits there.
  void shrink_to(std::size_t bytes) noexcept {
    if (bytes < held_ || is_overdrawn_) give_back(bytes);
  }
  void release() noexcept { shrink_to(0); }

  [[nodiscard]] std::size_t held() const noexcept { return held_; }
  [[nodiscard]] bool is_overdrawn() const noexcept { return is_overdrawn_; }
  // Returns the most that it can hold, if others leave that free.
  [[nodiscard]] std::size_t max() const noexcept { return MemoryPool::bytes_max(gate_.sizes_, charge_); }
  // Returns how much it can hold whatever other clients do, if it waits for the overdraft.
  [[nodiscard]] std::size_t guaranteed() const noexcept { return gate_.container.sure_overdraft_bytes(); }
  [[nodiscard]] std::size_t allowance(std::size_t usual_bytes) const noexcept {
    return gate_.container.allowance(usual_bytes);
  }
  [[nodiscard]] std::string_view setting() const noexcept;

  // ---- These describe the last failure.

  [[nodiscard]] bool may_wait() const noexcept { return failure_.verdict == Outcome::Verdict::must_wait; }
  [[nodiscard]] bool can_never_fit() const noexcept { return refused_bytes_ > failure_.bytes_max; }
  // Returns the client's quota if that was used up, and otherwise the pool's size.
  [[nodiscard]] std::size_t limit() const noexcept;
  [[nodiscard]] NoRoom refusal() const;

 private:
  friend class Requester;

  [[nodiscard]] bool ask(const Demand& demand) noexcept;
  void give_back(std::size_t bytes) noexcept;
  [[nodiscard]] Demand completed(Demand demand) const noexcept;
  // Copies the state of the charge, and returns by how much it has grown.
  [[nodiscard]] std::size_t note(const Outcome& outcome, std::size_t wanted_bytes) noexcept REQUIRES(gate_.mutex_);

  Gate& gate_;
  std::shared_ptr<SharedAccount> account_;
  std::shared_ptr<Client> client_;  // Its address names the quota.
  Charge charge_;  // While the permit waits, other threads change its bytes under the gate's mutex.
  std::size_t held_ = 0;
  bool is_overdrawn_ = false;
  std::size_t commit_bytes_ = 0;
  std::size_t refused_bytes_ = 0;
  Outcome failure_;
};

}  // namespace armazem::admission
