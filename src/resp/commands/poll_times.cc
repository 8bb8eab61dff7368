#include "resp/commands/poll_times.h"

#include <algorithm>
#include <string>

#include "core/byte_codec.h"
#include "io/sha256.h"
#include "resp/limits.h"

namespace armazem::resp {
namespace {

constexpr std::size_t poll_digest_bytes = 16;
constexpr std::uint64_t poll_day_ms = std::uint64_t{24} * 60 * 60 * 1000;
constexpr std::uint64_t poll_time_days = 30;

bool needs_no_renewal(const Call& call, std::uint64_t seen_ms) noexcept {
  return seen_ms + consumer_time_lag_ms_max > call.view.now_ms();
}

std::size_t open_poll_time(Call& call, const StreamConsumer& consumer, std::size_t key) {
  std::string names;
  put_text(names, call.view.key_at(call.key(key)).text());
  put_text(names, consumer.group);
  put_text(names, consumer.name);
  return call.view.open(Key::internal(std::string("poll ").append(io::sha256(names).data(), poll_digest_bytes)));
}

}  // namespace

std::uint64_t last_seen_ms(Call& call, const StreamConsumer& consumer, std::size_t key) {
  if (needs_no_renewal(call, consumer.seen_ms)) return consumer.seen_ms;
  return std::max(consumer.seen_ms, get_u64(call.view.get(open_poll_time(call, consumer, key)).bytes));
}

void note_empty_poll(Call& call, const StreamConsumer& consumer, std::size_t key) {
  if (needs_no_renewal(call, consumer.seen_ms)) return;
  const std::size_t record = open_poll_time(call, consumer, key);
  if (!call.spend() || needs_no_renewal(call, get_u64(call.view.get(record).bytes))) return;
  Value time;
  put_u64(time.bytes, call.view.now_ms());
  // With whole days, the record seldom moves in the sweep's index.
  const std::uint64_t expires_at_ms = (call.view.now_ms() / poll_day_ms + poll_time_days + 1) * poll_day_ms;
  call.view.put(record, std::move(time), expires_at_ms, Call::Write::replacement);
}

}  // namespace armazem::resp
