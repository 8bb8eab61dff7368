// Collects calls while a round trip is in progress, and hands them over together for the next one.
//
// A caller submits an item and gets its own answer. The side that makes the round trips takes a Batch of what has
// gathered, sends it as one unit and answers its calls. There is no artificial delay: when nothing is in progress, a
// single call is taken at once; the longer a round trip takes, the more calls share the next one.
//
// Calls that name their client are taken in a fair order (async/fair_queue.h), by the time that `Batch::charge` reports.
// The calls of one client keep their order.
//
// Order of effects: a call that is refused, or whose deadline passes before it is taken, had no effect. One that has
// been taken ends with `no_answer` at its deadline, and its effect is unknown.
//
// Thread rule: any thread. A Batch belongs to one coroutine; several may take from the same gatherer.
#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "async/event.h"
#include "async/fair_queue.h"
#include "core/metrics.h"
#include "core/mutex.h"
#include "core/result.h"
#include "core/time.h"

namespace armazem {

struct GathererOptions {
  std::size_t calls_max = 0;  // that wait to be taken; beyond, a call ends with `full`
  std::size_t bytes_max = 0;  // of them
  Error full;
  Error too_late;  // the deadline passed before the call was taken
  Error no_answer;  // the deadline passed after it was taken
  Counter* refused = nullptr;  // counts calls that ended with `full` or after `close`
  Counter* timed_out = nullptr;  // and those that ended by their deadline
};

// Only a soft deadline is moved by `delay_deadlines`.
enum class DeadlineKind : std::uint8_t { soft, firm };

template <class Item, class Answer>
class Gatherer {
  struct Call {
    Item item;
    std::size_t bytes;
    Deadline deadline;
    ClientTag client;
    DeadlineKind deadline_kind = DeadlineKind::soft;
    std::optional<MonotonicTime> first_tried = {};
    OneShot<Result<Answer>> answer{};
  };

 public:
  // `work_came` is called after each submission, without a lock.
  Gatherer(GathererOptions options, std::function<void()> work_came)
      : options_(std::move(options)), work_came_(std::move(work_came)) {}
  Gatherer(const Gatherer&) = delete;
  Gatherer& operator=(const Gatherer&) = delete;
  ~Gatherer() { ARMAZEM_ASSERT(waiting_.size() == 0 && taken_.empty()); }

  // An item that has had its turn in vain says when it was `first_tried`, and passes the newer ones of its client.
  Task<Result<Answer>> submit(Item item, std::size_t bytes, Deadline deadline, ClientTag client = ClientTag::none,
                              DeadlineKind deadline_kind = DeadlineKind::soft,
                              std::optional<MonotonicTime> first_tried = {}) {
    Call call{std::move(item), bytes, deadline, client, deadline_kind, first_tried};
    if (const Error* const refused = add(call)) co_return fail(*refused);
    work_came_();
    co_return co_await call.answer.value();
  }
  // One call for each item, all in one coroutine. Each is refused, taken and answered on its own.
  Task<std::vector<Result<Answer>>> submit_all(std::vector<Item> items, Deadline deadline) {
    std::vector<std::optional<Call>> calls(items.size());  // a call cannot be moved
    for (std::size_t i = 0; i < items.size(); ++i) {
      const std::size_t bytes = items[i].size_bytes();
      const ClientTag client = items[i].client;
      Call& call = calls[i].emplace(std::move(items[i]), bytes, deadline, client);
      if (const Error* const refused = add(call)) call.answer.deliver(fail(*refused));
    }
    work_came_();
    std::vector<Result<Answer>> answers;
    answers.reserve(calls.size());
    for (std::optional<Call>& call : calls) answers.push_back(co_await call->answer.value());
    co_return answers;
  }

  // The calls of one round trip. Can be used again for the next.
  class Batch {
   public:
    explicit Batch(Gatherer& gatherer) : gatherer_(gatherer) {
      const MutexLock lock(gatherer_.mutex_);
      gatherer_.taken_.push_back(this);
    }
    Batch(const Batch&) = delete;
    Batch& operator=(const Batch&) = delete;
    ~Batch() {
      const MutexLock lock(gatherer_.mutex_);
      ARMAZEM_ASSERT(calls_.empty());
      std::erase(gatherer_.taken_, this);
    }

