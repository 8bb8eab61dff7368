// Apart from the makers this is for operators: it declares and checks the queues, and lists, replays and drops dead
// letters. All of that blocks, on a connection of its own. docs/internals/messages.md has the reasons for the queues'
// arguments.
#include "adapters/rabbitmq/rabbitmq_queue.h"

#include <algorithm>
#include <array>
#include <functional>
#include <future>
#include <numeric>
#include <span>
#include <thread>

#include "adapters/common/message_codec.h"
#include "adapters/rabbitmq/publisher.h"
#include "core/key.h"

namespace armazem {
namespace {

using rabbit::BrokerConnection;
using rabbit::text_entry;

constexpr amqp_channel_t channel = 1;
// Practically none. Each listing delivers every dead letter, and RabbitMQ 4 would drop one after 20 deliveries. It
// takes -1 for 'none', which 3.10 refuses.
constexpr std::int32_t dead_delivery_limit = 1'000'000'000;

amqp_table_entry_t number_entry(const char* name, std::int32_t value) {
  return {amqp_cstring_bytes(name), {AMQP_FIELD_KIND_I32, {.i32 = value}}};
}

Result<void> declare(BrokerConnection& connection, const std::string& queue, std::span<amqp_table_entry_t> arguments) {
  const amqp_table_t table{static_cast<int>(arguments.size()), arguments.data()};
  auto declared = connection.request(channel, "declaring queue " + queue, [&](auto* state) {
    amqp_queue_declare(state, channel, rabbit::as_bytes(queue), 0, 1, 0, 0, table);
  });
  if (declared || declared.error().code != ErrorCode::precondition) return declared;
  return fail(ErrorCode::precondition,
              "queue " + queue + " exists with other arguments (" + declared.error().message +
                  "); empty and delete it, or choose another prefix, then run `armazem migrate` again");
}

// `work(connection, queue)` for each queue, up to the first error.
template <class Work>
Result<void> for_each_queue(const RabbitmqOptions& options, const std::string& purpose, Work work) {
  rabbit::Watchdog watchdog([](MonotonicTime) {});
  auto connection = BrokerConnection::open(options, purpose, watchdog);
  if (!connection) return fail(std::move(connection.error()));
  (*connection)->open_channel(channel);
  std::vector<std::string> queues = options.partition_queues();
  queues.insert(queues.begin(), options.dead_queue());  // first, because the others name it as their target
  for (const std::string& queue : queues) {
    if (Result<void> done = work(**connection, queue); !done) return done;
  }
  (*connection)->close();
  return {};
}

// ---- dead letters

void read_headers(const amqp_basic_properties_t& properties, DeadLetter& letter) {
  if ((properties._flags & AMQP_BASIC_HEADERS_FLAG) == 0) return;
  std::string of_broker;  // only it marks a message that reached the delivery limit
  for (int i = 0; i < properties.headers.num_entries; ++i) {
    const amqp_table_entry_t& entry = properties.headers.entries[i];
    const std::string_view name = rabbit::as_text(entry.key);
    if (name == "x-armazem-time" && entry.value.kind == AMQP_FIELD_KIND_I64) {
      letter.set_aside_at_ms = static_cast<std::uint64_t>(entry.value.value.i64);
    }
    if (entry.value.kind != AMQP_FIELD_KIND_UTF8) continue;
    if (name == "x-armazem-reason") letter.reason = rabbit::as_text(entry.value.value.bytes);
    if (name == "x-armazem-detail") letter.detail = rabbit::as_text(entry.value.value.bytes);
    if (name == "x-first-death-reason") of_broker = rabbit::as_text(entry.value.value.bytes);
  }
  std::ranges::replace(of_broker, '_', '-');  // "delivery_limit" is the broker's spelling
  if (letter.reason.empty()) letter.reason = of_broker;
}

class RabbitmqDeadLetters final : public DeadLetterBox {
 public:
  explicit RabbitmqDeadLetters(const RabbitmqOptions& options) : options_(options) {}

