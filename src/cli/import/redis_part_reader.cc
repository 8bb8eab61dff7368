#include "cli/import/redis_part_reader.h"

#include <algorithm>
#include <utility>

namespace armazem::cli {
namespace {

constexpr int reading_attempts_max = 3;
constexpr std::uint64_t redis_part_members_max = 2'000;
constexpr std::uint64_t redis_part_bytes = std::uint64_t{1} << 20;
// Members differ in size, so an answer may be this much larger than two of the largest values.
constexpr std::size_t redis_part_bytes_max = std::size_t{8} << 20;

std::string_view scan_command(Shape shape) noexcept {
  if (shape == Shape::hash) return "HSCAN";
  return shape == Shape::set ? "SSCAN" : "ZSCAN";
}

}  // namespace

std::string_view length_command(Shape shape) noexcept {
  switch (shape) {
    case Shape::string: break;
    case Shape::hash: return "HLEN";
    case Shape::set: return "SCARD";
    case Shape::list: return "LLEN";
    case Shape::sorted_set: return "ZCARD";
    case Shape::stream: return "XLEN";
  }
  return "STRLEN";
}

RedisPartReader::RedisPartReader(RedisConnection& redis, RedisKey key, std::size_t value_bytes_max)
    : redis_(redis),
      key_(std::move(key)),
      answer_bytes_max_(redis_part_bytes_max + 2 * value_bytes_max),
      members_at_once_(
          std::clamp<std::uint64_t>(key_.length * redis_part_bytes / (key_.bytes + 1), 1, redis_part_members_max)) {}

Task<RedisPart> RedisPartReader::next() {
  if (parts_ == 0) co_await begin();
  RedisAnswer members = co_await read_members();
  if (members.error) co_return RedisPart{RedisPart::Kind::changed_type};
  if (members.too_large) co_return RedisPart{RedisPart::Kind::too_large};
  RedisPart part{RedisPart::Kind::more, parts_++, std::move(members.strings)};
  if (!cursor_.empty()) co_return part;
  const bool has_changed = co_await end(part);
  if (has_changed && attempts_ < reading_attempts_max) parts_ = 0;
  else part.kind = has_changed ? RedisPart::Kind::last_changed : RedisPart::Kind::last;
  co_return part;
}

Task<void> RedisPartReader::begin() {
  ++attempts_;
  elements_ = 0;
  cursor_ = "0";
  if (key_.shape == Shape::stream) stream_.emplace(redis_, key_.name, members_at_once_, answer_bytes_max_);
  redis_.ask({"UNWATCH"});
  redis_.ask({"WATCH", key_.name});
  redis_.ask({length_command(key_.shape), key_.name});
  co_await redis_.answer();
  const RedisAnswer watching = co_await redis_.answer();
  const RedisAnswer length = co_await redis_.needed_answer();
  is_watched_ = !watching.error;
  key_.length = static_cast<std::uint64_t>(std::max<std::int64_t>(length.number.value_or(0), 0));
}

Task<RedisAnswer> RedisPartReader::read_members() {
  const bool is_list = key_.shape == Shape::list;
  RedisAnswer members;
  if (stream_) {
    members = co_await stream_->next();
    if (stream_->is_done()) cursor_.clear();
    co_return members;
  }
  while (true) {
    if (is_list) {
      redis_.ask({"LRANGE", key_.name, std::to_string(elements_), std::to_string(elements_ + members_at_once_ - 1)});
    } else {
      redis_.ask({scan_command(key_.shape), key_.name, cursor_, "COUNT", std::to_string(members_at_once_)});
    }
    members = co_await redis_.needed_answer(answer_bytes_max_);
    if (!members.too_large || members_at_once_ == 1) break;
    members_at_once_ = std::max<std::uint64_t>(members_at_once_ / 8, 1);
  }
  if (members.strings.empty()) {
    cursor_.clear();
  } else if (is_list) {
    elements_ += members.strings.size();
    if (elements_ >= key_.length) cursor_.clear();
  } else {
    cursor_ = members.strings.front() == "0" ? "" : members.strings.front();
    members.strings.erase(members.strings.begin());
  }
  co_return members;
}

Task<bool> RedisPartReader::end(RedisPart& last) {
  redis_.ask({"PTTL", key_.name});
  redis_.ask({length_command(key_.shape), key_.name});
  const RedisAnswer ttl = co_await redis_.needed_answer();
  const RedisAnswer length = co_await redis_.needed_answer();
  last.ttl_ms = ttl.number.value_or(-2);
  const bool has_other_length = length.number != static_cast<std::int64_t>(key_.length);
  if (!is_watched_) co_return has_other_length;
  // EXEC answers with a null if the key has changed, and otherwise with the number of the command in it.
  redis_.ask({"MULTI"});
  redis_.ask({"PTTL", key_.name});
  redis_.ask({"EXEC"});
  co_await redis_.answer();
  co_await redis_.answer();
  const RedisAnswer executed = co_await redis_.answer();
  co_return has_other_length || (!executed.error && !executed.number);
}

}  // namespace armazem::cli
