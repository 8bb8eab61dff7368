// Ties the outbox to one history of the store.
//
// The outbox notes the start whose writes it packs, as the name of a file. So a backup that is unpacked over it can add a
// note, but cannot overwrite one. The outbox continues only a store that has had every noted start, and no later one before
// the position of the newest object.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <vector>

#include "ports/archive_source.h"

namespace armazem::archive {

struct StartNotes {
  std::set<std::uint64_t> names{0};  // An outbox without a note has the time before the first recorded start.
  // It durably replaces all notes. If it fails, the next start finds that the outbox does not lead to the store.
  std::function<void(std::uint64_t)> save = [](std::uint64_t /*name*/) {};

  [[nodiscard]] bool lead_to(const std::vector<ArchiveSource::Start>& starts, std::uint64_t position) const;
  // Call it before an object gets writes of the last of these starts.
  void follow(const std::vector<ArchiveSource::Start>& starts);
};

}  // namespace armazem::archive