  // Holds at most `limit` dead letters in memory.
  Result<std::vector<DeadLetter>> list(std::size_t limit) override {
    std::vector<DeadLetter> oldest;  // a heap
    const auto done = read_all([&](BrokerConnection&, std::uint64_t, DeadLetter letter) -> Result<bool> {
      oldest.push_back(std::move(letter));
      std::ranges::push_heap(oldest, std::less());
      if (oldest.size() <= limit) return true;
      std::ranges::pop_heap(oldest, std::less());
      oldest.pop_back();
      return true;
    });
    if (!done) return fail(done.error());
    std::ranges::sort_heap(oldest, std::less());
    return oldest;
  }

  // Removes a letter only when each of its mutations is confirmed. A crash in between leaves the letter and copies,
  // which `apply` makes harmless.
  std::vector<Result<void>> replay(const std::vector<DeadLetter>& letters) override {
    rabbit::RabbitPublisher publisher(options_, "replay", nullptr);
    return remove_each(letters, [&](const DeadLetter& letter) -> Result<void> {
      if (letter.mutations.empty()) {
        return fail(ErrorCode::precondition, "the message does not parse and cannot be replayed");
      }
      for (const Mutation& mutation : letter.mutations) {
        if (auto published = publish(publisher, mutation); !published) return published;
      }
      return {};
    });
  }
  std::vector<Result<void>> drop(const std::vector<DeadLetter>& letters) override {
    return remove_each(letters, [](const DeadLetter&) { return Result<void>(); });
  }

 private:
  // Reads the letters by basic.get, without removing them, until `visit(connection, delivery tag, letter)` returns
  // false or an error. They come in no order: a quorum queue delivers what was given back in another order each time.
  // The end of the connection gives back all that were not acknowledged. Until then, no other client sees them.
  template <class Visit>
  Result<void> read_all(Visit visit) {
    rabbit::Watchdog watchdog([](MonotonicTime) {});
    auto opened = BrokerConnection::open(options_, "dead-letters", watchdog);
    if (!opened) return fail(std::move(opened.error()));
    BrokerConnection& connection = **opened;
    connection.open_channel(channel);
    const std::string queue = options_.dead_queue();
    while (true) {
      std::uint64_t tag = 0;
      auto got = connection.request(channel, "reading queue " + queue, [&](auto* state) {
        const amqp_rpc_reply_t reply = amqp_basic_get(state, channel, rabbit::as_bytes(queue), 0);
        if (reply.reply_type != AMQP_RESPONSE_NORMAL || reply.reply.id != AMQP_BASIC_GET_OK_METHOD) return;
        tag = static_cast<const amqp_basic_get_ok_t*>(reply.reply.decoded)->delivery_tag;
      });
      if (!got && got.error().code == ErrorCode::precondition) {
        return fail(ErrorCode::precondition, got.error().message + "; run `armazem migrate`");
      }
      if (!got) return got;
      if (tag == 0) break;  // that was the last
      const rabbit::BrokerMessage message = connection.read_message(channel);
      if (!message) return connection.state();
      DeadLetter letter;
      letter.raw = rabbit::as_text(message->body);
      read_headers(message->properties, letter);
      if (auto mutations = decode_message(letter.raw)) letter.mutations = std::move(*mutations);
      amqp_maybe_release_buffers(connection.raw());
      const Result<bool> more = visit(connection, tag, std::move(letter));
      if (!more) return fail(more.error());
      if (!*more) break;
    }
    connection.close();  // sends the acknowledgements
    return {};
  }

