#include "adapters/bucket/s3_client.h"

#include <curl/curl.h>
#include <openssl/evp.h>

#include <array>
#include <thread>
#include <utility>

#include "core/assert.h"
#include "core/text.h"
#include "core/time.h"

namespace armazem {
namespace {

constexpr long connect_seconds_max = 10;
// An object may be large, so a call ends when it stalls, and otherwise only after a long time.
constexpr long stalled_bytes_per_second = 256;
constexpr long stalled_seconds_max = 20;
constexpr long slow_call_stalled_seconds_max = 120;
constexpr long call_seconds_max = 3600;
constexpr long urgent_call_seconds_max = 8;
constexpr std::size_t answer_bytes_max = std::size_t{3} << 30;  // It exceeds every object.
constexpr std::chrono::milliseconds s3_retry_pause{1100};  // Some storage takes one write a second to each name.
constexpr int first_contact_divisor = 30;  // A wrong endpoint gets only this part of the retry time.

std::string digest_of(std::string_view bytes, const EVP_MD* kind) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned size = 0;
  EVP_Digest(bytes.data(), bytes.size(), digest.data(), &size, kind, nullptr);
  return {reinterpret_cast<const char*>(digest.data()), size};
}

using HeaderList = std::unique_ptr<curl_slist, decltype(&curl_slist_free_all)>;

HeaderList headers_of(const S3Client::Request& request, const std::string& session_token) {
  std::vector<std::string> lines{"x-amz-content-sha256: "};
  append_hex(lines.back(), digest_of(request.body, EVP_sha256()));
  if (!request.header.empty()) lines.push_back(request.header);
  if (!session_token.empty()) lines.push_back("x-amz-security-token: " + session_token);
  if (!request.body.empty()) {
    lines.emplace_back("Content-Type: application/octet-stream");
    // Some storage does not check the SHA-256.
    append_base64(lines.emplace_back("Content-MD5: "), digest_of(request.body, EVP_md5()));
  }
  curl_slist* list = nullptr;
  for (const std::string& line : lines) {
    list = curl_slist_append(list, line.c_str());
    ARMAZEM_ASSERT(list != nullptr);
  }
  return {list, curl_slist_free_all};
}

std::size_t receive_body(const char* bytes, std::size_t /*one*/, std::size_t count, void* into) {
  auto& body = *static_cast<std::string*>(into);
  if (body.size() + count > answer_bytes_max) return 0;
  body.append(bytes, count);
  return count;
}

int ends_if_set(void* flag, curl_off_t /*to_receive*/, curl_off_t /*received*/, curl_off_t /*to_send*/,
                curl_off_t /*sent*/) {
  return *static_cast<std::atomic<bool>*>(flag) ? 1 : 0;
}

std::string header_of(void* connection, const char* name) {
  curl_header* header = nullptr;
  return curl_easy_header(connection, name, 0, CURLH_HEADER, -1, &header) == CURLHE_OK ? header->value : "";
}

// 409 means that two conditional writes have met. An error may also follow a status of 200 that was sent early.
bool may_pass(const S3Client::Request& request, const Result<S3Client::Answer>& answer) {
  if (!answer) return true;
  const long status = answer->status;
  if (status == 200) return !request.body.empty() && answer->body.contains("<Error");
  if (status == 400) return answer->body.contains("<Code>RequestTimeout<");
  if (status == 409) return request.outlasts_conflicts;
  return status == 408 || status == 429 || (status >= 500 && status != 501);
}

}  // namespace

S3Client::S3Client(const S3Options& options) : options_(options), credentials_(options.credentials) {
  static const CURLcode started = curl_global_init(CURL_GLOBAL_DEFAULT);
  ARMAZEM_ASSERT(started == CURLE_OK);
}

Result<S3Client::Answer> S3Client::call(const Request& request) {
  Connection connection = take_connection(request.pace);
  Result<Answer> answer = call_with_current_key(connection.get(), request);
  const MonotonicTime end =
      MonotonicClock::now() + options_.retry_time / (answer || has_succeeded_ ? 1 : first_contact_divisor);
  while (may_pass(request, answer) && !is_cancelled_ && MonotonicClock::now() < end) {
    std::this_thread::sleep_for(s3_retry_pause);
    answer = call_with_current_key(connection.get(), request);
  }
  has_succeeded_ = !may_pass(request, answer);
  const MutexLock lock(mutex_);
  if (request.pace == Pace::urgent) --urgent_calls_;
  idle_.push_back(std::move(connection));
  return answer;
}

