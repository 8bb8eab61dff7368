// What `armazem doctor` says about the paged collections of a store.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "adapters/common/findings.h"
#include "collections/tree_check.h"
#include "core/text.h"

namespace armazem {

inline constexpr std::string_view collections_check = "collections";
// The check reads every key, so it gets half of the time that the doctor has for a tier.
inline constexpr int timeouts_for_collections = 6;

// `report` is nullopt if the time ran out.
inline void add_tree_findings(const std::optional<TreeReport>& report, Findings& findings) {
  if (!report) {
    return findings.note(
        collections_check, "not checked, because the store is too large to read in time",
        "Raise --timeout; this check may take " + std::to_string(timeouts_for_collections) + " times as long");
  }
  constexpr std::size_t shown_key_bytes = 200;
  for (const TreeReport::Damage& damage : report->damage) {
    const std::string name = Key::is_internal(damage.key)
                                 ? "an unfinished import"
                                 : "'" + std::string(utf8_prefix(damage.key, shown_key_bytes)) + "'";
    findings.problem(collections_check, name + " is damaged: " + damage.what,
                     "Delete the key and import it from an export, or restore a backup");
  }
  if (const std::uint64_t more = report->damaged_collections - report->damage.size(); more > 0) {
    findings.problem(collections_check, "further damaged collections: " + std::to_string(more), "Restore a backup");
  }
  if (report->pages_without_owner > 0) {
    findings.warning(
        collections_check,
        "pages that no collection owns, and that will never be removed: " + std::to_string(report->pages_without_owner),
        "They only take space. An export and an import into a new store leave them behind");
  } else if (report->damaged_collections == 0) {
    findings.ok(collections_check, "paged collections: " + std::to_string(report->collections) +
                                       ", pages: " + std::to_string(report->pages) +
                                       ", waiting for their removal: " + std::to_string(report->dropped_pages));
  }
}

}  // namespace armazem
