// Linked in place of the adapters for Redis, RabbitMQ and PostgreSQL when their drivers are left out. `check_drivers`
// refuses their settings first, so the rest of the program is the same in both builds.
#include "adapters/postgres/examination.h"
#include "adapters/rabbitmq/examination.h"
#include "adapters/rabbitmq/rabbitmq_queue.h"
#include "adapters/redis/examination.h"
#include "adapters/redis/redis_cache.h"
#include "app/drivers.h"

namespace armazem {

Result<RedisOptions> parse_redis_url(std::string_view) { return without_drivers("Redis"); }

// NOLINTNEXTLINE(performance-unnecessary-value-param): as the adapter declares it
Result<std::unique_ptr<Cache>> make_redis_cache(RedisOptions, io::LoopGroup&, const TimeSource&) {
  return without_drivers("Redis");
}

Result<std::unique_ptr<QueuePublisher>> make_rabbitmq_publisher(const RabbitmqOptions&, ReplySink&) {
  return without_drivers("RabbitMQ");
}

Result<std::unique_ptr<QueueConsumer>> make_rabbitmq_consumer(const RabbitmqOptions&) {
  return without_drivers("RabbitMQ");
}

Result<std::unique_ptr<DeadLetterBox>> make_rabbitmq_dead_letters(const RabbitmqOptions&) {
  return without_drivers("RabbitMQ");
}

Result<void> declare_topology(const RabbitmqOptions&) { return without_drivers("RabbitMQ"); }
Result<void> check_topology(const RabbitmqOptions&) { return without_drivers("RabbitMQ"); }

Result<Findings> examine_postgres(const PostgresOptions&, const TimeSource&, std::chrono::milliseconds) {
  return without_drivers("PostgreSQL");
}

Result<Findings> examine_postgres_standbys(const PostgresOptions&, bool, std::chrono::milliseconds,
                                           const std::stop_token&) {
  return without_drivers("PostgreSQL");
}

Result<BrokerLogin> rabbitmq_login(const RabbitmqOptions&) { return without_drivers("RabbitMQ"); }

Result<Findings> examine_redis(const std::string&, std::chrono::milliseconds) { return without_drivers("Redis"); }

Result<Findings> examine_rabbitmq(const RabbitmqOptions&, std::chrono::milliseconds) {
  return without_drivers("RabbitMQ");
}

}  // namespace armazem
