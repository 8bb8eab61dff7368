// All that one decided batch will make durable and visible: records, entries of the index, changes, and events.
//
// Thread rule: the strand fills it. After Committer::commit, its operations stay as they are until its ticket has ended.
#pragma once

#include <cstdint>
#include <string_view>

#include "adapters/common/feed_events.h"
#include "adapters/rocksdb/commit/batch_clock.h"
#include "adapters/rocksdb/engine.h"

namespace armazem::rocks {

// Why a key changes.
enum class Cause : std::uint8_t { client, eviction };

class StagedBatch final : public ChangeSink {
 public:
  // Makes it empty.
  void begin(const Engine& engine);

  void remove_place(std::string_view entry) { operations.add({OperationKind::unplace, entry}); }
  // Call it if the batch changes the removed ranges. Readers look for them from now on.
  void note_removals() noexcept;

  void add_change(std::string_view key, const Record& record, std::string_view bytes) override {
    add_change(key, record, bytes, Cause::client);
  }
  void add_change(std::string_view key, const Record& record, std::string_view bytes, Cause cause);
  void add_expiry(std::string_view key, const Version& version, std::uint64_t expired_at_ms) override;
  void add_message(const ChannelMessage& message) override { events.add(event_of_message(message)); }

  [[nodiscard]] std::size_t bytes() const noexcept { return operations.bytes() + events.text_bytes(); }
  [[nodiscard]] bool has_removals() const noexcept { return has_removals_; }

  LogBatch operations;
  FeedEvents events;
  std::uint64_t garbage_bytes = 0;  // It deletes this much from `records`.
  BatchClock::InProgress in_progress;

 private:
  const Engine* engine_ = nullptr;
  bool has_removals_ = false;
};

}  // namespace armazem::rocks
