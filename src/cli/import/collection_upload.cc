#include "cli/import/collection_upload.h"

#include <random>
#include <utility>

#include "cli/answer_formats.h"
#include "cli/flat_parts.h"
#include "core/calendar.h"
#include "core/key.h"
#include "core/text.h"

namespace armazem::cli {
namespace {

constexpr int upload_attempts_max = 12;

std::string new_upload_id() {
  std::random_device random;
  std::string id = "import";
  for (int i = 0; i < 4; ++i) id.append("-").append(std::to_string(random()));
  return id;
}

UploadStep refused_upload(std::string why) {
  return {UploadStep::Kind::refused, {client_exit::refused, std::move(why)}};
}

UploadStep step_of_success(const HttpAnswer& answer) {
  const auto members = split_members(answer.body).value_or(std::vector<JsonMember>());
  if (text_of(members, "outcome") == "superseded") return {UploadStep::Kind::superseded};
  return {answer.status == 201 ? UploadStep::Kind::created : UploadStep::Kind::replaced};
}

UploadStep step_of_refusal(const HttpAnswer& answer, Failure why) {
  const std::string type = problem_type_of(answer);
  if (type == "ttl-invalid") return {UploadStep::Kind::expired};
  // Without a valid API key, or without Armazém at this address, no other key will pass either.
  const bool is_about_this_key = !type.empty() && answer.status != 401;
  return {is_about_this_key ? UploadStep::Kind::refused : UploadStep::Kind::failed, std::move(why)};
}

}  // namespace

CollectionUpload::CollectionUpload(ClientSession& session, const ImportEntry& first, std::size_t value_bytes_max)
    : session_(session),
      key_(first.key),
      version_(first.version),
      content_type_(first.content_type),
      first_line_(first.line),
      lacks_beginning_(first.part && first.part->number > 0),
      value_bytes_max_(value_bytes_max),
      id_(new_upload_id()) {}

bool CollectionUpload::is_continued_by(const ImportEntry& entry) const noexcept {
  return entry.part && entry.part->number == next_part_ && entry.key == key_ && entry.version == version_ &&
         entry.content_type == content_type_;
}

Task<UploadStep> CollectionUpload::take(const ImportEntry& entry) {
  next_part_ = entry.part ? entry.part->number + 1 : 0;
  if (is_decided_) co_return UploadStep();
  UploadStep step = co_await upload(entry);
  is_decided_ = step.kind != UploadStep::Kind::none;
  co_return step;
}

Task<UploadStep> CollectionUpload::upload(const ImportEntry& entry) {
  if (!entry.error.empty()) co_return refused_upload(entry.error);
  if (!entry.more_members.empty()) {
    co_return refused_upload("the entry of a large collection must have its value only once, and no unknown member");
  }
  if (lacks_beginning_) co_return refused_upload("earlier parts of this collection are missing");
  if (const Result<Key> key = Key::parse(key_); !key) co_return refused_upload(key.error().message);
  if (version_.empty() && entry.expires_at_ms.value_or(UINT64_MAX) <= session_.time.wall_ms()) {
    co_return UploadStep{UploadStep::Kind::expired};
  }
  const std::optional<std::string> flat = decode_base64(entry.value);
  if (!flat) co_return refused_upload("the value is not base64");
  // A scan of Redis may find no member in a step.
  if (!flat->empty() || !version_.empty()) {
    Result<std::vector<std::string>> pieces = split_flat(*flat, shape_of(content_type_), value_bytes_max_);
    if (!pieces) co_return refused_upload(pieces.error().message);
    for (std::string& piece : *pieces) {
      if (!held_.empty()) {
        UploadStep step = co_await send_held(nullptr);
        if (step.kind != UploadStep::Kind::none) co_return step;
      }
      held_ = std::move(piece);
    }
  }
  if (entry.part && !entry.part->is_last) co_return UploadStep();
  if (held_.empty()) co_return refused_upload("the collection has no member");
  co_return co_await send_held(&entry);
}

// The server recognises a piece that it already has, so each may be repeated.
Task<UploadStep> CollectionUpload::send_held(const ImportEntry* last) {
  if (session_.options.dry_run)
    co_return UploadStep{last != nullptr ? UploadStep::Kind::created : UploadStep::Kind::none};
  std::string target =
      "/store/" + percent_encode_path(key_) + "?upload=" + id_ + "&part=" + std::to_string(pieces_sent_++);
  std::string headers = session_.headers + "Content-Type: " + content_type_ + "\r\n";
  if (last != nullptr) {
    target += "&last";
    if (!version_.empty()) target += "&version=" + percent_encode_path(version_);
    if (last->expires_at_ms) target += "&expires_at=" + percent_encode_path(rfc3339(*last->expires_at_ms));
    if (last->ttl_seconds) headers += "Armazem-TTL: " + std::to_string(*last->ttl_seconds) + "\r\n";
  }
  const HttpRequest request{.method = "PUT", .target = target, .headers = headers, .body = held_};
  for (int attempt = 1;; ++attempt) {
    HttpAnswer answer;
    const Result<void> done = co_await session_.exchange(request, answer);
    if (done && answer.status < 300) co_return last != nullptr ? step_of_success(answer) : UploadStep();
    Failure why = session_.failure(done, answer);
    if (why.exit_code != client_exit::unavailable) co_return step_of_refusal(answer, std::move(why));
    if (attempt == upload_attempts_max) co_return UploadStep{UploadStep::Kind::failed, std::move(why)};
    co_await session_.pause(attempt);
  }
}

}  // namespace armazem::cli
