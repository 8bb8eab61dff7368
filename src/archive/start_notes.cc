#include "archive/start_notes.h"

namespace armazem::archive {

bool StartNotes::lead_to(const std::vector<ArchiveSource::Start>& starts, std::uint64_t position) const {
  std::set<std::uint64_t> unseen = names;
  for (const ArchiveSource::Start& start : starts) {
    if (unseen.empty()) return start.position >= position;
    unseen.erase(start.name);
  }
  return unseen.empty();
}

void StartNotes::follow(const std::vector<ArchiveSource::Start>& starts) {
  const std::uint64_t name = starts.back().name;
  if (names.size() == 1 && names.contains(name)) return;
  save(name);
  names = {name};
}

}  // namespace armazem::archive
