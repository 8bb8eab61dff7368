#include "cli/import/redis_source.h"

#include <algorithm>
#include <utility>

#include "cli/flat_parts.h"
#include "cli/import/entry_fields.h"
#include "core/limits.h"
#include "core/redis_names.h"
#include "core/text.h"
#include "http/handlers/collection_json.h"
#include "io/sha256.h"

namespace armazem::cli {
namespace {

constexpr std::string_view scan_count = "900";  // a page may have a few more, and should fit into one batch
constexpr std::size_t scan_page_bytes_max = std::size_t{64} << 20;
constexpr std::uint64_t value_group_bytes = std::uint64_t{4} << 20;
constexpr std::uint64_t guessed_member_bytes = 1024;       // without MEMORY USAGE
constexpr std::uint64_t member_overhead_bytes_max = 256;   // in the memory of Redis
constexpr std::uint64_t expiry_ms_max = 253'402'300'799'999;  // the end of the year 9999

std::uint64_t count_in(const RedisAnswer& answer) noexcept {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(answer.number.value_or(0), 0));
}

std::optional<Value> value_of(std::vector<std::string> strings, Shape shape) {
  if (shape != Shape::string) return flat_of_strings(strings, shape);
  const bool is_text = is_utf8(strings.front());
  return Value{std::move(strings.front()), is_text ? "text/plain; charset=utf-8" : "application/octet-stream"};
}

void ask_for_value(RedisConnection& redis, const RedisKey& key) {
  switch (key.shape) {
    case Shape::string: return redis.ask({"GET", key.name});
    case Shape::hash: return redis.ask({"HGETALL", key.name});
    case Shape::set: return redis.ask({"SMEMBERS", key.name});
    case Shape::list: return redis.ask({"LRANGE", key.name, "0", "-1"});
    case Shape::sorted_set: return redis.ask({"ZRANGE", key.name, "0", "-1", "WITHSCORES"});
    case Shape::stream: break;  // It is always read in parts.
  }
}

}  // namespace

RedisSource::RedisSource(ClientSession& session, RedisAddress address, std::size_t value_bytes_max)
    : session_(session), redis_(session, std::move(address)), value_bytes_max_(value_bytes_max) {}

Task<std::optional<Failure>> RedisSource::open() {
  co_await redis_.open();
  survey_ = co_await survey_redis(redis_);
  if (survey_.is_cluster && !session_.options.allow_incomplete) {
    redis_.give_up(client_exit::refused,
                   "it is a node of a Redis Cluster, so it has only a part of the keys. Import each primary that "
                   "CLUSTER NODES lists, with --allow-incomplete");
  }
  for (const std::string& loss : survey_.losses) lose(0, loss);
  leave_out("database above " + std::to_string(redis_databases - 1), survey_.keys_in_higher_databases);
  databases_.assign(survey_.databases.begin(), survey_.databases.end());
  databases_.insert(databases_.end(), survey_.higher_databases.begin(), survey_.higher_databases.end());
  co_return redis_.failure();
}

double RedisSource::progress() const noexcept {
  const auto done =
      static_cast<double>(scanned_ - std::min(scanned_, unread_.size() + large_.size() + entries_.size()));
  return std::min(1.0, done / static_cast<double>(std::max<std::uint64_t>(survey_.keys, 1)));
}

NextEntry RedisSource::next() {
  std::optional<ImportEntry> entry;
  if (entries_.empty()) return entry;
  entry = std::move(entries_.front());
  entries_.pop_front();
  return entry;
}

Task<OrFailure<bool>> RedisSource::read_more() {
  if (!large_.empty()) {
    co_await read_part();
  } else {
    if (unread_.empty() && cursor_.empty() && databases_.empty()) co_return false;
    if (unread_.empty()) co_await find_keys();
    co_await read_values();
  }
  if (const std::optional<Failure>& failure = redis_.failure()) co_return std::unexpected(*failure);
  co_return true;
}

