// Reads a part of a chain in order, and checks each object and its link to the one before.
//
// Thread rule: one thread. It reads ahead on threads of its own.
#pragma once

#include <cstdint>
#include <deque>
#include <future>
#include <optional>
#include <string>
#include <vector>

#include "archive/object.h"
#include "ports/bucket.h"

namespace armazem::archive {

class ChainReader {
 public:
  // `bucket` must outlive it. With `std::launch::deferred`, it starts no thread.
  ChainReader(Bucket& bucket, std::uint64_t first, std::uint64_t last, std::launch launch = std::launch::async);

  [[nodiscard]] bool has_ended() const noexcept { return !opening_.valid(); }
  // An object that is missing, damaged or of another history is data_damaged. Go on only after such an error.
  [[nodiscard]] Result<OpenedObject> next();

 private:
  using Bytes = Result<std::optional<std::string>>;
  struct Download {
    std::future<Bytes> content;
    std::uint64_t bytes = 0;
  };
  [[nodiscard]] std::uint64_t size_of(std::uint64_t number);
  void read_ahead();

  Bucket& bucket_;
  const std::uint64_t last_;
  const std::launch launch_;
  std::uint64_t unopened_;  // It is the number of the first of `downloads_`.
  std::string previous_hash_;
  std::vector<Bucket::Listed> page_;
  std::deque<Download> downloads_;
  std::uint64_t bytes_ahead_ = 0;
  std::future<Result<OpenedObject>> opening_;
};

}  // namespace armazem::archive