    // Takes the next calls within these bounds, but at least one. False: none waits. Their time is estimated from what
    // their clients were charged last. If there is a `may_go`, it is asked in their order, and can leave calls waiting.
    [[nodiscard]] bool take(std::size_t calls_max, std::size_t bytes_max, MonotonicTime now,
                            std::chrono::nanoseconds time_max = std::chrono::nanoseconds::max(),
                            const std::function<bool(const Item&)>& may_go = {}) {
      items.clear();
      sizes.clear();
      clients_.clear();
      Wakeups woken;
      const MutexLock lock(gatherer_.mutex_);
      ARMAZEM_ASSERT(calls_.empty());
      std::size_t bytes = 0;
      auto time_left_ns = static_cast<double>(time_max.count());
      const auto take_call = [&](Call* call, double byte_cost_ns) {
        gatherer_.mutex_.assert_held();
        const bool late = call->deadline.expired(now);
        const bool fits = calls_.empty() || (bytes + call->bytes <= bytes_max && time_left_ns > 0);
        if (calls_.size() == calls_max || (!late && !fits)) return false;
        gatherer_.waiting_bytes_ -= call->bytes;
        if (late) {
          gatherer_.end_late(*call, gatherer_.options_.too_late, woken);
          return true;
        }
        bytes += call->bytes;
        time_left_ns -= byte_cost_ns * static_cast<double>(call->bytes);
        calls_.push_back(call);
        items.push_back(std::move(call->item));
        sizes.push_back(call->bytes);
        clients_.push_back(call->client);
        return true;
      };
      gatherer_.waiting_.take_while(take_call, [&may_go](const Call* call) { return may_go && !may_go(call->item); });
      return !calls_.empty();
    }

    // In the order of the calls; may be moved from. Those of callers that have given up stay.
    std::vector<Item> items;
    std::vector<std::size_t> sizes;  // These are the bytes that each call was submitted with.

    // `time_of(i)` returns the time that items[i] has taken, or nullopt if it was not worked on.
    template <class TimeOf>
    void charge(TimeOf time_of) {
      const MutexLock lock(gatherer_.mutex_);
      for (std::size_t i = 0; i < clients_.size();) {
        const ClientTag client = clients_[i];
        std::chrono::nanoseconds time{0};
        std::size_t bytes = 0;
        for (; i < clients_.size() && clients_[i] == client; ++i) {
          const std::optional<std::chrono::nanoseconds> used = time_of(i);
          time += used.value_or(std::chrono::nanoseconds(0));
          bytes += used ? sizes[i] : 0;
        }
        if (bytes > 0) gatherer_.waiting_.charge(client, time, bytes);
      }
    }

    // Answers all: `answer_of(i)` returns the Result for items[i], and is only asked if its caller still waits.
    template <class AnswerOf>
    void answer(AnswerOf answer_of) {
      Wakeups woken;
      std::vector<Call*> calls;
      {
        const MutexLock lock(gatherer_.mutex_);
        calls.swap(calls_);
      }
      for (std::size_t i = 0; i < calls.size(); ++i) {
        if (calls[i] != nullptr) calls[i]->answer.deliver(answer_of(i), woken);
      }
    }
    // Answers the calls for which `answer_of(i)` is not nullopt. It is asked under a lock.
    template <class AnswerOf>
    void answer_some(AnswerOf answer_of) {
      Wakeups woken;
      const MutexLock lock(gatherer_.mutex_);
      for (std::size_t i = 0; i < calls_.size(); ++i) {
        std::optional<Answer> given = calls_[i] != nullptr ? answer_of(i) : std::nullopt;
        if (given) std::exchange(calls_[i], nullptr)->answer.deliver(std::move(*given), woken);
      }
    }
    // Both must be of the same gatherer.
    void swap(Batch& other) noexcept {
      const MutexLock lock(gatherer_.mutex_);
      items.swap(other.items);
      sizes.swap(other.sizes);
      calls_.swap(other.calls_);
      clients_.swap(other.clients_);
    }
    // The calls wait again, before the others of their client, with what is in `items` now.
    void put_back() {
      const MutexLock lock(gatherer_.mutex_);
      for (std::size_t i = calls_.size(); i-- > 0;) {
        if (calls_[i] == nullptr) continue;
        calls_[i]->item = std::move(items[i]);
        gatherer_.waiting_.push_front(calls_[i]->client, calls_[i]);
        gatherer_.waiting_bytes_ += calls_[i]->bytes;
      }
      calls_.clear();
    }

