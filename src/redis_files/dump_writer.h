// Writes a dump in format 9, which every Redis from 5 on and every Valkey loads. It does no I/O itself.
//
// That format lacks the counters from which the lag of a stream's group follows, so the server that loads it guesses them.
//
// Thread rule: one thread at a time.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/collection.h"
#include "core/stream_members.h"
#include "redis_files/packed_items.h"

namespace armazem::redis_files {

struct DumpedKey {
  int database = 0;
  std::string name;
  std::optional<std::uint64_t> expires_at_ms;
};

class DumpWriter {
 public:
  explicit DumpWriter(ItemSizes sizes = ItemSizes::padded) : node_(sizes) {}

  void add_string(const DumpedKey& key, std::string_view value);

  // `count` members follow, or that many entries and the rest of a stream, in their order. They have about `bytes`.
  void begin_collection(const DumpedKey& key, Shape shape, std::uint64_t count, std::uint64_t bytes);
  void add_members(const Collection& members);
  // Returns false if the members were not as announced. The dump is then useless.
  [[nodiscard]] bool end_collection();

  void finish();

  [[nodiscard]] std::size_t waiting_bytes() const noexcept { return out_.size(); }
  // Returns the bytes since its last call.
  [[nodiscard]] std::string take();

 private:
  struct Consumer {
    std::uint64_t seen_ms = 0;
    std::string pending_ids;
  };
  struct Group {
    StreamId last_id;
    std::uint64_t pending_count = 0;
    std::string pending;  // These are in the form of the dump.
    std::map<std::string, Consumer> consumers;
  };

  void begin_key(const DumpedKey& key, Shape shape);
  void add_to_stream(const StreamMember& member);
  void add_entry(const StreamEntry& entry);
  void end_stream();

  std::string out_ = "REDIS0009";
  std::uint64_t checksum_ = 0;
  std::optional<int> database_;
  Shape shape_ = Shape::string;
  std::uint64_t announced_ = 0;
  std::uint64_t added_ = 0;
  bool is_damaged_ = false;

  // These belong to the stream that is being written.
  std::uint64_t node_entries_ = 1;
  StreamId node_id_;
  std::vector<std::string> node_names_;
  ListpackWriter node_;
  StreamId last_id_;
  std::map<std::string, Group> groups_;
};

}  // namespace armazem::redis_files
