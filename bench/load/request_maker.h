// Makes the requests of one connection. They depend only on the seed and the number of the connection; the patterns
// `sequential` and `latest` also use a counter that all connections share.
//
// Thread rule: one thread; makers on several threads may share one SharedWork.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>

#include "client/http_client.h"
#include "core/version.h"
#include "load/options.h"
#include "load/random.h"

namespace armazem::bench {

// How many keys were handed out by the sequential pattern, or written by the latest one.
using KeyCounter = std::atomic<std::uint64_t>;

class KeyChooser {
 public:
  KeyChooser(const KeyOptions& options, KeyCounter& counter);
  // A number below options.count; `written`: it is for a PUT.
  [[nodiscard]] std::uint64_t next(Random& random, bool written);

 private:
  const KeyOptions& options_;
  KeyCounter& counter_;
  std::optional<Zipf> zipf_;
};

// Shared by all connections of a run.
struct SharedWork {
  explicit SharedWork(const BenchOptions& options);
  KeyCounter keys{0};
  const std::string filler;  // values are pieces of it
};

class SizeChooser {
 public:
  explicit SizeChooser(const ValueOptions& options);
  [[nodiscard]] std::size_t next(Random& random) const;

 private:
  const ValueOptions& options_;
  std::optional<Zipf> zipf_;
};

class RequestMaker {
 public:
  // The options and the shared work must outlive it.
  RequestMaker(const BenchOptions& options, std::uint64_t connection, SharedWork& shared);

  struct Made {
    Operation operation = Operation::put;
    HttpRequest request;  // valid until the next call
  };
  [[nodiscard]] Made next();
  // Takes the answer to the last request: session reads use the version of the write.
  void answered(const HttpAnswer& answer);

 private:
  [[nodiscard]] Operation next_operation();
  void make_target();
  void make_body();
  void make_read_headers();

  const BenchOptions& options_;
  Random random_;
  KeyChooser keys_;
  SizeChooser sizes_;
  const std::string& filler_;
  Operation operation_ = Operation::get;
  std::uint64_t key_ = 0;
  std::string key_text_;
  std::string target_;
  std::string headers_;
  std::string body_;
  std::unordered_map<std::uint64_t, Version> written_;  // by key; only for sessions
};

}  // namespace armazem::bench
