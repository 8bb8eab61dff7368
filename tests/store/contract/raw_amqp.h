// A bare client of the broker, for what ours never does: foreign bytes, queues with other arguments, deleting one
// queue.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "adapters/rabbitmq/connection.h"
#include "support/delete_queues.h"

namespace armazem::test {

class RawAmqp {
 public:
  explicit RawAmqp(const RabbitmqOptions& options) {
    connection_ = rabbit::BrokerConnection::open(options, "test", watchdog_).value();
    connection_->open_channel(1);
    EXPECT_FALSE(connection_->lost());
  }

  // Confirmed, so that the message is there when this returns.
  void publish(const std::string& queue, const std::string& body) {
    expect([](auto* state) { amqp_confirm_select(state, 1); });
    amqp_basic_publish(raw(), 1, amqp_empty_bytes, rabbit::as_bytes(queue), 1, 0, nullptr, rabbit::as_bytes(body));
    amqp_frame_t frame;
    EXPECT_EQ(amqp_simple_wait_frame(raw(), &frame), AMQP_STATUS_OK);
    EXPECT_EQ(frame.payload.method.id, AMQP_BASIC_ACK_METHOD);
  }
  void delete_queue(const std::string& queue) {
    expect([&](auto* state) { amqp_queue_delete(state, 1, rabbit::as_bytes(queue), 0, 0); });
  }
  void declare_plain(const std::string& queue) {
    expect([&](auto* state) { amqp_queue_declare(state, 1, rabbit::as_bytes(queue), 0, 1, 0, 0, amqp_empty_table); });
  }

 private:
  template <class Call>
  void expect(Call call) {
    const Result<void> done = connection_->request(1, "test", call);
    EXPECT_TRUE(done.has_value()) << done.error().message;
  }
  [[nodiscard]] amqp_connection_state_t raw() const { return connection_->raw(); }
  rabbit::Watchdog watchdog_{[](MonotonicTime) {}};
  std::unique_ptr<rabbit::BrokerConnection> connection_;
};

}  // namespace armazem::test
