// The keys that one run of a tracking connection has read and written, also inside its scripts.
//
// Thread rule: that of its run.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "resp/commands/call.h"

namespace armazem::resp {

class KeyLog {
 public:
  struct Write {
    std::string key;
    std::optional<Version> version;  // If it is set, the feed's event with this version stands for no other write.
  };

  // The budget has counted the run's own keys. Its scripts may add a limited number.
  explicit KeyLog(const Transaction& run) noexcept;

  void begin_pass() noexcept;
  void begin_step(bool tracks_reads) noexcept { tracks_reads_ = tracks_reads; }
  // Call it after each command that is no script itself.
  void note(const Call& call);
  void note_commit(const TransactionView& view);

  std::vector<std::string> reads;
  std::vector<Write> writes;  // Some may be missing. The feed has them all.
  bool lacks_reads = false;

 private:
  struct Uncommitted {
    std::size_t write;
    std::size_t key_in_view;
  };

  [[nodiscard]] bool takes(const std::string& key) noexcept;
  void note_write(const Call& call, std::size_t key);

  const std::size_t bytes_max_;
  std::size_t bytes_ = 0;
  bool tracks_reads_ = false;
  std::vector<Uncommitted> uncommitted_;
};

}  // namespace armazem::resp
