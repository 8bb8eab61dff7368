// All that one decided batch will make durable and visible: records, entries of the index and the change log, and events.
//
// Thread rule: the strand fills it. After Committer::commit, its operations stay as they are until its ticket has ended.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "adapters/common/feed_events.h"
#include "adapters/rocksdb/commit/batch_clock.h"
#include "adapters/rocksdb/engine.h"

namespace armazem::rocks {

class StagedBatch final : public ChangeSink {
 public:
  // Makes it empty. Its changes will follow that position of the change log.
  void begin(const Engine& engine, std::uint64_t newest_change);
  // Stages the last entry of the change log. Nothing may be added afterwards.
  void finish() { stage_chunk(); }

  // The value is `head` followed by `bytes`.
  void put(FamilyIndex family, std::string_view key, std::string_view head = {}, std::string_view bytes = {});
  void remove(FamilyIndex family, std::string_view key) { operations.Delete(engine_->families[family], key); }
  // Call it if the batch changes the removed ranges. Readers look for them from now on.
  void note_removals() noexcept;

  void add_change(std::string_view key, const Record& record, std::string_view bytes) override;
  void add_expiry(std::string_view key, const Version& version, std::uint64_t expired_at_ms) override;
  void add_message(const ChannelMessage& message) override { events.add(event_of_message(message)); }

  [[nodiscard]] std::size_t bytes() const noexcept { return operations.GetDataSize() + events.text_bytes(); }
  [[nodiscard]] std::uint64_t newest_change() const noexcept { return newest_change_; }
  [[nodiscard]] bool has_removals() const noexcept { return has_removals_; }

  rocksdb::WriteBatch operations;
  FeedEvents events;
  std::uint64_t garbage_bytes = 0;  // It deletes this much from `records`.
  BatchClock::InProgress in_progress;

 private:
  void stage_chunk() { newest_change_ = chunk_.stage(*engine_, operations, newest_change_); }

  const Engine* engine_ = nullptr;
  ChangeChunk chunk_;
  std::uint64_t newest_change_ = 0;
  bool has_removals_ = false;
};

}  // namespace armazem::rocks
