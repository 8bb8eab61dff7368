#include "service/operation_list.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "collections/any_shape.h"
#include "collections/member_walk.h"
#include "core/apply.h"
#include "core/byte_codec.h"
#include "core/counter_text.h"
#include "service/op_ids.h"
#include "service/receipt.h"

namespace armazem {
namespace {

using OperationKind = StoreOperation::Kind;
using OperationStatus = OperationResult::Status;
using ViewEntry = TransactionView::Entry;

constexpr auto receipt_life_ms = static_cast<std::uint64_t>(std::chrono::milliseconds(limits::receipt_life).count());

// In units of Workspace::work. It is enough for the most members that fit 1 MiB, and other writes wait that long.
constexpr std::size_t assembling_work_max = 130'000'000;

// Whether an atomic batch ends with it.
bool is_failure(const StoreOperation& operation, OperationStatus status) noexcept {
  return status >= OperationStatus::condition_failed ||
         (status == OperationStatus::absent && operation.kind == OperationKind::touch);
}

OperationResult perform_add(TransactionView& view, std::size_t key, const StoreOperation& add,
                            std::optional<std::uint64_t> expires_at_ms) {
  const ViewEntry entry = view.get(key);
  const std::optional<std::int64_t> before = entry.live ? parse_counter(entry.bytes) : 0;
  std::int64_t sum = 0;
  if (!before || __builtin_add_overflow(*before, add.amount, &sum)) return {OperationStatus::not_a_number};
  if (sum < add.min || sum > add.max)
    return {OperationStatus::out_of_range, entry.version, before, entry.expires_at_ms};
  Value value{std::to_string(sum), std::string(entry.live ? entry.content_type : "application/json"),
              entry.live ? entry.form : ValueForm::json};
  view.put(key, std::move(value), expires_at_ms, TransactionView::Write::edit);
  return {entry.live ? OperationStatus::replaced : OperationStatus::created, {}, sum, expires_at_ms};
}

}  // namespace

std::string receipt_name(std::string_view idempotency_key, std::span<const StoreOperation> operations) {
  if (idempotency_key.empty()) return {};
  RequestDigest digest;
  digest.add(idempotency_key);
  for (const StoreOperation& operation : operations) {
    digest.add(operation.key->text());  // NOLINT(bugprone-unchecked-optional-access): set by the parser
    digest.add(operation.value.content_type);
    digest.add(operation.value.bytes);
    digest.add(bytes_of(operation.condition.version));
    for (const std::int64_t number : {operation.ttl_seconds, operation.amount, operation.min, operation.max}) {
      digest.add_number(static_cast<std::uint64_t>(number));
    }
    digest.add_number(operation.expires_at_ms.value_or(0));
    digest.add_number(static_cast<std::uint64_t>(operation.kind) << 16 |
                      static_cast<std::uint64_t>(operation.condition.kind) << 8 | (operation.keeps_expiry ? 1 : 0));
  }
  constexpr std::size_t name_bytes = 16;
  return {digest.finish().data(), name_bytes};
}

OperationList::OperationList(std::vector<StoreOperation> operations, Mode mode, OpId op_id, std::string_view receipt)
    : operations_(std::move(operations)), mode_(mode), has_receipt_(!receipt.empty() && !only_reads()) {
  op = op_id;
  keys.reserve(operations_.size() + 1);
  for (const StoreOperation& operation : operations_) {
    const OperationKind kind = operation.kind;
    const bool with_value = kind == OperationKind::get || kind == OperationKind::touch || kind == OperationKind::add;
    keys.push_back({*operation.key, with_value});  // NOLINT(bugprone-unchecked-optional-access): set by the parser
    argument_bytes += operation.value.bytes.size();
  }
  if (has_receipt_) keys.push_back({Key::internal(std::string("receipt ").append(receipt))});
}

bool OperationList::only_reads() const noexcept { return std::ranges::none_of(operations_, &StoreOperation::writes); }

void OperationList::run(TransactionView& view) {
  answer = {};
  if (has_receipt_ && (recall_receipt(view) || recall_history(view))) {
    answer.kind = Answer::Kind::repeated;
    return;
  }
  std::vector<OperationResult>& results = answer.results;
  results.reserve(operations_.size());
  std::vector<std::size_t> unstamped;  // results that will have the version of a write of this transaction
  const auto commit = [&] {
    view.commit();
    for (const std::size_t i : unstamped) results[i].version = view.record(i)->version;
    unstamped.clear();
  };
  for (std::size_t i = 0; i < operations_.size(); ++i) {
    const OperationResult& result = results.emplace_back(perform(view, i));
    if (view.workspace().obstacle() != Obstacle::none) return;
    if (view.workspace().work > assembling_work_max && i + 1 < operations_.size()) {
      answer.kind = Answer::Kind::assembles_too_much;
      return;
    }
    if (mode_ == Mode::atomic && is_failure(operations_[i], result.status)) {
      answer.kind = Answer::Kind::failed;
      return;
    }
    if (view.is_uncommitted(i) && result.status != OperationStatus::absent) unstamped.push_back(i);
    if (mode_ == Mode::one_by_one) commit();
  }
  // One by one, it has no reads, and writes one value besides those of its request.
  if (mode_ == Mode::atomic && answer.value_bytes > answer_bytes_max) answer.kind = Answer::Kind::needs_room;
  if (mode_ == Mode::atomic && view.writes_too_much()) answer.kind = Answer::Kind::writes_too_much;
  if (answer.kind != Answer::Kind::done) return results.clear();
  commit();
  if (has_receipt_ && std::ranges::any_of(results, &OperationResult::wrote)) leave_receipt(view);
}

OperationResult OperationList::perform(TransactionView& view, std::size_t index) {
  const StoreOperation& operation = operations_[index];
  const ViewEntry entry = view.get(index);
  if (operation.kind == OperationKind::touch && !entry.live) return {OperationStatus::absent};
  if (!holds(operation.condition, entry.live ? std::optional(entry.version) : std::nullopt)) {
    return {OperationStatus::condition_failed, entry.version};
  }
  const bool keeps_expiry = (operation.keeps_expiry || operation.kind == OperationKind::add) && entry.live;
  const auto expires_at_ms = keeps_expiry ? entry.expires_at_ms : operation.expiry_at(view.now_ms());
  if (expires_at_ms && *expires_at_ms <= view.now_ms()) return {OperationStatus::already_expired};
  switch (operation.kind) {
    case OperationKind::get: return entry.live ? perform_get(view, index) : OperationResult{OperationStatus::absent};
    case OperationKind::check: return {OperationStatus::holds, entry.version};
    case OperationKind::remove:
      view.remove(index);
      return {entry.live ? OperationStatus::deleted : OperationStatus::nothing_to_delete};
    case OperationKind::touch:
      view.set_expiry(index, expires_at_ms);
      return {OperationStatus::replaced, {}, {}, expires_at_ms};
    case OperationKind::add: return perform_add(view, index, operation, expires_at_ms);
    case OperationKind::put:
    case OperationKind::restore: break;
  }
  view.put(index, operation.value, expires_at_ms, TransactionView::Write::replacement);
  const OperationStatus status = entry.live ? OperationStatus::replaced : OperationStatus::created;
  return {status, {}, {}, operation.keeps_expiry ? expires_at_ms : std::nullopt};
}

OperationResult OperationList::perform_get(TransactionView& view, std::size_t index) {
  const ViewEntry entry = view.get(index);
  std::optional<Value> assembled;
  if (entry.form == ValueForm::paged) {
    assembled = assembled_value(view, index, collection_bytes_max);
    if (!assembled) {
      const std::uint64_t count = count_of_members(entry.bytes, entry.content_type, entry.form).value_or(0);
      return {OperationStatus::too_large, entry.version, static_cast<std::int64_t>(count)};
    }
    view.workspace().work += assembled->bytes.size();
  }
  answer.value_bytes += assembled ? assembled->bytes.size() : entry.bytes.size();
  if (answer.value_bytes > answer_bytes_max) return {OperationStatus::found};
  return {OperationStatus::found,
          entry.version,
          {},
          entry.expires_at_ms,
          assembled ? std::move(*assembled) : entry.value()};
}

// A commit of its own, because it holds the versions. Others see both at once.
void OperationList::leave_receipt(TransactionView& view) const {
  view.put(operations_.size(), {encode_receipt(answer.results), "application/octet-stream", ValueForm::bytes},
           view.now_ms() + receipt_life_ms, TransactionView::Write::replacement);
  view.commit();
}

bool OperationList::recall_receipt(const TransactionView& view) {
  const ViewEntry receipt = view.get(operations_.size());
  if (!receipt.live) return false;
  auto results = decode_receipt(receipt.bytes);
  if (!results || results->size() != operations_.size()) return false;
  answer.results = std::move(*results);
  return true;
}

bool OperationList::recall_history(const TransactionView& view) {
  const auto entry_of = [&](std::size_t i) -> const HistoryEntry* {
    const Record* const record = view.record(i);
    if (record == nullptr || !op || !operations_[i].writes()) return nullptr;
    // Earlier releases wrote edits as mutations.
    if (const HistoryEntry* const plain = record->history.find(*op)) return plain;
    // A transaction's entry has only 36 bits of the op id, so it is only asked where a receipt may be gone.
    const HistoryEntry* const stamped = record->history.find_transaction(*op);
    return stamped != nullptr && stamped->version.ms() + receipt_life_ms / 2 < view.now_ms() ? stamped : nullptr;
  };
  std::size_t first = 0;
  while (first < operations_.size() && entry_of(first) == nullptr) ++first;
  if (first == operations_.size()) return false;
  for (std::size_t i = 0; i < operations_.size(); ++i) {
    const OperationKind kind = operations_[i].kind;
    OperationResult& result = answer.results.emplace_back();
    result.status = kind == OperationKind::get      ? OperationStatus::forgotten
                    : kind == OperationKind::check  ? OperationStatus::holds
                    : kind == OperationKind::remove ? OperationStatus::deleted
                                                    : OperationStatus::replaced;
    const HistoryEntry* const entry = entry_of(i);
    if (entry == nullptr) continue;
    result.version = entry->version;
    if (operations_.size() > 1) continue;
    result.status = static_cast<OperationStatus>(entry->effect);
    const ViewEntry now = view.get(i);
    if (now.version != entry->version) continue;
    result.expires_at_ms = now.expires_at_ms;
    if (kind == OperationKind::add) result.number = parse_counter(now.bytes);
  }
  return true;
}

}  // namespace armazem
