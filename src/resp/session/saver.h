// Writes the dump for SAVE and BGSAVE. Only `armazem redis-server` has one.
//
// Thread rule: any thread. No call blocks.
#pragma once

#include <cstdint>
#include <string>

namespace armazem::resp {

class Saver {
 public:
  struct State {
    std::string folder;
    std::string file_name;
    bool is_saving = false;
    std::uint64_t saves = 0;  // This many have succeeded.
    std::uint64_t saved_at_seconds = 0;  // Without a dump, it is the time of the start, as in Redis.
    std::int64_t last_duration_seconds = -1;
    std::string last_error = {};  // It is empty after a success.
  };

  virtual ~Saver() = default;
  // Returns false if one is being written. The dump has every write that was answered before this call.
  virtual bool begin() = 0;
  [[nodiscard]] virtual State state() const = 0;
};

}  // namespace armazem::resp
