#include "adapters/rocksdb/log/batch.h"

#include <algorithm>
#include <cstring>

#include "adapters/common/store_rules.h"
#include "adapters/rocksdb/change_log.h"
#include "adapters/rocksdb/record_codec.h"
#include "core/seeded_hash.h"

namespace armazem::rocks {
namespace {

constexpr std::size_t chunk_bytes_max = std::size_t{64} << 10;  // A watch reads a frame as a whole.
constexpr std::size_t varint_bytes_max = 10;
// Records are staged nearly in the order of their changes. One that is further out of order is only logged twice.
constexpr std::size_t changes_searched_max = 8;

// Appends to a string whose size is checked only once.
class Appender {
 public:
  Appender(std::string& out, std::size_t bytes_max) : out_(out) {
    const std::size_t size = out.size();
    out.resize_and_overwrite(size + bytes_max, [=](char* /*bytes*/, std::size_t /*size*/) { return size + bytes_max; });
    at_ = out.data() + size;
  }
  Appender(const Appender&) = delete;
  Appender& operator=(const Appender&) = delete;
  ~Appender() { out_.erase(offset()); }

  [[nodiscard]] std::uint32_t offset() const noexcept { return static_cast<std::uint32_t>(at_ - out_.data()); }
  void byte(unsigned value) noexcept { *at_++ = static_cast<char>(value); }
  void varint(std::uint64_t value) noexcept {
    for (; value >= 0x80; value >>= 7U) byte(static_cast<unsigned>(value) | 0x80U);
    byte(static_cast<unsigned>(value));
  }
  void bytes(std::string_view text) noexcept { at_ += text.copy(at_, text.size()); }
  void text(std::string_view first, std::string_view second = {}) noexcept {
    varint(first.size() + second.size());
    bytes(first);
    bytes(second);
  }

 private:
  std::string& out_;
  char* at_;
};

}  // namespace

// ---- changes

void LogBatch::add_change(std::string_view key, const Record& record, std::string_view bytes) {
  const bool is_whole = logged_whole(bytes);
  const std::string_view type = record.value.content_type;
  {
    Appender out(changes_, key.size() + type.size() + (is_whole ? bytes.size() : 0) + 8 * varint_bytes_max);
    const unsigned flags =
        flags_of(record.value.form, record.expires_at_ms.has_value()) | (is_whole ? 0 : left_out_flag);
    out.byte(record.tombstone ? removed_flag : flags);
    const std::uint32_t key_at = out.offset();
    out.text(key);
    out.bytes(bytes_of(record.version));
    if (!record.tombstone) {
      if (record.expires_at_ms) out.varint(*record.expires_at_ms);
      const std::uint8_t code = code_of_content_type(type);
      out.byte(code);
      if (code == spelled_out) out.text(type);
      if (is_whole) changed_.push_back({key_at, out.offset(), static_cast<std::uint32_t>(bytes.size())});
      is_whole ? out.text(bytes) : out.varint(bytes.size());
    }
  }
  count_change(record.version);
}

void LogBatch::add_expiry(std::string_view key, const Version& version, std::uint64_t expired_at_ms) {
  changes_.push_back(static_cast<char>(removed_flag | expiry_flag));
  put_text(changes_, key);
  changes_.append(bytes_of(version));
  put_varint(changes_, expired_at_ms);
  count_change(version);
}

void LogBatch::count_change(const Version& version) {
  const std::size_t first = chunks_.size() > 1 ? chunks_[chunks_.size() - 2].end : 0;
  if (chunks_.empty() || chunks_.back().end - first >= chunk_bytes_max) chunks_.emplace_back();
  chunks_.back() = {changes_.size(), chunks_.back().count + 1, LogPoint::check_of(version)};
}

// ---- operations

void LogBatch::add(const Operation& operation) {
  Appender out(operations_, operation.key.size() + operation.value_bytes() + 3 * varint_bytes_max);
  out.byte(static_cast<unsigned>(operation.kind));
  out.text(operation.key);
  out.text(operation.head, operation.rest);
}

const LogBatch::ChangedRecord* LogBatch::find_changed(std::string_view key, std::string_view bytes) noexcept {
  const auto text_at = [this](std::size_t at) {
    ByteReader in(std::string_view(changes_).substr(at));
    return in.take(in.varint());
  };
  for (std::size_t i = next_changed_; i < std::min(changed_.size(), next_changed_ + changes_searched_max); ++i) {
    const ChangedRecord& one = changed_[i];
    if (one.value_bytes != bytes.size() || text_at(one.key_at) != key || text_at(one.value_at) != bytes) continue;
    next_changed_ = i + 1;
    return &one;
  }
  return nullptr;
}

void LogBatch::add_record(std::string_view key, std::string_view head, std::string_view bytes) {
  const ChangedRecord* const changed = find_changed(key, bytes);
  if (changed == nullptr) return add({OperationKind::record, key, head, bytes});
  Appender out(operations_, head.size() + 4 * varint_bytes_max);
  out.byte(static_cast<unsigned>(OperationKind::record_of_change));
  out.varint(changed->key_at);
  out.varint(changed->value_at - changed->key_at);
  out.text(head);
}

void LogBatch::add_edited_record(std::string_view key, std::string_view head, std::string_view bytes,
                                 std::string_view edit) {
  add({OperationKind::edit, key, edit});
  Appender out(edited_, head.size() + bytes.size() + varint_bytes_max + 1);
  out.text(head, bytes);
  out.byte(0);
}

void LogBatch::add_borrowed_record(std::string_view key, std::string_view head, std::string_view bytes,
                                   std::string_view edit) {
  add_edited_record(key, head, {}, edit);
  edited_.back() = 1;
  borrowed_.push_back(bytes);
  borrowed_bytes_ += bytes.size();
}

bool LogBatch::has_touched(std::string_view key) {
  OperationReader reader(changes_, std::string_view(operations_).substr(touched_until_));
  for (Operation one; reader.next(one);) touched_.insert(TextHash()(one.key));
  touched_until_ = operations_.size();
  return touched_.contains(TextHash()(key));
}

void LogBatch::clear() noexcept {
  changes_.clear();
  chunks_.clear();
  changed_.clear();
  operations_.clear();
  edited_.clear();
  borrowed_.clear();
  if (!touched_.empty()) touched_.clear();
  must_sync = false;
  position = next_changed_ = touched_until_ = borrowed_bytes_ = 0;
}

}  // namespace armazem::rocks
