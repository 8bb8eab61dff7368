#include "resp/commands/key_log.h"

#include "core/collection.h"
#include "resp/limits.h"

namespace armazem::resp {

KeyLog::KeyLog(const Transaction& run) noexcept
    : bytes_max_(run.size_bytes() + run.keys.size() * sizeof(Write) + tracked_script_keys_bytes_max) {}

void KeyLog::begin_pass() noexcept {
  reads.clear();
  writes.clear();
  uncommitted_.clear();
  lacks_reads = false;
  bytes_ = 0;
}

void KeyLog::note(const Call& call) {
  for (std::size_t i = 0; i < call.key_count(); ++i) {
    const std::string& key = call.view.key_at(call.key(i)).text();
    if (call.writes) {
      note_write(call, call.key(i));
    } else if (tracks_reads_ && (reads.empty() || reads.back() != key)) {
      lacks_reads = !takes(key);
      if (!lacks_reads) reads.push_back(key);
    }
  }
}

// The index of a script's key ends with its command, so the version of that write stays unknown.
void KeyLog::note_write(const Call& call, std::size_t key) {
  const std::string& text = call.view.key_at(key).text();
  if (!call.view.is_uncommitted(key) || !takes(text)) return;
  const Record* const before = call.view.record(key);
  if (call.script == nullptr && (before == nullptr || !is_logged_once(before->value))) {
    uncommitted_.push_back({writes.size(), key});
  }
  writes.push_back({text, std::nullopt});
}

void KeyLog::note_commit(const TransactionView& view) {
  for (const auto& [write, key] : uncommitted_) {
    if (const Record* const record = view.record(key)) writes[write].version = record->version;
  }
  uncommitted_.clear();
}

bool KeyLog::takes(const std::string& key) noexcept {
  bytes_ += sizeof(Write) + key.size();
  return bytes_ <= bytes_max_;
}

}  // namespace armazem::resp
