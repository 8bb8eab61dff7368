#include "adapters/bucket/s3_bucket.h"

#include <algorithm>
#include <cctype>
#include <utility>
#include <vector>

#include "adapters/bucket/s3_client.h"

namespace armazem {
namespace {

constexpr int list_pages_max = 100;  // Only foreign names that begin like ours need a second page.
constexpr std::size_t error_code_chars_max = 64;

// Returns the texts of the elements with this name. They stay escaped, which changes no name of an object.
std::vector<std::string_view> xml_texts(std::string_view document, const std::string& element) {
  const std::string opening = "<" + element + ">";
  std::vector<std::string_view> texts;
  for (std::size_t at = document.find(opening); at != document.npos; at = document.find(opening)) {
    document.remove_prefix(at + opening.size());
    texts.push_back(document.substr(0, document.find('<')));
  }
  return texts;
}

std::string_view xml_text(std::string_view document, const std::string& element) {
  const std::vector<std::string_view> texts = xml_texts(document, element);
  return texts.empty() ? "" : texts.front();
}

std::string query_value(std::string_view text) {
  std::string encoded;
  for (const char c : percent_encode_path(text)) encoded += c == '/' ? "%2F" : std::string(1, c);
  return encoded;
}

// The rest of an error's body may repeat the credentials.
std::string refusal_text(const S3Client::Answer& answer) {
  std::string text = "the storage answered " + std::to_string(answer.status);
  const std::string_view code = xml_text(answer.body, "Code");
  const bool is_name = std::ranges::all_of(code, [](unsigned char c) { return std::isalnum(c) != 0; });
  if (is_name && !code.empty() && code.size() <= error_code_chars_max) text.append(" ").append(code);
  if (code == "RequestTimeTooSkewed") return text + ". Correct this machine's clock";
  if (code == "ExpiredToken") return text + ". Renew the credentials, and restart";
  if (code == "NoSuchBucket") return text + ". Create the bucket, or correct its name";
  if (answer.status == 501) return text + ". If it lacks If-None-Match, add exclusive=no to the URL";
  if (answer.status == 401 || answer.status == 403) return text + ". Check the credentials and their permissions";
  return answer.status <= 404 ? text + ". Check the endpoint and the region" : text;
}

bool says_absent(const Result<S3Client::Answer>& answer) {
  return answer && answer->status == 404 && xml_text(answer->body, "Code") == "NoSuchKey";
}

class S3Bucket final : public Bucket {
 public:
  explicit S3Bucket(S3Options options) : options_(std::move(options)) {}

  Result<bool> create(std::uint64_t number, std::string_view bytes) override {
    if (!options_.is_exclusive) {
      const auto stored = read(number, 1);
      if (!stored) return fail(stored.error());
      if (*stored) return false;
    }
    const auto answer = client_.call({"PUT", path_of(number), options_.is_exclusive ? "If-None-Match: *" : "", bytes});
    if (answer && (answer->status == 200 || answer->status == 412)) return answer->status == 200;
    return failure("write", path_of(number), answer);
  }

  Result<std::optional<std::string>> read(std::uint64_t number, std::size_t bytes_max) override {
    const std::string range = bytes_max == whole ? "" : "Range: bytes=0-" + std::to_string(bytes_max - 1);
    auto answer = client_.call({"GET", path_of(number), range});
    if (says_absent(answer)) return std::nullopt;
    if (answer && answer->status == 416) return std::string();  // The object is empty.
    if (!answer || (answer->status != 200 && answer->status != 206)) return failure("read", path_of(number), answer);
    answer->body.resize(std::min(answer->body.size(), bytes_max));
    return std::move(answer->body);
  }

  Result<std::optional<std::uint64_t>> first_after(std::uint64_t number) override {
    const std::string& prefix = options_.prefix;
    const std::string after = prefix + object_name(number);
    const std::string bounds = "&prefix=" + query_value(prefix + "0") + "&start-after=" + query_value(after);
    std::string query = "/?list-type=2&max-keys=1";
    for (int page = 0; page < list_pages_max; ++page) {
      const auto answer = client_.call({"GET", query + bounds});
      if (!answer || answer->status != 200 || answer->body.find("</ListBucketResult>") == std::string::npos) {
        return failure("list", "/" + prefix, answer);
      }
      for (const std::string_view key : xml_texts(answer->body, "Key")) {
        const auto found = key.starts_with(prefix) ? object_number(key.substr(prefix.size())) : std::nullopt;
        if (found > number) return found;
        if (found) return fail(ErrorCode::unavailable, "the storage ignores start-after in lists. Use other storage");
      }
      if (xml_text(answer->body, "IsTruncated") == "false") return std::nullopt;
      const std::string_view token = xml_text(answer->body, "NextContinuationToken");
      query = "/?continuation-token=" + query_value(token) + "&list-type=2&max-keys=1000";
    }
    return fail(ErrorCode::unavailable, "the list of the archive does not end. Give it a prefix of its own");
  }

  Result<void> remove(std::uint64_t number) override {
    const auto answer = client_.call({"DELETE", path_of(number)});
    if (says_absent(answer) || (answer && (answer->status == 200 || answer->status == 204))) return {};
    return failure("remove", path_of(number), answer);
  }

  void cancel() noexcept override { client_.cancel(); }

 private:
  [[nodiscard]] std::string path_of(std::uint64_t number) const { return "/" + options_.prefix + object_name(number); }

  [[nodiscard]] tl::unexpected<Error> failure(const std::string& doing, const std::string& path,
                                              const Result<S3Client::Answer>& answer) const {
    return fail(ErrorCode::unavailable, "cannot " + doing + " " + options_.bucket_url + path + ": " +
                                            (answer ? refusal_text(*answer) : answer.error().message));
  }

  const S3Options options_;
  S3Client client_{options_};
};

}  // namespace

std::unique_ptr<Bucket> make_s3_bucket(S3Options options) { return std::make_unique<S3Bucket>(std::move(options)); }

}  // namespace armazem
