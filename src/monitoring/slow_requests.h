// The last requests that took longer than --slow-log, with what they waited for.
//
// Thread rule: any thread.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <utility>

#include "core/metrics.h"
#include "core/mutex.h"
#include "core/time.h"

namespace armazem {

// All texts are UTF-8.
struct SlowRequest {
  // What was not waited for has no time.
  struct Times {
    MonotonicTime body_came{};
    MonotonicTime handled{};
    MonotonicTime answered{};  // the client has taken the answer
  };

  std::string_view method = {};
  std::string_view route = {};
  std::string prefix = {};  // made by `folder_of_key`
  int status = 0;
  std::string_view request_id = {};       // empty: it gets a new one
  std::string_view trace = {};            // a traceparent; left out unless it is well formed
  std::string_view waited_for = "store";  // the tier that took the time until `times.handled`
  MonotonicTime begun{};
  Times times = {};
};

// What may be shown of a key or a prefix: up to its last '/', or else up to its first ':'. Nothing
// if it is no valid text or too long.
[[nodiscard]] std::string folder_of_key(std::string_view key);

class SlowRequests {
 public:
  explicit SlowRequests(std::chrono::milliseconds limit) noexcept : limit_(limit) {}

  [[nodiscard]] std::chrono::milliseconds limit() const noexcept { return limit_; }
  // `also_log`: a line of the log, too.
  void add(const SlowRequest& request, bool also_log);
  // JSON: an array, the newest first.
  [[nodiscard]] std::string text() const;

 private:
  static constexpr std::size_t kept_max = 1'000;

  const std::chrono::milliseconds limit_;
  Counter count_{"armazem_http_slow_requests_total", "Requests that took longer than --slow-log."};
  mutable Mutex mutex_;
  std::deque<std::pair<std::uint64_t, std::string>> last_ GUARDED_BY(mutex_);  // when in Unix ms, and JSON
};

}  // namespace armazem
