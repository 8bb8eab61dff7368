// What the server's clients share: connections and the time of the loops. A client is an API key or, without one, an
// address. One client may have a part of each, so that the rest is there for the others. admission/ shares out the memory.
//
// Thread rule: any thread; a turn belongs to its loop.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "access/access.h"
#include "async/line.h"
#include "async/turns.h"
#include "core/limits.h"
#include "core/metrics.h"
#include "core/mutex.h"
#include "io/io_loop.h"

namespace armazem {

// An amount that is shared, such as the open connections.
class Budget {
 public:
  // What one client has of a budget now; several budgets need several accounts.
  using Account = std::atomic<std::size_t>;

  Budget(std::size_t max, std::size_t client_max) noexcept : max_(max), client_max_(std::min(client_max, max)) {}

  [[nodiscard]] std::size_t max() const noexcept { return max_; }
  [[nodiscard]] std::size_t client_max() const noexcept { return client_max_; }
  [[nodiscard]] std::size_t used() const noexcept { return used_.load(std::memory_order_relaxed); }

 private:
  friend class BudgetShare;
  const std::size_t max_;
  const std::size_t client_max_;
  std::atomic<std::size_t> used_{0};
};

// Why a client does not get what it asked of a budget.
struct NoRoom {
  std::string detail;  // for the client
  std::size_t limit = 0;
};

// What one request or connection holds of a budget; gives it back at the end of its life.
class [[nodiscard]] BudgetShare {
 public:
  explicit BudgetShare(Budget& budget) noexcept : budget_(budget) {}
  BudgetShare(const BudgetShare&) = delete;
  BudgetShare& operator=(const BudgetShare&) = delete;
  ~BudgetShare() { release(); }

  // Set while nothing is held. The account must outlive what is held. nullptr: only the whole counts.
  void belong_to(Budget::Account* account) noexcept { account_ = account; }
  // From now on, only the whole counts.
  void leave_account() noexcept {
    if (account_ != nullptr) std::exchange(account_, nullptr)->fetch_sub(held_, std::memory_order_relaxed);
  }

  // Makes the share at least that large. False when that is more than the client or all may have: it stays as it was.
  [[nodiscard]] bool grow_to(std::size_t amount) noexcept {
    if (amount <= held_) return true;
    const std::size_t more = amount - held_;
    client_is_full_ = account_ != nullptr && !take(*account_, more, budget_.client_max_);
    if (client_is_full_) return false;
    if (!take(budget_.used_, more, budget_.max_)) {
      if (account_ != nullptr) account_->fetch_sub(more, std::memory_order_relaxed);
      return false;
    }
    held_ = amount;
    return true;
  }
  // Touches the shared counters only when something is held: most requests have no large body.
  void release() noexcept { shrink_to(0); }
  void shrink_to(std::size_t amount) noexcept {
    if (amount >= held_) return;
    const std::size_t less = std::exchange(held_, amount) - amount;
    if (account_ != nullptr) account_->fetch_sub(less, std::memory_order_relaxed);
    budget_.used_.fetch_sub(less, std::memory_order_relaxed);
  }
  [[nodiscard]] std::size_t held() const noexcept { return held_; }
  // Why `grow_to` returned false: the client has its part, else the whole is used up.
  [[nodiscard]] bool client_is_full() const noexcept { return client_is_full_; }
  [[nodiscard]] std::size_t limit() const noexcept { return client_is_full_ ? budget_.client_max_ : budget_.max_; }
  // `what` there is too much of, and the setting that limits it.
  [[nodiscard]] NoRoom refusal(std::string_view what, std::string_view setting) const;

 private:
  static bool take(std::atomic<std::size_t>& used, std::size_t more, std::size_t max) noexcept {
    if (more > max) return false;  // so that the sum cannot overflow
    if (used.fetch_add(more, std::memory_order_relaxed) + more <= max) return true;
    used.fetch_sub(more, std::memory_order_relaxed);
    return false;
  }

  Budget& budget_;
  Budget::Account* account_ = nullptr;
  std::size_t held_ = 0;
  bool client_is_full_ = false;
};

// Bodies and answers up to here are not counted: there are no more of them than connections.
inline constexpr std::size_t uncounted_bytes_max = 16 * 1024;

// What a connection may hold besides: 64 KiB of headers, 64 KiB of small answers that are sent together, one more
// after them, an uncounted body, and its own objects.
inline constexpr std::size_t connection_bytes_max = 192 * 1024;

// Of one client's batches together: one of the largest gathers while the store has the other. Further ones wait, so
// that they do not fill the store's queue.
inline constexpr std::size_t batch_writes_max = 2 * limits::batch_operations_max;
static_assert(batch_writes_max <= limits::pending_mutations_max / 4);

// What one client has of the server now.
struct Client {
  std::deque<Turn> turns;  // one on each loop
  Budget::Account connections{0};
  Budget::Account refusals{0};
  Line batch_writes{batch_writes_max};
  Line reading_scripts{1};  // Long ones run on two threads, which other clients need, too.
  Line list_pages{2};  // that the store makes at a time; it makes few, and others want theirs
};

class Clients {
 public:
  // The loops must outlive this, and this all clients.
  explicit Clients(io::LoopGroup& loops) noexcept : loops_(loops) {}

  // The same client for the same id, as long as it is in use.
  [[nodiscard]] std::shared_ptr<Client> find(const ClientId& id);

 private:
  io::LoopGroup& loops_;
  Mutex mutex_;
  std::map<ClientId, std::weak_ptr<Client>> known_ GUARDED_BY(mutex_);
};

// Returns true for 127.0.0.1 and ::1. A client on loopback has one of them, unless it binds to another address.
[[nodiscard]] bool is_localhost(const PeerAddress& address);

// The connections that may be open. All listeners that are given the same one share it.
struct ConnectionBudget {
  // Connections beyond the bound that may wait for their refusal; more are closed without an answer.
  static constexpr std::size_t refusals_max = 64;
  static constexpr std::size_t refusals_per_address_max = 16;

  // `accounts` outlives it and is used by no other ConnectionBudget. If `per_address_max` is 0, an address may have a
  // quarter of `max`, and connections that are authenticated or from localhost do not count for it.
  ConnectionBudget(
      Clients& accounts, std::size_t max, std::size_t per_address_max, NetworkList proxies,
      std::size_t socket_bytes = 0, std::function<bool()> holds_one_more = [] { return true; })
      : clients(accounts),
        places(max, per_address_max > 0 ? per_address_max : std::max<std::size_t>(1, max / 4)),
        trusted_proxies(std::move(proxies)),
        exempts_known_clients(per_address_max == 0),
        socket_buffer_bytes(socket_bytes),
        has_memory(std::move(holds_one_more)) {}

  // Its connections inherit the limit.
  void limit_buffers(int listening_socket) const noexcept;

  Clients& clients;
  Budget places;
  Budget refusals{refusals_max, refusals_per_address_max};
  const NetworkList trusted_proxies;  // each has many clients: of its connections only the total counts
  const bool exempts_known_clients;
  const std::size_t socket_buffer_bytes;  // It is for each direction. With 0, the kernel chooses.
  const std::function<bool()> has_memory;  // Any thread asks it before it takes a place.
};

}  // namespace armazem
