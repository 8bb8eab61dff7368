// The Queue port on RabbitMQ quorum queues. docs/internals/messages.md describes queues, messages and connections.
//
// The makers check the URL and nothing else. While the broker is unavailable they succeed, keep trying to connect,
// and `health` says so. librabbitmq blocks, so each connection has a thread of its own:
//   publisher  one that publishes, one that takes replies
//   consumer   one that takes deliveries and acknowledges, one that sends replies and dead letters
// A further thread keeps deadlines and cuts a connection on which a library call hangs.
//
// Thread rule: makers, declare and check from any thread, they block; the objects as their ports say.
#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "ports/queue.h"

namespace armazem {

struct RabbitmqOptions {
  std::string url;  // amqp://user:password@host1:port1,host2:port2/vhost?cacert=file
  std::string prefix = "store-events.";  // queues are <prefix>0 … <prefix>N-1 and <prefix>dead
  std::size_t partitions = 1;

  // Messages of one publisher, or dead letters of one consumer, that wait for their confirm. Beyond it, `overloaded`.
  std::size_t unconfirmed_messages_max = 1'024;
  std::size_t unconfirmed_bytes_max = std::size_t{64} << 20;
  // Deliveries of one message before the broker makes it a dead letter. High, because a crash or a lost connection of a
  // worker counts one for everything that it held.
  int delivery_limit = 200;

  std::chrono::milliseconds connect_timeout{3'000};  // per host: TCP, TLS and login each
  std::chrono::milliseconds rpc_timeout{10'000};  // an answer of the broker; quorum queues wait for an election
  std::chrono::milliseconds send_timeout{3'000};  // a socket that takes no bytes is cut after that
  std::chrono::milliseconds confirm_timeout{10'000};  // without the oldest confirm the connection is given up
  std::chrono::milliseconds probe_interval{3'000};  // between two looks at the queues
  // Between a consumer's searches for partitions beyond its own. Each makes the broker log an error.
  std::chrono::milliseconds find_queues_interval{600'000};
  std::chrono::milliseconds close_timeout{2'000};  // for confirms still expected when an object is destroyed

  [[nodiscard]] std::string partition_queue(std::size_t partition) const { return prefix + std::to_string(partition); }
  [[nodiscard]] std::vector<std::string> partition_queues() const;
  [[nodiscard]] std::string dead_queue() const { return prefix + "dead"; }
};

// invalid_argument: the URL is wrong. `replies` must outlive the publisher.
[[nodiscard]] Result<std::unique_ptr<QueuePublisher>> make_rabbitmq_publisher(const RabbitmqOptions& options,
                                                                              ReplySink& replies);
[[nodiscard]] Result<std::unique_ptr<QueueConsumer>> make_rabbitmq_consumer(const RabbitmqOptions& options);
// Connects anew for each call.
[[nodiscard]] Result<std::unique_ptr<DeadLetterBox>> make_rabbitmq_dead_letters(const RabbitmqOptions& options);

// Makes the queues, or finds them as they should be. unavailable: no broker answers. precondition: a queue exists with
// other arguments (the message names it and the difference).
[[nodiscard]] Result<void> declare_topology(const RabbitmqOptions& options);
// unavailable: no broker answers. precondition: a queue is missing.
[[nodiscard]] Result<void> check_topology(const RabbitmqOptions& options);

}  // namespace armazem
