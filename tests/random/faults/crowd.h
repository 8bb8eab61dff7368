// Many writers of one key, all at the same moment, again and again. Their writes have no conditions, so none may be refused
// because of the others.
//
// They are no part of the recorded history: the search of the checker would not end for a key with so many writes.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "faults/http_connection.h"
#include "faults/recording_client.h"

namespace armazem::faults {

class Crowd {
 public:
  // `say` gets a line of JSON for each write that was answered with 5xx: {"refused":…}. Begin and end are seconds of
  // CLOCK_MONOTONIC. It may be called from any thread.
  Crowd(const Run& run, const std::vector<std::uint16_t>& ports, std::function<void(const std::string&)> say);
  // Once the run stops.
  void join() { threads_.clear(); }
  [[nodiscard]] std::uint64_t writes() const noexcept { return writes_; }
  // After the run: empty when the key holds the newest write that was acknowledged, or a newer one.
  [[nodiscard]] std::string complaint(std::uint16_t port) const;

 private:
  void write_again_and_again(std::uint16_t port);
  void note(const HttpAnswer& answer, std::chrono::steady_clock::time_point begin);

  const Run& run_;
  const std::function<void(const std::string&)> say_;
  const std::string target_;
  std::atomic<std::uint64_t> writes_{0};
  mutable std::mutex mutex_;
  Version newest_;
  std::vector<std::jthread> threads_;  // last: they use all of the above
};

}  // namespace armazem::faults