   private:
    friend class Gatherer;
    Gatherer& gatherer_;
    std::vector<Call*> calls_;  // guarded by the gatherer's mutex; null: the caller has given up
    std::vector<ClientTag> clients_;
  };

  // Ends the calls whose deadline has passed. To be called a few times per second.
  void expire(MonotonicTime now) {
    Wakeups woken;
    const MutexLock lock(mutex_);
    waiting_.forget_idle_clients();
    waiting_.erase_if([&](Call* call) {
      mutex_.assert_held();
      if (!call->deadline.expired(now)) return false;
      waiting_bytes_ -= call->bytes;
      end_late(*call, options_.too_late, woken);
      return true;
    });
    for (Batch* batch : taken_) {
      for (Call*& call : batch->calls_) {
        if (call != nullptr && call->deadline.expired(now)) {
          end_late(*std::exchange(call, nullptr), options_.no_answer, woken);
        }
      }
    }
  }

  // Gives the calls that wait or have been taken this much more time.
  void delay_deadlines(MonotonicClock::duration delay) {
    const auto move_deadline = [delay](Call* call) {
      if (call == nullptr || call->deadline_kind == DeadlineKind::firm) return;
      call->deadline = Deadline::after(call->deadline.time(), delay);
    };
    const MutexLock lock(mutex_);
    waiting_.for_each(move_deadline);
    for (Batch* batch : taken_) std::ranges::for_each(batch->calls_, move_deadline);
  }

  // From now on calls are refused with this error. Those that wait are still taken.
  void close(Error why) {
    const MutexLock lock(mutex_);
    if (!closed_) closed_ = std::move(why);
  }
  // Ends the calls that wait to be taken.
  void fail_waiting(const Error& why) {
    Wakeups woken;
    const MutexLock lock(mutex_);
    waiting_.erase_if([&](Call* call) {
      call->answer.deliver(fail(why), woken);
      return true;
    });
    waiting_bytes_ = 0;
  }

  [[nodiscard]] std::size_t waiting() const {
    const MutexLock lock(mutex_);
    return waiting_.size();
  }

 private:
  // The reason why it is refused.
  const Error* add(Call& call) {
    const MutexLock lock(mutex_);
    const bool full = waiting_.size() >= options_.calls_max || waiting_bytes_ + call.bytes > options_.bytes_max;
    if (closed_ || full) {
      if (options_.refused != nullptr) options_.refused->add();
      return closed_ ? &*closed_ : &options_.full;
    }
    if (call.first_tried) {
      const auto is_newer = [&call](const Call* one) {
        return !one->first_tried || one->first_tried > call.first_tried;
      };
      waiting_.insert(call.client, &call, is_newer);
    } else {
      waiting_.push_back(call.client, &call);
    }
    waiting_bytes_ += call.bytes;
    return nullptr;
  }
  void end_late(Call& call, const Error& why, Wakeups& woken) REQUIRES(mutex_) {
    if (options_.timed_out != nullptr) options_.timed_out->add();
    call.answer.deliver(fail(why), woken);
  }

  const GathererOptions options_;
  const std::function<void()> work_came_;
  mutable Mutex mutex_;
  FairQueue<Call*> waiting_ GUARDED_BY(mutex_);
  std::size_t waiting_bytes_ GUARDED_BY(mutex_) = 0;
  std::vector<Batch*> taken_ GUARDED_BY(mutex_);
  std::optional<Error> closed_ GUARDED_BY(mutex_);
};

}  // namespace armazem
