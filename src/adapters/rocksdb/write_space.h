// What the writer may ask about the room on the disk. Database answers it; this part gives no access to the data.
//
// Thread rule: the writer's strand, after Committer::admit.
#pragma once

#include <chrono>
#include <cstdint>

#include "adapters/rocksdb/disk_space.h"

namespace armazem::rocks {

// A batch is written to the log, and later to a table.
inline constexpr std::uint64_t copies_on_disk = 2;

enum class Room : std::uint8_t {
  granted,
  coming,  // RocksDB holds space that it will soon free.
  refused,
};

class WriteSpace {
 public:
  static constexpr std::chrono::milliseconds room_poll{10};

  [[nodiscard]] virtual const DiskSpace& disk() const noexcept = 0;
  // Close to the reserve, it waits for the end of a flush. Until then, the data takes room both in a log and in a table.
  // All calls together wait only briefly for one flush, because a worker that times out loses the job that it is moving.
  virtual void wait_for_flush() = 0;
  [[nodiscard]] virtual Room room_for(std::uint64_t bytes) = 0;
  // Waits while the room is coming, and returns whether it is granted.
  [[nodiscard]] virtual bool wait_for_room(std::uint64_t bytes, Deadline deadline) = 0;
  // See Store::last_lack_of_room.
  virtual void note_refusal(std::uint64_t writable_bytes) noexcept = 0;

 protected:
  ~WriteSpace() = default;
};

}  // namespace armazem::rocks
