// Writes the dump for SAVE and BGSAVE. Only `armazem redis-server` has one.
//
// Thread rule: any thread. No call blocks.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

namespace armazem::resp {

class Saver {
 public:
  struct State {
    std::string folder;
    std::string file_name;
    bool writes_log = false;  // The server was started with appendonly yes.
    bool is_saving = false;
    std::uint64_t saves = 0;  // This many have succeeded.
    std::uint64_t saved_at_seconds = 0;  // Without a dump, it is the time of the start, as in Redis.
    std::int64_t last_duration_seconds = -1;
    bool has_last_failed = false;
  };

  // From `writing` on, no later write enters the dump.
  enum class Stage : std::uint8_t { starting, writing, saved, failed };

  struct Progress {
    std::atomic<Stage> stage{Stage::starting};
    std::string error;  // Read it only at the stage `failed`.
  };

  virtual ~Saver() = default;
  // Returns null if one is being written. The dump has every write that was answered before this call.
  virtual std::shared_ptr<const Progress> begin() = 0;
  [[nodiscard]] virtual State state() const = 0;
};

}  // namespace armazem::resp