Task<void> RedisSource::find_keys() {
  std::vector<std::string> names = co_await scan();
  if (survey_.selected >= redis_databases) {
    for (const std::string& name : names) leave_out_key(name, "database above " + std::to_string(redis_databases - 1));
    co_return;
  }
  std::vector<RedisKey> keys = co_await find_types(std::move(names));
  co_await find_sizes(keys);
  for (RedisKey& key : keys) {
    const bool fits = co_await may_fit(key);
    if (fits) {
      unread_.push_back(std::move(key));
    } else if (key.shape == Shape::stream ||
               (key.shape != Shape::string && key.bytes / std::max<std::uint64_t>(key.length, 1) <= usage_max(1))) {
      large_.push_back(std::move(key));
    } else {
      leave_out_large(key.name);
    }
  }
}

Task<std::vector<std::string>> RedisSource::scan() {
  if (cursor_.empty()) {
    cursor_ = "0";
    const int database = databases_.front();
    databases_.pop_front();
    if (std::exchange(survey_.selected, database) != database) {
      redis_.ask({"SELECT", std::to_string(database)});
      co_await redis_.needed_answer();
    }
  }
  redis_.ask({"SCAN", cursor_, "COUNT", scan_count});
  RedisAnswer page = co_await redis_.needed_answer(scan_page_bytes_max);
  std::vector<std::string>& names = page.strings;
  if (names.empty() || names.front().empty()) {
    redis_.give_up(client_exit::refused, page.too_large ? "the names in one answer to SCAN have more than 64 MiB"
                                                        : "the answer to SCAN has no cursor");
    co_return std::vector<std::string>();
  }
  cursor_ = names.front() == "0" ? "" : names.front();
  names.erase(names.begin());
  scanned_ += names.size();
  co_return std::move(names);
}

Task<std::vector<RedisKey>> RedisSource::find_types(std::vector<std::string> names) {
  for (const std::string& name : names) redis_.ask({"TYPE", name});
  std::vector<RedisKey> keys;
  for (std::string& name : names) {
    const RedisAnswer said = co_await redis_.answer();
    const std::string type = said.strings.empty() ? "unknown type" : said.strings.front();
    if (said.error && said.error->starts_with("NOPERM")) {
      leave_out_key(name, "no permission");
    } else if (said.error) {
      redis_.give_up_for(*said.error);
    } else if (const std::optional<Shape> shape = type == "string" ? Shape::string : http::shape_named(type)) {
      keys.push_back({std::move(name), *shape});
    } else if (type != "none") {
      leave_out_key(name, type);
    }
  }
  co_return keys;
}

Task<void> RedisSource::find_sizes(std::vector<RedisKey>& keys) {
  for (const RedisKey& key : keys) {
    redis_.ask({length_command(key.shape), key.name});
    if (key.shape != Shape::string) redis_.ask({"MEMORY", "USAGE", key.name});
  }
  for (RedisKey& key : keys) {
    const RedisAnswer length = co_await redis_.needed_answer();
    key.length = count_in(length);
    key.bytes = key.length;
    if (key.shape == Shape::string) continue;
    const RedisAnswer usage = co_await redis_.answer();
    key.bytes = usage.number ? count_in(usage) : key.length * guessed_member_bytes;
  }
}

// Returns the most memory that Redis needs for a value of the largest size with this number of members.
std::uint64_t RedisSource::usage_max(std::uint64_t members) const noexcept {
  return value_group_bytes + 4 * value_bytes_max_ + member_overhead_bytes_max * members;
}

// The estimate of a collection comes from a few members. Only an exact size may exclude it.
Task<bool> RedisSource::may_fit(RedisKey& key) {
  if (key.shape == Shape::stream || key.length > value_bytes_max_) co_return false;
  if (key.bytes <= usage_max(key.length)) co_return true;
  redis_.ask({"MEMORY", "USAGE", key.name, "SAMPLES", "0"});
  const RedisAnswer usage = co_await redis_.answer();
  if (usage.number) key.bytes = count_in(usage);
  co_return count_in(usage) <= usage_max(key.length);
}

