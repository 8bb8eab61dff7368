// Reads a dump of Redis 5 to 8 or Valkey 7 to 9, one part of one key at a time (docs/design/replacing-redis.md).
//
// It judges the records and not the version, so it reads a newer file that has nothing new. Only the end of the file
// proves, by its checksum, that the parts were right.
//
// Thread rule: one thread at a time.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/stream_members.h"
#include "redis_files/dump_format.h"
#include "redis_files/dump_part.h"
#include "redis_files/file_input.h"
#include "redis_files/packed_items.h"

namespace armazem::redis_files {

class DumpReader {
 public:
  // `in` and `losses` must outlive the reader. A string or a member of more than `value_bytes_max` is a loss.
  DumpReader(FileInput& in, Losses& losses, std::size_t value_bytes_max);

  // The part is valid until the next call. It is null after the checksum, where the input then stands. Errors:
  // data_damaged, precondition for an unknown record, and those of the input.
  [[nodiscard]] Result<const DumpPart*> next();
  // Returns the names of the modules whose own records it has passed over, with blanks between them.
  [[nodiscard]] const std::string& skipped_modules() const noexcept { return skipped_modules_; }

 private:
  // A value is a sequence of pieces. Each is one member, or a packed string of several.
  struct Layout {
    DumpType type = DumpType::string;
    Shape shape = Shape::string;
    Packing packing = Packing::none;
    bool counts_pieces = false;  // Otherwise it has one.
  };

  [[nodiscard]] const Layout* layout_of(DumpType type) const noexcept;
  // Returns false if the dump ends before another key.
  bool find_key();
  void begin_key(DumpType type);
  void check_end();
  // Returns false if there is nothing to keep.
  bool read_part();
  void read_piece();
  void read_member();
  void read_packed_members();
  // These return false after a loss.
  bool read_text(std::string& into, std::size_t bytes_max);
  bool read_packed();
  void add_member(std::string_view name, std::string_view value);
  void add_scored(std::string_view name, double score);
  void lose(std::string_view what) { losses_.add(part_.database, part_.name, what); }
  void lose_large_value();

  // These are in dump_streams.cc.
  void read_stream_node();
  void read_stream_end();
  void read_stream_group();
  void read_stream_producers();
  void add_to_stream(const StreamMember& member);

  FileInput& in_;
  Losses& losses_;
  std::size_t value_bytes_max_;
  bool is_of_valkey_ = false;
  unsigned version_ = 0;
  bool has_ended_ = false;
  Layout layout_;
  std::uint64_t pieces_left_ = 0;
  StreamId last_entry_;
  DumpPart part_;
  std::string skipped_modules_;
  // These are kept for their memory.
  std::string name_;
  std::string value_;
  std::string packed_;
};

// Call it after the checksum. It passes over the mark with which `redis-cli --rdb -` ends a dump.
[[nodiscard]] bool is_end_of_dump(FileInput& in);

}  // namespace armazem::redis_files
