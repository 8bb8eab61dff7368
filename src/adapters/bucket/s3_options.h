// Where a bucket of S3 is, and how to log in. No error repeats the URL or a credential.
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <string_view>

#include "core/result.h"

namespace armazem {

struct S3Credentials {
  std::string key_id;
  std::string secret;
  std::string session_token;

  bool operator==(const S3Credentials&) const = default;
};

struct S3Options {
  std::string bucket_url;  // It has no slash at its end: "https://host/bucket" or "https://bucket.host".
  std::string prefix;  // It is empty, or ends with a slash.
  std::string region;
  std::string ca_file;  // If it is empty, the system's authorities count.
  bool is_exclusive = true;  // The storage obeys If-None-Match.
  S3Credentials credentials;
  std::string credentials_file;  // If there is one, it is read again after each refusal.
  // Once the storage has answered, a call is repeated for this long while it gets no answer or a passing error.
  std::chrono::seconds retry_time{2};
};

// Returns the value of an environment variable, or an empty text.
using Variables = std::function<std::string(const char* name)>;

// Reads s3://BUCKET[/PREFIX][?endpoint=URL&region=NAME&ca=FILE&exclusive=no&style=host], without credentials.
[[nodiscard]] Result<S3Options> parse_s3_url(std::string_view url, const Variables& variables);

// Takes the credentials from `file`, or without one from the variables. The file has lines like AWS_ACCESS_KEY_ID=…, or
// is AWS's own with the profile `default`.
[[nodiscard]] Result<void> read_s3_credentials(const std::string& file, const Variables& variables, S3Options& into);

}  // namespace armazem
