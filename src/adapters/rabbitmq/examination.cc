#include "adapters/rabbitmq/examination.h"

#include "adapters/common/server_version.h"
#include "adapters/rabbitmq/connection.h"
#include "core/text.h"
#include "io/passwords.h"

namespace armazem {
namespace rabbit {
namespace {

constexpr ServerVersion broker_version_min{3, 10, 0};
constexpr ServerVersion broker_version_advised{4, 3, 3};
constexpr const char* permissions_advice = "Give the user the permissions of docs/cluster/own-servers.md";

std::string encoded_url_part(std::string_view text) {
  std::string encoded;
  for (const char& c : text) {
    encoded += '%';
    append_hex(encoded, {&c, 1});
  }
  return encoded;
}

// A connection chooses among the hosts of its URL.
std::string url_of_host(const BrokerUrl& url, const io::HostPort& host) {
  return (url.tls ? "amqps://" : "amqp://") + encoded_url_part(url.user) + ":" + encoded_url_part(url.password) + "@" +
         host.text() + "/" + encoded_url_part(url.path) + (url.tls ? "?cacert=" + encoded_url_part(url.cacert) : "");
}

std::string broker_version(const BrokerConnection& connection) {
  const amqp_table_t* const properties = amqp_get_server_properties(connection.raw());
  for (int i = 0; i < properties->num_entries; ++i) {
    const amqp_table_entry_t& entry = properties->entries[i];
    if (as_text(entry.key) == "version" && entry.value.kind == AMQP_FIELD_KIND_UTF8) {
      return std::string(as_text(entry.value.value.bytes));
    }
  }
  return "";
}

void judge_broker_version(const BrokerConnection& connection, Findings& findings) {
  const std::string text = broker_version(connection);
  const ServerVersion version = parse_server_version(text);
  const std::string is = connection.host() + " is RabbitMQ " + text;
  const std::string advice = "Use 4.3.3 or later in production";
  if (version < broker_version_min) {
    findings.warning("version", is + ", which is not supported", advice);
  } else if (version == ServerVersion{4, 2, 6} || version == ServerVersion{4, 3, 0}) {
    findings.warning("version", is + ", which demands the permission 'configure' to look for a queue", advice);
  } else if (version < broker_version_advised) {
    findings.note("version", is + ", which lacks fixes for rare losses of confirmed messages", advice);
  } else {
    findings.ok("version", is);
  }
}

bool says(const Result<void>& done, std::string_view words) { return !done && done.error().message.contains(words); }

// The checks that one connection can make for the whole broker.
class QueueExamination {
 public:
  QueueExamination(BrokerConnection& connection, Findings& findings) : connection_(connection), findings_(findings) {}

  void run() {
    const RabbitmqOptions& options = connection_.options();
    bool all_fit = true;
    std::vector<std::string> queues = options.partition_queues();
    queues.push_back(options.dead_queue());
    for (const std::string& queue : queues) {
      const bool fits = check_queue(queue, queue == options.dead_queue());
      all_fit = all_fit && fits;
    }
    if (all_fit) check_arguments();
    check_replies();
    check_publishing();  // last, because a broker with an alarm reads nothing after it
    if (connection_.lost()) {
      findings_.problem("connection", connection_.state().error().message,
                        "Look for the cause in the broker's log; a quorum queue needs most of its nodes");
    }
  }

 private:
  // A refusal closes the channel.
  void use_open_channel() {
    if (channel_is_open_) return;
    connection_.open_channel(++channel_);
    channel_is_open_ = true;
  }
  template <class Call>
  Result<void> request(const std::string& what, Call call) {
    use_open_channel();
    Result<void> done = connection_.request(channel_, what, call);
    channel_is_open_ = done.has_value();
    return done;
  }

  void report_refusal(std::string_view check, const Result<void>& done) {
    if (connection_.lost()) return;  // reported once, at the end
    if (says(done, "ACCESS_REFUSED")) return findings_.problem("permissions", done.error().message, permissions_advice);
    findings_.problem(check, done.error().message, "Look for the cause in the broker's log");
  }

