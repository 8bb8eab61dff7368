#include "adapters/bucket/s3_bucket.h"

#include <algorithm>
#include <atomic>
#include <cctype>
#include <functional>
#include <utility>
#include <vector>

#include "adapters/bucket/s3_client.h"
#include "io/log.h"

namespace armazem {
namespace {

using Pace = S3Client::Pace;

constexpr int list_pages_max = 100'000;  // Pages of delete markers are empty, and a day can leave 87 of them.
constexpr int versions_max = 16;  // An object gets a second version only if an upload was torn.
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
  if (code == "ExpiredToken") return text + ". Renew the file of --archive-credentials, or restart with new variables";
  if (code == "InvalidObjectState") return text + ". Bring it back from cold storage";
  if (code.contains("Quota")) return text + ". Raise the quota, or lower --archive-keep";
  if (code == "NoSuchBucket") return text + ". Create the bucket, or correct its name";
  if (answer.status == 501) return text + ". If it lacks If-None-Match, add exclusive=no to the URL";
  if (answer.status == 401 || answer.status == 403) return text + ". Check the credentials and their permissions";
  return answer.status <= 404 && (answer.status != 200 || code.empty()) ? text + ". Check the endpoint and the region"
                                                                        : text;
}

bool says_absent(const Result<S3Client::Answer>& answer) {
  return answer && answer->status == 404 && xml_text(answer->body, "Code") == "NoSuchKey";
}

bool says_denied(const Result<S3Client::Answer>& answer) {
  return answer && answer->status == 403 && xml_text(answer->body, "Code") == "AccessDenied";
}

bool says_removed(const Result<S3Client::Answer>& answer) {
  if (says_absent(answer)) return true;
  return answer && (answer->status == 200 || answer->status == 204) && xml_text(answer->body, "Code").empty();
}

std::vector<Bucket::Listed> objects_in(std::string_view document, const std::string& prefix) {
  const std::vector<std::string_view> keys = xml_texts(document, "Key");
  std::vector<std::string_view> sizes = xml_texts(document, "Size");
  sizes.resize(keys.size());
  std::vector<Bucket::Listed> objects;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const auto number = keys[i].starts_with(prefix) ? object_number(keys[i].substr(prefix.size())) : std::nullopt;
    if (number) objects.push_back({*number, parse_digits<std::uint64_t>(sizes[i]).value_or(0)});
  }
  return objects;
}

class S3Bucket final : public Bucket {
 public:
  explicit S3Bucket(S3Options options) : options_(std::move(options)) {}

  Result<bool> create(std::uint64_t number, std::string_view bytes) override {
    return put_if_absent(path_of(number), bytes);
  }

  Result<void> replace(std::uint64_t number, std::string_view bytes) override {
    return confirm(path_of(number), bytes, client_.call({"PUT", path_of(number), "", bytes}));
  }

  Result<std::optional<std::string>> read(std::uint64_t number, std::size_t bytes_max) override {
    return get(path_of(number), bytes_max);
  }

  Result<std::vector<Listed>> list(std::uint64_t after, std::size_t count_max) override {
    std::vector<Listed> objects;
    // A list from the beginning crosses all delete markers.
    const Result<void> listed = list_pages("0", object_name(after), count_max, after == 0 ? Pace::slow : Pace::usual,
                                           [&](std::string_view page) {
                                             objects = objects_in(page, options_.prefix);
                                             return !objects.empty();
                                           });
    if (!listed) return fail(listed.error());
    if (std::ranges::any_of(objects, [after](const Listed& object) { return object.number <= after; })) {
      return fail(ErrorCode::unavailable, "the storage ignores start-after in lists. Use other storage");
    }
    objects.resize(std::min(objects.size(), count_max));
    return objects;
  }

  Result<void> remove(std::uint64_t number) override {
    const Result<bool> is_gone = keeps_versions() ? remove_versions(path_of(number)) : Result<bool>(false);
    if (!is_gone) return fail(is_gone.error());
    if (*is_gone) return {};
    const auto answer = client_.call({"DELETE", path_of(number)});
    return says_removed(answer) ? Result<void>() : failure("remove", path_of(number), answer);
  }

  Result<std::string> read_note(std::string_view name) override {
    const auto text = get(path_of(name), note_bytes_max, Pace::urgent);
    if (!text && text.error().code != ErrorCode::data_damaged) return fail(text.error());
    return text_of_note(text ? *text : std::string());  // One in cold storage cannot be read.
  }

  // Each storage has its own error for that. If the key may not write at all, the next call says so.
  Result<bool> write_note(std::string_view name, std::string_view text) override {
    const auto answer = client_.call(
        {.method = "PUT", .target = path_of(name), .body = text, .pace = Pace::urgent, .outlasts_conflicts = false});
    if (answer && answer->status / 100 == 4 && answer->status != 404) return false;
    if (Result<void> stored = confirm(path_of(name), text, answer); !stored) return fail(std::move(stored.error()));
    return true;
  }

  Result<bool> create_note(std::string_view name, std::string_view text) override {
    return put_if_absent(path_of(name), text, Pace::urgent);
  }

  Result<std::string> first_note(std::string_view prefix) override {
    std::string rest;
    const Result<void> listed = list_pages(prefix, prefix, 1, Pace::urgent, [&](std::string_view page) {
      const std::string_view key = xml_text(page, "Key");
      if (key.contains(prefix)) rest = key.substr(key.rfind(prefix) + prefix.size());
      return !rest.empty();
    });
    if (!listed) return fail(listed.error());
    return rest;
  }

