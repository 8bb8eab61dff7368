// The size of one connection's last pop. The server cannot see a job end, so the sum over all open connections stands for
// the jobs that are out (adapters/rocksdb/write/reserve_rules.h).
//
// Thread rule: any thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <utility>

namespace armazem {

class LastPop {
 public:
  using Sum = std::atomic<std::size_t>;

  explicit LastPop(std::shared_ptr<Sum> sum) noexcept : sum_(std::move(sum)) {}
  LastPop(const LastPop&) = delete;
  LastPop& operator=(const LastPop&) = delete;
  ~LastPop() { set(0); }

  void set(std::size_t bytes) noexcept {
    if (bytes == bytes_) return;
    *sum_ += bytes;  // Adding first keeps the sum from going below zero.
    *sum_ -= bytes_.exchange(bytes);
  }
  [[nodiscard]] std::size_t sum() const noexcept { return *sum_; }

 private:
  const std::shared_ptr<Sum> sum_;
  std::atomic<std::size_t> bytes_{0};
};

}  // namespace armazem
