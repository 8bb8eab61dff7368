// What a closed connection has delivered runs before any later write, or never (docs/design/workers.md).
//
// A client that times out closes its connection, and writes again on another one. So closes are numbered, and each write
// notes how many there have been. It then waits until those connections have left. A closed connection waits only for
// earlier ones, so there is no cycle. Reads do not wait, and neither do API keys whose prefixes have no key in common.
//
// One epoll set shows the closes of all loops, because the loop of a write may be faster than that of the close. While it
// shows none and no closed connection has work, a write takes no lock.
//
// A closed connection keeps its place for about a second of its own work. A stall counts only briefly, because newer writes
// would wait for it anyway. It also leaves when all closed connections together have worked for a second since its close.
//
// Thread rule: any thread. A place belongs to its connection's loop.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "access/key_ring.h"
#include "async/event.h"
#include "core/mutex.h"
#include "core/time.h"
#include "io/socket.h"

namespace armazem {

class ClosedClients {
 public:
  using Duration = MonotonicClock::duration;
  static constexpr std::chrono::seconds work_time_max{1};
  static constexpr std::chrono::milliseconds write_cost_max{200};

  // Call it before the first connection. Only the sole process of a store can keep an order. `paused_time` returns how long
  // large transactions have held all writes so far, which does not count against a deadline.
  void turn_on(std::function<Duration()> paused_time);

  class Place {
   public:
    // `all` must outlive it.
    explicit Place(ClosedClients& all) noexcept : all_(all) {}
    Place(const Place&) = delete;
    Place& operator=(const Place&) = delete;
    ~Place() { leave(); }

    // From the close of this socket until `leave`, newer writes wait. The socket must stay open that long. Call it again
    // when the API key may have changed. Null means a server without keys.
    void join(int descriptor, const std::shared_ptr<const ApiKey>& api_key) {
      if (state_ == State::outside || api_key != api_key_) change(descriptor, api_key);
    }
    // It is final.
    void leave() noexcept;
    [[nodiscard]] bool is_kept() const noexcept { return state_ == State::kept; }

    // ---- as a newer write

    // Call it when a write has been read.
    void note_arrival();
    [[nodiscard]] bool must_wait() const noexcept { return closes_before_ > 0; }
    // Returns the deadline as large transactions have moved it, or nullopt when that has passed. Only a `nudge` makes it
    // look at the time.
    Task<std::optional<Deadline>> wait(Deadline deadline);
    // Returns true if the last `wait` has found an earlier connection.
    [[nodiscard]] bool has_waited() const noexcept { return event_ != nullptr; }
    void nudge() {
      if (must_wait() && event_) event_->signal();
    }

    // ---- after its close

    // Call it whenever the store has answered one of its writes.
    void note_write(MonotonicTime now) noexcept;
    // Call it at the close, and then a few times per second. Returns true when it must leave.
    [[nodiscard]] bool has_used_its_time(MonotonicTime now, bool waits_for_write) noexcept;

   private:
    friend class ClosedClients;
    enum class State : std::uint8_t { outside, kept, left };
    static constexpr std::uint64_t open = std::numeric_limits<std::uint64_t>::max();

    void change(int descriptor, const std::shared_ptr<const ApiKey>& api_key);
    // Returns false if no earlier connection is left to wait for.
    [[nodiscard]] bool follow_an_earlier_one();

    ClosedClients& all_;
    State state_ = State::outside;
    std::uint64_t closes_before_ = 0;
    std::shared_ptr<Event> event_;  // The place that it follows may leave after this one has gone.
    std::optional<MonotonicTime> looked_at_;
    MonotonicTime written_at_;
    Duration own_work_{0};
    Duration work_of_all_at_close_{0};
    // Other threads use these four, under the mutex.
    int descriptor_ = -1;
    std::uint64_t close_ = open;
    std::shared_ptr<const ApiKey> api_key_;
    std::set<std::shared_ptr<Event>> followers_;
  };

 private:
  [[nodiscard]] bool has_any() const noexcept;
  void number_new_closes() REQUIRES(mutex_);

  io::FileDescriptor epoll_;  // It has the kept places whose close has no number yet.
  std::function<Duration()> paused_time_;
  std::atomic<std::size_t> closed_count_{0};
  std::atomic<Duration::rep> work_{0};
  std::atomic<MonotonicTime> last_write_{MonotonicTime()};
  Mutex mutex_;
  std::uint64_t closes_ GUARDED_BY(mutex_) = 0;
  std::map<std::uint64_t, Place*> closed_ GUARDED_BY(mutex_);
};

}  // namespace armazem
