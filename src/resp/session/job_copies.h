// Follows each job that Celery pops until its copy in the hash `unacked` is stored (docs/adr/0047). The copy comes on
// another connection, and Celery forgets the job if it fails.
//
// The copy is a MULTI with a ZADD of the job's delivery tag, and an HSET with the tag as its field. The ZADD is small, so
// it is read even if the rest must wait for memory.
//
// Thread rule: any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "core/mutex.h"

namespace armazem::resp {

class JobCopies {
 public:
  enum class State : std::uint8_t {
    unseen,  // Consumers without acknowledgements never send one.
    begun,  // It waits, or it has failed.
    stored,
  };
  using States = std::multimap<std::string, std::atomic<State>, std::less<>>;

  class Watch {
   public:
    // `copies` must outlive it.
    Watch(JobCopies& copies, std::string_view tag) : copies_(copies), place_(copies.add(tag)) {}
    Watch(const Watch&) = delete;
    Watch& operator=(const Watch&) = delete;
    ~Watch() { copies_.remove(place_); }

    [[nodiscard]] State state() const noexcept { return place_->second; }

   private:
    JobCopies& copies_;
    const States::iterator place_;
  };

  // It ignores a tag that nobody watches.
  void note(std::string_view tag, State state) {
    const MutexLock lock(mutex_);
    for (auto [at, end] = states_.equal_range(tag); at != end; ++at) {
      if (at->second < state) at->second = state;
    }
  }

 private:
  States::iterator add(std::string_view tag) {
    const MutexLock lock(mutex_);
    return states_.emplace(tag, State::unseen);
  }
  void remove(States::iterator place) {
    const MutexLock lock(mutex_);
    states_.erase(place);
  }

  Mutex mutex_;
  States states_ GUARDED_BY(mutex_);
};

}  // namespace armazem::resp