  // True if it exists and is a quorum queue.
  bool check_queue(const std::string& queue, bool of_dead_letters) {
    std::uint32_t messages = 0;
    std::uint32_t consumers = 0;
    const Result<void> found = request("looking for queue " + queue, [&](auto* state) {
      const auto* const answer = amqp_queue_declare(state, channel_, as_bytes(queue), 1, 1, 0, 0, amqp_empty_table);
      if (answer == nullptr) return;
      messages = answer->message_count;
      consumers = answer->consumer_count;
    });
    if (says(found, "no queue")) {
      findings_.problem("queues", queue + " does not exist", "Run 'armazem migrate' with the same --queue-partitions");
      return false;
    }
    if (!found) {
      report_refusal("queues", found);
      return false;
    }
    const std::string waiting = "; messages that wait: " + std::to_string(messages);
    if (of_dead_letters && messages > 0) {
      findings_.warning("dead-letters", "acknowledged writes could not be applied" + waiting,
                        "See 'armazem deadletters list', then replay or drop them");
    } else if (of_dead_letters) {
      findings_.ok("dead-letters", "none");
    } else if (consumers == 0) {
      findings_.warning("workers", "no worker takes the writes in " + queue + waiting,
                        "Start 'armazem worker' with the same --queue");
    } else {
      findings_.ok("workers", std::to_string(consumers) + " on " + queue + waiting);
    }
    return check_type(queue);
  }

  // AMQP has no question for the type. But only streams accept a consumer with an offset, and the refusal names the
  // type. It needs only the permission to read, which it checks on the way.
  bool check_type(const std::string& queue) {
    // If the consumer is accepted, it gets one message, which it never acknowledges.
    Result<void> done = request("limiting deliveries", [&](auto* state) { amqp_basic_qos(state, channel_, 0, 1, 0); });
    amqp_table_entry_t offset = text_entry("x-stream-offset", "next");
    if (done) {
      done = request("reading queue " + queue, [&](auto* state) {
        amqp_basic_consume(state, channel_, as_bytes(queue), amqp_empty_bytes, 0, 0, 0, amqp_table_t{1, &offset});
      });
    }
    if (says(done, "rabbit_quorum_queue")) {
      findings_.ok("queue-type", queue + " is a quorum queue");
      return true;
    }
    if (!done && !says(done, "rabbit_classic_queue")) {
      report_refusal("queue-type", done);
      return false;
    }
    findings_.problem("queue-type",
                      queue + (done ? " is a stream or of an unknown type" : " is a classic queue") +
                          "; only a quorum queue keeps acknowledged writes as promised",
                      "Empty and delete it, then run 'armazem migrate'");
    if (done) {
      (void)request("closing a channel", [&](auto* state) { amqp_channel_close(state, channel_, AMQP_REPLY_SUCCESS); });
      channel_is_open_ = false;
    }
    return false;
  }

  // Declaring queues that exist only compares them.
  void check_arguments() {
    const Result<void> declared = declare_topology(connection_.options());
    may_declare_ = declared.has_value();
    if (declared) return findings_.ok("queues", "they have the arguments that 'armazem migrate' gives them");
    if (says(declared, "ACCESS_REFUSED")) {
      return findings_.note("queues", "this user may not compare their arguments", "'armazem migrate' does");
    }
    const bool differs = declared.error().code == ErrorCode::precondition;
    const std::string& message = declared.error().message;
    findings_.problem("queues", message.substr(0, message.find("; empty and delete")),
                      differs ? "Empty and delete it, then run 'armazem migrate'" : "Look at the broker's log");
  }

  // The queue ends with this connection.
  void check_replies() {
    std::string queue;
    Result<void> done = request("making a queue for replies", [&](auto* state) {
      const auto* const made = amqp_queue_declare(state, channel_, amqp_empty_bytes, 0, 0, 1, 1, amqp_empty_table);
      if (made != nullptr) queue = as_text(made->queue);
    });
    if (done) {
      done = request("reading replies", [&](auto* state) {
        amqp_basic_consume(state, channel_, as_bytes(queue), amqp_empty_bytes, 0, 1, 1, amqp_empty_table);
      });
    }
    if (may_declare_ && says(done, "ACCESS_REFUSED")) {
      return findings_.problem("permissions", "the user may declare the queues, but not receive replies",
                               "Use it only for 'armazem migrate'. Servers and workers need the other user of "
                               "docs/cluster/own-servers.md");
    }
    if (!done) return report_refusal("permissions", done);
    findings_.ok("permissions", "the user may receive replies");
  }

