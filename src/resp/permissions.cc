#include "resp/permissions.h"

#include <algorithm>
#include <utility>

#include "core/redis_names.h"

namespace armazem::resp {

std::vector<std::string> permitted_prefixes(const ApiKey* key, Needs wanted, int database, std::string_view beginning) {
  if (!missing_right(key, wanted, beginning)) return {key_prefix_of_redis_names(database, beginning)};
  std::vector<std::string> found;
  for (const Scope& scope : key->scopes) {
    if (!scope.prefix.starts_with(beginning) || missing_right(key, wanted, scope.prefix)) continue;
    found.push_back(key_prefix_of_redis_names(database, scope.prefix));
  }
  std::ranges::sort(found);
  std::vector<std::string> prefixes;
  for (std::string& prefix : found) {
    if (prefixes.empty() || !prefix.starts_with(prefixes.back())) prefixes.push_back(std::move(prefix));
  }
  return prefixes;
}

}  // namespace armazem::resp