  // Removes each of `letters` that is found and for which `before(letter)` succeeds.
  template <class Before>
  std::vector<Result<void>> remove_each(const std::vector<DeadLetter>& letters, Before before) {
    std::vector<Result<void>> results(letters.size(), fail(ErrorCode::invalid_argument, "it is no longer there"));
    std::vector<std::size_t> left(letters.size());
    std::iota(left.begin(), left.end(), 0U);
    const auto visit = [&](BrokerConnection& connection, std::uint64_t tag, const DeadLetter& next) -> Result<bool> {
      const auto found = std::ranges::find_if(left, [&](std::size_t i) { return letters[i].raw == next.raw; });
      if (found == left.end()) return !left.empty();
      Result<void> done = before(letters[*found]);
      if (done) {
        connection.send("acknowledging", [&](auto* state) { return amqp_basic_ack(state, channel, tag, 0); });
        done = connection.state();
      }
      // Without a confirm, the next one would only wait in vain, too.
      if (!done && done.error().code != ErrorCode::precondition) return fail(done.error());
      results[*found] = std::move(done);
      left.erase(found);
      return !left.empty();
    };
    if (const auto ended = read_all(visit); !ended) {
      for (const std::size_t place : left) results[place] = fail(ended.error());
    }
    return results;
  }

  // Blocks until the publisher is connected and the message confirmed.
  Result<void> publish(rabbit::RabbitPublisher& publisher, const Mutation& mutation) const {
    const Deadline deadline = Deadline::after(MonotonicClock::now(), options_.confirm_timeout);
    while (!publisher.health().ok && !deadline.expired(MonotonicClock::now())) {
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    const std::size_t partition = partition_of(mutation.key.text(), options_.partitions);
    const auto confirmed = std::make_shared<std::promise<Result<void>>>();
    const auto added = publisher.messages().add(
        {options_.partition_queue(partition), encode_message({&mutation, 1})}, deadline,
        [confirmed](Result<void> result, Wakeups&) { confirmed->set_value(std::move(result)); });
    return added ? confirmed->get_future().get() : added;
  }

  const RabbitmqOptions options_;
};

}  // namespace

std::vector<std::string> RabbitmqOptions::partition_queues() const {
  std::vector<std::string> queues;
  queues.reserve(partitions);
  for (std::size_t p = 0; p < partitions; ++p) queues.push_back(partition_queue(p));
  return queues;
}

Result<std::unique_ptr<QueuePublisher>> make_rabbitmq_publisher(const RabbitmqOptions& options, ReplySink& replies) {
  if (auto url = rabbit::parse_url(options.url); !url) return fail(std::move(url.error()));
  return std::make_unique<rabbit::RabbitPublisher>(options, "publisher", &replies);
}

Result<std::unique_ptr<DeadLetterBox>> make_rabbitmq_dead_letters(const RabbitmqOptions& options) {
  if (auto url = rabbit::parse_url(options.url); !url) return fail(std::move(url.error()));
  return std::make_unique<RabbitmqDeadLetters>(options);
}

Result<void> declare_topology(const RabbitmqOptions& options) {
  const std::string dead = options.dead_queue();
  std::array of_dead = {text_entry("x-queue-type", "quorum"), text_entry("x-overflow", "reject-publish"),
                        number_entry("x-delivery-limit", dead_delivery_limit)};
  std::array of_partition = {text_entry("x-queue-type", "quorum"),
                             text_entry("x-overflow", "reject-publish"),
                             text_entry("x-dead-letter-exchange", ""),
                             text_entry("x-dead-letter-routing-key", dead),
                             text_entry("x-dead-letter-strategy", "at-least-once"),
                             number_entry("x-delivery-limit", options.delivery_limit)};
  return for_each_queue(options, "migrate", [&](BrokerConnection& connection, const std::string& queue) {
    return queue == dead ? declare(connection, queue, of_dead) : declare(connection, queue, of_partition);
  });
}

Result<void> check_topology(const RabbitmqOptions& options) {
  return for_each_queue(options, "check", [](BrokerConnection& connection, const std::string& queue) -> Result<void> {
    auto found = connection.find_queue(channel, queue);
    if (found || found.error().code != ErrorCode::precondition) return found;
    return fail(ErrorCode::precondition,
                "queue " + queue + " does not exist; run `armazem migrate` (" + found.error().message + ")");
  });
}

}  // namespace armazem