  // No queue has an empty name, so the broker drops this message.
  void check_publishing() {
    Result<void> done = request("asking for confirms", [&](auto* state) { amqp_confirm_select(state, channel_); });
    if (!done) return report_refusal("permissions", done);
    connection_.send("publishing", [&](auto* state) {
      return amqp_basic_publish(state, channel_, amqp_empty_bytes, amqp_empty_bytes, 0, 0, nullptr, as_bytes("doctor"));
    });
    done = await_confirm();
    if (connection_.blocked()) {
      return findings_.problem("alarm", "the broker takes no messages: " + *connection_.blocked(),
                               "Give it more memory or disk space");
    }
    if (!done) return report_refusal("permissions", done);
    findings_.ok("permissions", "the user may publish");
  }

  // Also ends when the broker blocks the connection.
  Result<void> await_confirm() {
    const Deadline deadline = Deadline::after(MonotonicClock::now(), connection_.options().rpc_timeout);
    PollWakeup never;
    while (!connection_.lost()) {
      const std::optional<amqp_frame_t> frame = connection_.next_frame();
      if (connection_.blocked()) break;
      if (!frame) {
        if (deadline.expired(MonotonicClock::now())) connection_.lose("publishing: no confirm in time");
        connection_.wait(never, BrokerLink::wait_max, false);
        continue;
      }
      if (frame->channel != channel_ || frame->frame_type != AMQP_FRAME_METHOD) continue;
      const amqp_method_t& method = frame->payload.method;
      if (method.id == AMQP_BASIC_ACK_METHOD) break;
      if (method.id != AMQP_CHANNEL_CLOSE_METHOD) continue;
      const std::string why = close_text<amqp_channel_close_t>(method);
      connection_.confirm_channel_close(channel_);
      return fail(ErrorCode::unavailable, "publishing: " + why);
    }
    return connection_.state();
  }

  BrokerConnection& connection_;
  Findings& findings_;
  amqp_channel_t channel_ = 0;
  bool channel_is_open_ = false;
  bool may_declare_ = false;
};

}  // namespace
}  // namespace rabbit

Result<Findings> examine_rabbitmq(const RabbitmqOptions& options, std::chrono::milliseconds timeout) {
  const Result<rabbit::BrokerUrl> url = rabbit::parse_url(options.url);
  if (!url) return fail(url.error());
  RabbitmqOptions of_host = options;
  of_host.connect_timeout = timeout;
  of_host.rpc_timeout = timeout;
  of_host.send_timeout = timeout;
  rabbit::Watchdog watchdog([](MonotonicTime) {});
  Findings findings;
  std::vector<std::string> failures;
  bool examined = false;
  for (const io::HostPort& host : url->hosts) {
    of_host.url = rabbit::url_of_host(*url, host);
    const auto connection = rabbit::BrokerConnection::open(of_host, "doctor", watchdog);
    if (!connection) {
      const std::string& why = connection.error().message;
      failures.push_back(io::may_hold_password(url->path) ? io::without_password(why, options.url) : why);
      continue;
    }
    findings.ok("connection", host.text());
    rabbit::judge_broker_version(**connection, findings);
    if (!std::exchange(examined, true)) rabbit::QueueExamination(**connection, findings).run();
    (*connection)->close();
  }
  for (std::string& failure : failures) {
    findings.add(examined ? Severity::warning : Severity::problem, "connection", std::move(failure),
                 "Check that the broker runs, and the address, user, password and virtual host in --queue");
  }
  return findings;
}

Result<BrokerLogin> rabbitmq_login(const RabbitmqOptions& options) {
  const Result<rabbit::BrokerUrl> url = rabbit::parse_url(options.url);
  if (!url) return fail(url.error());
  return BrokerLogin{url->user, url->password};
}

}  // namespace armazem