  [[nodiscard]] bool keeps_versions() const noexcept override { return client_.has_seen_version(); }
  void cancel() noexcept override { client_.cancel(); }

 private:
  [[nodiscard]] std::string path_of(std::string_view name) const { return ("/" + options_.prefix).append(name); }
  [[nodiscard]] std::string path_of(std::uint64_t number) const { return path_of(object_name(number)); }

  // Gives each page to `has_found`, until that returns true. Storage may send empty pages before the end.
  Result<void> list_pages(std::string_view prefix, std::string_view after, std::size_t count_max, Pace pace,
                          const std::function<bool(std::string_view)>& has_found) {
    const std::string bounds =
        "&prefix=" + query_value(path_of(prefix).substr(1)) + "&start-after=" + query_value(path_of(after).substr(1));
    std::string query = "/?list-type=2&max-keys=" + std::to_string(count_max);
    for (int page = 0; page < list_pages_max; ++page) {
      const auto answer = client_.call({.method = "GET", .target = query + bounds, .pace = pace});
      if (!answer || answer->status != 200 || !answer->body.contains("</ListBucketResult>")) {
        return failure("list", "/" + options_.prefix, answer);
      }
      if (has_found(answer->body) || xml_text(answer->body, "IsTruncated") == "false") return {};
      const std::string_view token = xml_text(answer->body, "NextContinuationToken");
      const std::string next = "/?continuation-token=" + query_value(token) + "&list-type=2&max-keys=1000";
      if (std::exchange(query, next) == next) break;
    }
    return fail(ErrorCode::unavailable, "the list of the archive does not end. Give it a prefix of its own");
  }

  Result<std::optional<std::string>> get(const std::string& path, std::size_t bytes_max, Pace pace = Pace::usual) {
    const std::string range = bytes_max == whole ? "" : "Range: bytes=0-" + std::to_string(bytes_max - 1);
    auto answer = client_.call({"GET", path, range, "", pace});
    if (says_absent(answer)) return std::nullopt;
    if (says_denied(answer) && is_unlisted(path)) return std::nullopt;
    if (answer && answer->status == 416) return std::string();  // The object is empty.
    if (!answer || (answer->status != 200 && answer->status != 206)) return failure("read", path, answer);
    answer->body.resize(std::min(answer->body.size(), bytes_max));
    return std::move(answer->body);
  }

  // A key that may list only its own prefix can get 403 for a name that does not exist.
  bool is_unlisted(const std::string& path) {
    const auto answer = client_.call({"GET", "/?list-type=2&max-keys=1&prefix=" + query_value(path.substr(1))});
    return answer && answer->status == 200 && xml_text(answer->body, "IsTruncated") == "false" &&
           xml_text(answer->body, "Key").empty();
  }

  Result<bool> put_if_absent(const std::string& path, std::string_view bytes, Pace pace = Pace::usual) {
    if (!options_.is_exclusive) {
      const auto stored = get(path, 1, pace);
      if (!stored) return fail(stored.error());
      if (*stored) return false;
    }
    const auto answer = client_.call({"PUT", path, options_.is_exclusive ? "If-None-Match: *" : "", bytes, pace});
    if (answer && answer->status == 412) return false;
    if (Result<void> stored = confirm(path, bytes, answer); !stored) return fail(std::move(stored.error()));
    return true;
  }

  // A status of 200 proves nothing. Without an ETag, which some proxies drop, the object is read back.
  Result<void> confirm(const std::string& path, std::string_view bytes, const Result<S3Client::Answer>& answer) {
    const bool is_accepted = answer && answer->status == 200 && !answer->body.contains("<Error");
    if (is_accepted && (answer->has_etag || get(path, whole).value_or(std::nullopt) == bytes)) return {};
    return failure("write", path, answer);
  }

  // A plain DELETE would only hide the object. Returns false if a lock or the key's permissions allow nothing else.
  Result<bool> remove_versions(const std::string& path) {
    for (int count = 0; count < versions_max; ++count) {
      const auto found = client_.call({"HEAD", path});
      if (!found) return failure("remove", path, found);
      if (found->status != 200) return found->status == 404;
      // An object from before versioning was turned on has the version "null".
      const std::string version = found->version.empty() ? "null" : query_value(found->version);
      const auto answer = client_.call({"DELETE", (path + "?versionId=").append(version)});
      if (says_removed(answer)) continue;
      if (!answer || answer->status == 500 || answer->status > 501) return failure("remove", path, answer);
      // Some storage names versions without keeping them, and answers 501.
      if (answer->status != 501 && !has_warned_of_versions_.exchange(true)) {
        log::warn("the bucket keeps old versions, so pruning frees no space",
                  {{"reason", refusal_text(*answer)},
                   {"advice", "allow s3:DeleteObjectVersion, or let a lifecycle rule expire noncurrent versions"}});
      }
      break;
    }
    return false;
  }

  [[nodiscard]] std::unexpected<Error> failure(const std::string& doing, const std::string& path,
                                               const Result<S3Client::Answer>& answer) const {
    const bool is_cold = answer && xml_text(answer->body, "Code") == "InvalidObjectState";
    return fail(is_cold ? ErrorCode::data_damaged : ErrorCode::unavailable,
                "cannot " + doing + " " + options_.bucket_url + path + ": " +
                    (answer ? refusal_text(*answer) : answer.error().message));
  }

  const S3Options options_;
  S3Client client_{options_};
  std::atomic<bool> has_warned_of_versions_{false};
};

}  // namespace

std::unique_ptr<Bucket> make_s3_bucket(S3Options options) { return std::make_unique<S3Bucket>(std::move(options)); }

}  // namespace armazem
