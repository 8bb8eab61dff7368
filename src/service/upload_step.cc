#include "service/upload_step.h"

#include <chrono>
#include <utility>
#include <vector>

#include "collections/any_shape.h"
#include "core/apply.h"
#include "service/op_ids.h"
#include "service/receipt.h"

namespace armazem {
namespace {

// These are the indexes of a step's keys. Only the last step has the third.
constexpr std::size_t gathered_key = 0;
constexpr std::size_t progress_key = 1;
constexpr std::size_t uploaded_key = 2;

constexpr auto upload_life_ms = static_cast<std::uint64_t>(std::chrono::milliseconds(limits::receipt_life).count());

// The key is part of the name, so the right to write it is the right to continue its uploads.
std::string upload_name(const Key& key, std::string_view upload_id) {
  constexpr std::size_t name_bytes = 16;
  RequestDigest digest;
  digest.add(key.text());
  digest.add(upload_id);
  return {digest.finish().data(), name_bytes};
}

// Returns false if the record is newer, or has had this version before.
bool accepts_restore(const Record* record, const Key& key, const Version& version) {
  std::optional<Record> copy = record != nullptr ? std::optional(*record) : std::nullopt;
  Mutation restore{Mutation::Kind::put, key, {}, version, {}, std::nullopt};
  restore.restores = true;
  return apply_without_bytes(copy, restore, {}).changed;
}

}  // namespace

UploadStep::UploadStep(const Key& key, std::string_view upload_id, Piece piece,
                       std::optional<StoreOperation> completion)
    : piece_(std::move(piece)), completion_(std::move(completion)) {
  const std::string name = upload_name(key, upload_id);
  keys.push_back({Key::internal("upload " + name)});
  keys.push_back({Key::internal("progress " + name)});
  if (completion_) keys.push_back({key, false});
  for (const CollectionMember& member : piece_.members) argument_bytes += member.name.size() + member.value.size();
}

void UploadStep::run(TransactionView& view) {
  result = {};
  const std::optional<Answer> known = recall(view);
  answer = known.value_or(completion_ ? Answer::decided : Answer::added);
  if (known || (completion_ && !may_complete(view, *completion_))) return;
  const auto start = piece_.position == 0 ? Container::Start::empty : Container::Start::stored;
  const bool has_added = add_members(view, gathered_key, piece_.shape, piece_.members, start);
  if (!has_added) answer = Answer::out_of_order;
  if (view.writes_too_much()) answer = Answer::writes_too_much;
  const Workspace& workspace = view.workspace();
  if (!has_added || view.writes_too_much() || workspace.is_void() || workspace.obstacle() != Obstacle::none) return;

  const std::uint64_t given_up_ms = view.now_ms() + upload_life_ms;
  if (completion_) complete(view, *completion_);
  else view.set_expiry(gathered_key, given_up_ms);
  result.number = piece_.next_position;
  view.put(progress_key, {encode_receipt({&result, 1}), "application/octet-stream", ValueForm::bytes}, given_up_ms,
           TransactionView::Write::replacement);
  view.commit();
}

void UploadStep::complete(TransactionView& view, const StoreOperation& completion) {
  const std::optional<std::uint64_t> expires_at_ms = completion.expiry_at(view.now_ms());
  result.status = view.get(uploaded_key).live ? OperationResult::Status::replaced : OperationResult::Status::created;
  if (completion.kind != StoreOperation::Kind::restore) {
    view.set_expiry(gathered_key, expires_at_ms);
    view.move(gathered_key, uploaded_key);
  } else if (accepts_restore(view.record(uploaded_key), keys[uploaded_key].key, completion.version)) {
    view.move(gathered_key, uploaded_key);
    view.restore_as(uploaded_key, completion.version, expires_at_ms);
  } else {
    result.status = OperationResult::Status::replaced;
    view.remove(gathered_key);
  }
  view.commit();
  if (const Record* const record = view.record(uploaded_key)) result.version = record->version;
}

// Returns nullopt if it is this step's turn. The progress is a receipt with the result of the latest step.
std::optional<UploadStep::Answer> UploadStep::recall(const TransactionView& view) {
  const TransactionView::Entry progress = view.get(progress_key);
  if (!progress.live) return piece_.position == 0 ? std::nullopt : std::optional(Answer::out_of_order);
  std::optional<std::vector<OperationResult>> results = decode_receipt(progress.bytes);
  if (!results || results->size() != 1) return Answer::out_of_order;
  OperationResult& latest = results->front();
  const std::int64_t next = latest.number.value_or(0);
  if (piece_.position == next && view.get(gathered_key).live) return std::nullopt;
  if (piece_.position >= next) return Answer::out_of_order;
  if (next < piece_.next_position) {
    result.number = next;
    return Answer::partly_added;
  }
  if (!completion_) return Answer::added;
  if (!latest.wrote() || piece_.next_position != next) return Answer::out_of_order;
  result = std::move(latest);
  return Answer::decided;
}

// Sets the result if it returns false.
bool UploadStep::may_complete(const TransactionView& view, const StoreOperation& completion) {
  const TransactionView::Entry old = view.get(uploaded_key);
  if (!holds(completion.condition, old.live ? std::optional(old.version) : std::nullopt)) {
    result = {OperationResult::Status::condition_failed, old.version};
    return false;
  }
  const std::optional<std::uint64_t> expires_at_ms = completion.expiry_at(view.now_ms());
  // An expired value is restored as well, because it replaces older ones.
  if (!expires_at_ms || *expires_at_ms > view.now_ms() || completion.kind == StoreOperation::Kind::restore) return true;
  result = {OperationResult::Status::already_expired};
  return false;
}

}  // namespace armazem
