#include "app/drivers.h"

namespace armazem {

std::unexpected<Error> without_drivers(const std::string& what) {
  return fail(ErrorCode::invalid_argument,
              what +
                  " is for a cluster, and this program was built without the drivers for PostgreSQL, Redis and "
                  "RabbitMQ. Use the embedded store, or build it with -DARMAZEM_CLUSTER_DRIVERS=ON");
}

Result<void> check_drivers(Command command, const Settings& settings) {
  constexpr bool has_drivers = ARMAZEM_CLUSTER_DRIVERS != 0;
  if (has_drivers) return {};
  if (command == Command::worker) return without_drivers("'worker'");
  if (command == Command::migrate) return without_drivers("'migrate'");
  if (command == Command::dead_letters) return without_drivers("'deadletters'");
  if (settings.store == StoreKind::sql) return without_drivers("--store with a URL");
  if (!settings.cache_url.empty()) return without_drivers("--cache");
  if (settings.has_queue()) return without_drivers("--queue");
  return {};
}

}  // namespace armazem
