// Follows each job that Celery pops until its copy in the hash `unacked` is stored (docs/adr/0047). The copy comes on
// another connection, and Celery forgets the job if it fails. The job's delivery tag is the name of its field.
//
// Consumers without acknowledgements send no copies. So one is expected only if the last job of its queue had one.
//
// Thread rule: any thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "core/mutex.h"

namespace armazem::resp {

class JobCopies {
 public:
  enum class State : std::uint8_t {
    not_expected,
    expected,
    begun,  // It waits, or it has failed.
    stored,
  };
  using Queue = std::pair<int, std::size_t>;  // These are its database and the hash of its name.
  struct Job {
    Queue queue;
    State state;
  };
  using Jobs = std::multimap<std::string, Job, std::less<>>;

  class Watch {
   public:
    // `copies` must outlive it.
    Watch(JobCopies& copies, Queue queue, std::string_view tag) : copies_(copies) {
      const MutexLock lock(copies_.mutex_);
      const State first = copies_.copied_queues_.contains(queue) ? State::expected : State::not_expected;
      job_ = copies_.jobs_.emplace(tag, Job{queue, first});
    }
    Watch(const Watch&) = delete;
    Watch& operator=(const Watch&) = delete;
    ~Watch() {
      const MutexLock lock(copies_.mutex_);
      if (job_->second.state == State::expected && !has_returned_) copies_.copied_queues_.erase(job_->second.queue);
      copies_.jobs_.erase(job_);
    }

    [[nodiscard]] State state() const {
      const MutexLock lock(copies_.mutex_);
      return job_->second.state;
    }
    // A job that returns to its queue shows nothing about its consumer.
    void note_return() noexcept { has_returned_ = true; }

   private:
    JobCopies& copies_;
    Jobs::iterator job_;
    bool has_returned_ = false;
  };

  // `state` is `begun` or `stored`. It ignores a tag that nobody watches.
  void note(std::string_view tag, State state) {
    const MutexLock lock(mutex_);
    for (auto [at, end] = jobs_.equal_range(tag); at != end; ++at) {
      at->second.state = std::max(at->second.state, state);
      if (copied_queues_.size() >= queues_max) copied_queues_.clear();
      copied_queues_.insert(at->second.queue);
    }
  }

 private:
  static constexpr std::size_t queues_max = 4096;

  Mutex mutex_;
  Jobs jobs_ GUARDED_BY(mutex_);
  std::set<Queue> copied_queues_ GUARDED_BY(mutex_);
};

}  // namespace armazem::resp