S3Client::Connection S3Client::take_connection(Pace pace) {
  const MutexLock lock(mutex_);
  // If the last urgent call still waits, a firewall may have forgotten all connections.
  if (pace == Pace::urgent && ++urgent_calls_ > 1) idle_.clear();
  if (idle_.empty()) idle_.emplace_back(curl_easy_init(), curl_easy_cleanup);
  Connection connection = std::move(idle_.back());
  idle_.pop_back();
  ARMAZEM_ASSERT(connection != nullptr);
  return connection;
}

// Amazon answers 400 to an expired token.
Result<S3Client::Answer> S3Client::call_with_current_key(void* connection, const Request& request) {
  MutexLock reading(mutex_);
  const S3Credentials used = credentials_;
  reading.unlock();
  Result<Answer> answer = call_once(connection, request, used);
  const bool is_refused = answer && (answer->status == 400 || answer->status == 401 || answer->status == 403);
  if (!is_refused || options_.credentials_file.empty()) return answer;
  S3Options renewed;
  if (!read_s3_credentials(options_.credentials_file, nullptr, renewed) || renewed.credentials == used) return answer;
  MutexLock writing(mutex_);
  credentials_ = renewed.credentials;
  writing.unlock();
  return call_once(connection, request, renewed.credentials);
}

Result<S3Client::Answer> S3Client::call_once(void* connection, const Request& request,
                                             const S3Credentials& credentials) {
  Answer answer;
  std::array<char, CURL_ERROR_SIZE> reason{};
  const HeaderList headers = headers_of(request, credentials.session_token);
  CURLcode code = CURLE_OK;
  const auto set = [&](CURLoption option, auto value) {
    if (code == CURLE_OK) code = curl_easy_setopt(connection, option, value);
  };
  set(CURLOPT_URL, (options_.bucket_url + request.target).c_str());
  set(CURLOPT_PROXY, "");
  set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
  set(CURLOPT_CUSTOMREQUEST, request.method);
  if (std::string_view(request.method) == "HEAD") set(CURLOPT_NOBODY, 1L);
  set(CURLOPT_HTTPHEADER, headers.get());
  if (!request.body.empty()) {
    set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
    set(CURLOPT_POSTFIELDS, &request.body.front());
  }
  set(CURLOPT_AWS_SIGV4, ("aws:amz:" + options_.region + ":s3").c_str());
  set(CURLOPT_USERNAME, credentials.key_id.c_str());
  set(CURLOPT_PASSWORD, credentials.secret.c_str());
  if (!options_.ca_file.empty()) set(CURLOPT_CAINFO, options_.ca_file.c_str());
  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_CONNECTTIMEOUT, connect_seconds_max);
  set(CURLOPT_LOW_SPEED_LIMIT, stalled_bytes_per_second);
  set(CURLOPT_LOW_SPEED_TIME, request.pace == Pace::slow ? slow_call_stalled_seconds_max : stalled_seconds_max);
  set(CURLOPT_TIMEOUT, request.pace == Pace::urgent ? urgent_call_seconds_max : call_seconds_max);
  set(CURLOPT_NOPROGRESS, 0L);
  set(CURLOPT_XFERINFOFUNCTION, ends_if_set);
  set(CURLOPT_XFERINFODATA, &is_cancelled_);
  set(CURLOPT_WRITEFUNCTION, receive_body);
  set(CURLOPT_WRITEDATA, &answer.body);
  set(CURLOPT_ERRORBUFFER, reason.data());
  if (code == CURLE_OK) code = curl_easy_perform(connection);
  curl_easy_getinfo(connection, CURLINFO_RESPONSE_CODE, &answer.status);
  answer.has_etag = !header_of(connection, "ETag").empty();
  answer.version = header_of(connection, "x-amz-version-id");
  if (!answer.version.empty() && answer.version != "null") has_seen_version_ = true;
  curl_easy_reset(connection);  // It forgets the pointers to this frame, and stays connected.
  if (code == CURLE_OK) return answer;
  return fail(ErrorCode::unavailable, reason.front() != '\0' ? reason.data() : curl_easy_strerror(code));
}

}  // namespace armazem
