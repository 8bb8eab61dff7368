#include "service/collection_reads.h"

#include <utility>

namespace armazem {
namespace {

Record record_with(const TransactionView::Entry& entry, Value value) {
  return {std::move(value), false, entry.version, entry.expires_at_ms, {}};
}

}  // namespace

void AssemblingRead::run(TransactionView& view) {
  record.reset();
  const TransactionView::Entry entry = view.get(0);
  if (!entry.live) return;
  std::optional<Value> value = assembled_value(view, 0, value_bytes_max_);
  record = record_with(entry, value ? std::move(*value) : entry.value());
}

void MembersRead::run(TransactionView& view) {
  record.reset();
  found.reset();
  const TransactionView::Entry entry = view.get(0);
  if (!entry.live) return;
  found = walk_members(view, 0, request_);
  record = record_with(entry, found ? Value{{}, std::string(entry.content_type)} : entry.value());
  if (!found || view.workspace().is_void()) return;
  texts_.clear();
  texts_.reserve(found->bytes);  // So the texts never move.
  const auto keep = [this](std::string_view& text) {
    const std::size_t at = texts_.size();
    text = std::string_view(texts_.append(text)).substr(at);
  };
  for (CollectionMember& member : found->members) {
    keep(member.name);
    keep(member.value);
  }
}

}  // namespace armazem
