#include "cli/import/redis_stream_reader.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "cli/import/redis_outline.h"

namespace armazem::cli {
namespace {

constexpr std::size_t stream_part_bytes = std::size_t{256} << 10;
constexpr std::uint64_t pending_at_once = 2'000;

}  // namespace

RedisStreamReader::RedisStreamReader(RedisConnection& redis, std::string key, std::uint64_t entries_at_once,
                                     std::size_t answer_bytes_max)
    : redis_(redis), key_(std::move(key)), answer_bytes_max_(answer_bytes_max), entries_at_once_(entries_at_once) {}

Task<RedisAnswer> RedisStreamReader::next() {
  part_ = {};
  part_bytes_ = 0;
  while (!is_done() && part_bytes_ < stream_part_bytes && !part_.error && !part_.too_large && !redis_.failure()) {
    switch (step_) {
      case Step::state: co_await read_state(); break;
      case Step::entries: co_await read_entries(); break;
      case Step::groups: co_await read_groups(); break;
      case Step::consumers: co_await read_consumers(); break;
      case Step::pending: co_await read_pending(); break;
      case Step::done: break;
    }
  }
  co_return std::move(part_);
}

// A key or a group that has gone meanwhile reads as empty. The caller learns of the key from PTTL.
Task<std::vector<std::string>> RedisStreamReader::receive() {
  RedisAnswer said = co_await redis_.answer(answer_bytes_max_, RedisAnswerParser::Form::outline);
  part_.too_large = said.too_large;
  const std::string error = said.error.value_or("");
  if (error.starts_with("WRONGTYPE")) {
    part_.error = error;
  } else if (said.error && !error.starts_with("NOGROUP") && !error.starts_with("ERR no such key")) {
    redis_.give_up_for(error);
  }
  co_return std::move(said.strings);
}

void RedisStreamReader::add(const StreamMember& member) {
  EncodedMember encoded = encode_stream_member(member);
  if (!decode_stream_member({encoded.name, encoded.value})) part_.too_large = true;
  part_bytes_ += encoded.name.size() + encoded.value.size();
  part_.strings.push_back(std::move(encoded.name));
  part_.strings.push_back(std::move(encoded.value));
}

// Redis 6 has no counters. The server then starts them from the entries.
Task<void> RedisStreamReader::read_state() {
  redis_.ask({"XINFO", "STREAM", key_});
  const std::vector<std::string> strings = co_await receive();
  Outline::Map info = Outline(strings).map();
  add(StreamState{id_in_outline(info["last-generated-id"]), id_in_outline(info["max-deleted-entry-id"]),
                  number_in_outline(info["entries-added"]).value_or(0)});
  has_groups_ = number_in_outline(info["groups"]).value_or(0) > 0;
  step_ = Step::entries;
}

Task<void> RedisStreamReader::read_entries() {
  redis_.ask({"XRANGE", key_, from_.text(), "+", "COUNT", std::to_string(entries_at_once_)});
  const std::vector<std::string> strings = co_await receive();
  if (part_.too_large && entries_at_once_ > 1) {
    part_.too_large = false;
    entries_at_once_ = std::max<std::uint64_t>(entries_at_once_ / 8, 1);
    co_return;
  }
  Outline outline(strings);
  const std::uint64_t count = outline.length();
  std::optional<StreamId> next;
  for (std::uint64_t i = 0; i < count; ++i) {
    outline.length();
    const StreamId id = outline.id();
    std::vector<std::string_view> texts(outline.length());
    for (std::string_view& text : texts) text = outline.text();
    add(StreamEntry{id, encode_fields(texts)});
    next = id.next();
  }
  from_ = next.value_or(StreamId());
  if (count < entries_at_once_ || !next) step_ = has_groups_ ? Step::groups : Step::done;
}

Task<void> RedisStreamReader::read_groups() {
  redis_.ask({"XINFO", "GROUPS", key_});
  const std::vector<std::string> strings = co_await receive();
  Outline outline(strings);
  for (std::uint64_t left = outline.length(); left > 0; --left) {
    Outline::Map info = outline.map();
    add(StreamGroup{groups_.emplace_back(info["name"]), id_in_outline(info["last-delivered-id"]),
                    number_in_outline(info["entries-read"])});
  }
  go_to_next_group();
}

void RedisStreamReader::go_to_next_group() {
  step_ = groups_.empty() ? Step::done : Step::consumers;
  from_ = {};
  consumers_.clear();
}

// Before version 7.2, Redis has only one time for a consumer.
Task<void> RedisStreamReader::read_consumers() {
  redis_.ask({"XINFO", "CONSUMERS", key_, groups_.front()});
  const std::vector<std::string> strings = co_await receive();
  Outline outline(strings);
  for (std::uint64_t left = outline.length(); left > 0; --left) {
    Outline::Map info = outline.map();
    const std::uint64_t idle_ms = number_in_outline(info["idle"]).value_or(0);
    const auto inactive_ms = info.contains("inactive") ? number_in_outline(info["inactive"]) : idle_ms;
    add(StreamConsumer{groups_.front(), *consumers_.emplace(info["name"]).first, redis_.time_before(idle_ms),
                       inactive_ms ? std::optional(redis_.time_before(*inactive_ms)) : std::nullopt});
  }
  step_ = Step::pending;
}

Task<void> RedisStreamReader::read_pending() {
  redis_.ask({"XPENDING", key_, groups_.front(), from_.text(), "+", std::to_string(pending_at_once)});
  const std::vector<std::string> strings = co_await receive();
  Outline outline(strings);
  const std::uint64_t count = outline.length();
  std::optional<StreamId> next;
  for (std::uint64_t i = 0; i < count; ++i) {
    outline.length();
    const PendingEntry pending{groups_.front(), outline.id(), std::string(outline.text()),
                               redis_.time_before(outline.number()), outline.number()};
    // The consumer may have come after the list of consumers was read.
    if (consumers_.insert(pending.consumer).second) {
      add(StreamConsumer{pending.group, pending.consumer, pending.delivered_ms, pending.delivered_ms});
    }
    add(pending);
    next = pending.id.next();
  }
  from_ = next.value_or(StreamId());
  if (count == pending_at_once && next) co_return;
  groups_.pop_front();
  go_to_next_group();
}

}  // namespace armazem::cli