Task<void> RedisSource::read_values() {
  std::vector<RedisKey> group;
  for (std::uint64_t bytes = 0; !unread_.empty() && bytes < value_group_bytes; unread_.pop_front()) {
    const RedisKey& key = group.emplace_back(std::move(unread_.front()));
    bytes += key.bytes;
    ask_for_value(redis_, key);
    redis_.ask({"PTTL", key.name});
  }
  std::uint64_t held = 0;
  for (RedisKey& key : group) {
    const bool has_room = held < 4 * value_group_bytes;  // else the estimates were too low
    RedisAnswer value = co_await redis_.needed_answer(has_room ? value_bytes_max_ + 1 : 0);
    const RedisAnswer ttl = co_await redis_.needed_answer();
    for (const std::string& text : value.strings) held += sizeof(std::string) + text.size();
    if (!has_room) {
      unread_.push_back(std::move(key));
    } else if (value.error) {
      leave_out_key(key.name, "changed its type");
    } else if (value.too_large && key.shape == Shape::string) {
      leave_out_large(key.name);
    } else if (value.too_large) {
      large_.push_back(std::move(key));
    } else if (!value.strings.empty()) {
      add_entry(key, std::move(value.strings), ttl.number.value_or(-2));
    }
  }
}

Task<void> RedisSource::read_part() {
  using Kind = RedisPart::Kind;
  const RedisKey& key = large_.front();
  RedisPartReader& reader = reader_ ? *reader_ : reader_.emplace(redis_, key, value_bytes_max_);
  RedisPart part = co_await reader.next();
  if (redis_.failure()) co_return;
  bool goes_on = false;
  if (part.kind == Kind::too_large) {
    leave_out_large(key.name);
  } else if (part.kind == Kind::changed_type) {
    leave_out_key(key.name, "changed its type");
  } else if (part.kind == Kind::last_changed && !session_.options.allow_incomplete) {
    leave_out_key(key.name, "keeps changing");
    note(0, "stop the writers of keys that keep changing, or copy them as they are read, with --allow-incomplete");
  } else {
    if (part.kind == Kind::last_changed) lose(0, "the key " + quoted_start(key.name) + " changed while it was copied");
    const bool is_last = part.kind != Kind::more;
    // A small stream needs no upload, so it can share a batch with other keys.
    const bool is_whole = key.shape == Shape::stream && is_last && part.number == 0 && !reader.has_begun_again();
    const auto place = is_whole ? std::nullopt : std::optional(ImportEntry::Part{part.number, is_last});
    goes_on = add_entry(key, std::move(part.strings), part.ttl_ms, place) && !is_last;
  }
  if (goes_on) co_return;
  reader_.reset();
  large_.pop_front();
}

// `ttl_ms`: -1 never expires, -2 is gone. A time to live needs no agreement with the clock of the source.
bool RedisSource::add_entry(const RedisKey& key, std::vector<std::string> strings, std::int64_t ttl_ms,
                            std::optional<ImportEntry::Part> part) {
  if (ttl_ms < -1) return false;
  if (std::ranges::any_of(strings, [this](const std::string& text) { return text.size() > value_bytes_max_; })) {
    leave_out_large(key.name);
    return false;
  }
  const std::optional<Value> stored = value_of(std::move(strings), key.shape);
  if (!stored) {
    leave_out_key(key.name, "a score is not a number");
    return false;
  }
  if (key.shape == Shape::hash && survey_.hides_field_expiry) {
    lose(0, "fields of hashes may have an expiry of their own, which a copy lacks; with +info, the import can tell");
  }
  ImportEntry& entry = entries_.emplace_back();
  entry.line = ++made_;
  entry.key = key_of_redis_name(survey_.selected, session_.options.prefix + key.name, io::sha256).text();
  entry.form = ImportEntry::Form::base64;
  append_base64(entry.value, stored->bytes);
  entry.content_type = stored->content_type;
  entry.part = part;
  if (ttl_ms >= 0) {
    entry.expires_at_ms = std::min(session_.time.wall_ms() + static_cast<std::uint64_t>(ttl_ms), expiry_ms_max);
  }
  return true;
}

void RedisSource::leave_out_key(const std::string& name, const std::string& reason) {
  leave_out(reason);
  left_out_keys_.push_back({name.substr(0, limits::key_bytes_max), survey_.selected, reason});
}

void RedisSource::leave_out_large(const std::string& name) {
  leave_out_key(name, "too large");
  note(0, "a string, or one member of a collection, may have " + std::to_string(value_bytes_max_) +
              " bytes (--value-max of the server)");
}

}  // namespace armazem::cli
