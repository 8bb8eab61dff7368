// What a server asks of its archive while it serves.
//
// Thread rule: any thread. No call waits for a sync or the network.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace armazem::archive {

inline constexpr std::string_view lag_metric = "armazem_archive_lag_seconds";
inline constexpr std::string_view lag_metric_help = "Age of the oldest write that may be missing from the archive.";

class SecondCopy {
 public:
  virtual ~SecondCopy() = default;

  // Returns what has been wrong for over a minute, or cannot pass.
  [[nodiscard]] virtual std::optional<std::string> trouble() const = 0;
  // Keeps exactly the present state. Returns the time that restores it, or nullopt if none will.
  [[nodiscard]] virtual std::optional<std::uint64_t> mark() = 0;
  // Says that the server has stopped without an error, in case the destructor has to end the process.
  virtual void note_clean_stop() noexcept {}
};

}  // namespace armazem::archive
