// Signed requests to one bucket of S3, with libcurl. It follows no redirect and uses no proxy, so it contacts only the
// endpoint that it was given.
//
// Thread rule: any thread, several at once. Each call has a connection of its own, which later calls use again.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "adapters/bucket/s3_options.h"
#include "core/mutex.h"

namespace armazem {

class S3Client {
 public:
  enum class Pace : std::uint8_t {
    usual,
    slow,  // The storage may work for minutes before it answers.
    urgent,  // It is small, and useless after a few seconds.
  };
  struct Request {
    const char* method;
    std::string target;  // It follows the bucket's URL. libcurl 7.88 needs its query sorted and encoded.
    std::string header = {};
    std::string_view body = {};
    Pace pace = Pace::usual;
    bool outlasts_conflicts = true;  // Some storage also answers 409 for a lock, which never passes.
  };
  struct Answer {
    long status = 0;
    std::string body;
    std::string version;  // It is empty unless the bucket keeps versions.
    bool has_etag = false;
  };

  // `options` must outlive it.
  explicit S3Client(const S3Options& options);

  // It fails only if there is no whole answer.
  [[nodiscard]] Result<Answer> call(const Request& request);
  void cancel() noexcept { is_cancelled_ = true; }
  [[nodiscard]] bool has_seen_version() const noexcept { return has_seen_version_; }

 private:
  using Connection = std::unique_ptr<void, void (*)(void*)>;
  [[nodiscard]] Connection take_connection(Pace pace);
  [[nodiscard]] Result<Answer> call_with_current_key(void* connection, const Request& request);
  [[nodiscard]] Result<Answer> call_once(void* connection, const Request& request, const S3Credentials& credentials);

  const S3Options& options_;
  std::atomic<bool> is_cancelled_{false};
  std::atomic<bool> has_succeeded_{false};
  std::atomic<bool> has_seen_version_{false};
  Mutex mutex_;
  S3Credentials credentials_ GUARDED_BY(mutex_);
  std::vector<Connection> idle_ GUARDED_BY(mutex_);
  int urgent_calls_ GUARDED_BY(mutex_) = 0;
};

}  // namespace armazem
