#include "resp/commands/poll_times.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

#include "core/byte_codec.h"
#include "io/sha256.h"
#include "resp/limits.h"

namespace armazem::resp {
namespace {

constexpr std::size_t poll_digest_bytes = 16;
constexpr std::uint64_t poll_day_ms = std::uint64_t{24} * 60 * 60 * 1000;
constexpr std::uint64_t poll_time_days = 30;
constexpr std::uint64_t poll_records_per_group = 1'024;
constexpr std::size_t poll_entries_max = 1'024;
// An entry has the consumer's digest, and then its time.
constexpr std::size_t poll_entry_bytes = 2 * sizeof(std::uint64_t);

bool needs_no_renewal(const Call& call, std::uint64_t seen_ms) noexcept {
  return seen_ms + consumer_time_lag_ms_max > call.view.now_ms();
}

std::size_t open_poll_record(Call& call, std::size_t key, std::string_view group, std::uint64_t number) {
  std::string names;
  put_text(names, call.view.key_at(call.key(key)).text());
  put_text(names, group);
  put_u64(names, number);
  return call.view.open(Key::internal(std::string("poll ").append(io::sha256(names).data(), poll_digest_bytes)));
}

// One consumer's place in the record that it shares. The newest entry of a record is its last.
class PollEntry {
 public:
  PollEntry(Call& call, const StreamConsumer& consumer, std::size_t key)
      : call_(call),
        digest_(get_u64(std::string_view(io::sha256(consumer.name).data(), sizeof digest_))),
        record_(open_poll_record(call, key, consumer.group, digest_ % poll_records_per_group)) {}

  // Returns 0 if the consumer has no entry.
  [[nodiscard]] std::uint64_t time_ms() const {
    const std::string_view entries = call_.view.get(record_).bytes;
    const std::optional<std::size_t> at = offset_in(entries);
    return at ? get_u64(entries.substr(*at + sizeof digest_)) : 0;
  }

  void renew() {
    Value record;
    record.bytes = call_.view.get(record_).bytes;
    if (const std::optional<std::size_t> at = offset_in(record.bytes)) record.bytes.erase(*at, poll_entry_bytes);
    if (record.bytes.size() >= poll_entries_max * poll_entry_bytes) record.bytes.erase(0, poll_entry_bytes);
    const std::uint64_t now_ms = call_.view.now_ms();
    put_u64(record.bytes, digest_);
    put_u64(record.bytes, now_ms);
    // With whole days, the record seldom moves in the sweep's index.
    const std::uint64_t expires_at_ms = (now_ms / poll_day_ms + poll_time_days + 1) * poll_day_ms;
    call_.view.put(record_, std::move(record), expires_at_ms, Call::Write::replacement);
  }

 private:
  [[nodiscard]] std::optional<std::size_t> offset_in(std::string_view entries) const noexcept {
    for (std::size_t at = 0; at + poll_entry_bytes <= entries.size(); at += poll_entry_bytes) {
      if (get_u64(entries.substr(at)) == digest_) return at;
    }
    return std::nullopt;
  }

  Call& call_;
  std::uint64_t digest_;
  std::size_t record_;
};

}  // namespace

std::uint64_t last_seen_ms(Call& call, const StreamConsumer& consumer, std::size_t key) {
  if (needs_no_renewal(call, consumer.seen_ms)) return consumer.seen_ms;
  return std::max(consumer.seen_ms, PollEntry(call, consumer, key).time_ms());
}

void note_empty_poll(Call& call, const StreamConsumer& consumer, std::size_t key) {
  if (needs_no_renewal(call, consumer.seen_ms)) return;
  PollEntry entry(call, consumer, key);
  if (call.spend() && !needs_no_renewal(call, entry.time_ms())) entry.renew();
}

}  // namespace armazem::resp
