#include "cli/import/redis_source.h"

#include <openssl/sha.h>

#include <algorithm>
#include <utility>

#include "cli/import/entry_fields.h"
#include "core/redis_names.h"
#include "core/text.h"

namespace armazem::cli {
namespace {

constexpr std::string_view scan_count = "900";  // a page may have a few more, and should fit into one batch
constexpr std::size_t scan_page_bytes_max = std::size_t{64} << 20;
constexpr std::uint64_t value_group_bytes = std::uint64_t{4} << 20;
constexpr std::uint64_t guessed_member_bytes = 1024;       // without MEMORY USAGE
constexpr std::uint64_t member_overhead_bytes_max = 256;   // in the memory of Redis
constexpr std::uint64_t expiry_ms_max = 253'402'300'799'999;  // the end of the year 9999

std::array<char, 32> sha256_of(std::string_view name) {
  std::array<char, SHA256_DIGEST_LENGTH> digest{};
  SHA256(reinterpret_cast<const unsigned char*>(name.data()), name.size(),
         reinterpret_cast<unsigned char*>(digest.data()));
  return digest;
}

std::uint64_t count_in(const RedisAnswer& answer) noexcept {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(answer.number.value_or(0), 0));
}

Value value_of(std::vector<std::string> strings, Shape shape) {
  if (shape == Shape::string) {
    const bool is_text = is_utf8(strings.front());
    return {std::move(strings.front()), is_text ? "text/plain; charset=utf-8" : "application/octet-stream"};
  }
  const std::size_t step = shape == Shape::hash ? 2 : 1;
  Collection unsorted;
  for (std::size_t i = 0; i + step <= strings.size(); i += step) {
    unsorted.push_back({strings[i], shape == Shape::hash ? std::string_view(strings[i + 1]) : std::string_view()});
  }
  Collection members;
  merge_members(members, std::move(unsorted));
  return encode_collection(members, shape);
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
  leave_out("database above 15", survey_.keys_in_higher_databases);
  co_return redis_.failure();
}

double RedisSource::progress() const noexcept {
  const auto done = static_cast<double>(scanned_ - unread_.size() - entries_.size());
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
  if (unread_.empty()) {
    if (cursor_.empty() && databases_begun_ == survey_.databases.size()) co_return false;
    std::vector<std::string> names = co_await scan();
    std::vector<Found> keys = co_await find_types(std::move(names));
    co_await find_sizes(keys);
    for (Found& key : keys) {
      const bool fits = co_await may_fit(key);
      if (fits) {
        unread_.push_back(std::move(key));
      } else {
        leave_out_large(key.name);
      }
    }
  }
  co_await read_values();
  if (const std::optional<Failure>& failure = redis_.failure()) co_return tl::unexpected(*failure);
  co_return true;
}

Task<std::vector<std::string>> RedisSource::scan() {
  if (cursor_.empty()) {
    cursor_ = "0";
    const int database = survey_.databases[databases_begun_++];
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

Task<std::vector<RedisSource::Found>> RedisSource::find_types(std::vector<std::string> names) {
  for (const std::string& name : names) redis_.ask({"TYPE", name});
  std::vector<Found> keys;
  for (std::string& name : names) {
    const RedisAnswer said = co_await redis_.answer();
    const std::string type = said.strings.empty() ? "unknown type" : said.strings.front();
    if (said.error && said.error->starts_with("NOPERM")) {
      leave_out("no permission");
    } else if (said.error) {
      redis_.give_up_for(*said.error);
    } else if (type == "string" || type == "hash" || type == "set") {
      keys.push_back({std::move(name), type == "string" ? Shape::string : type == "hash" ? Shape::hash : Shape::set});
    } else if (type != "none") {
      leave_out(type);
    }
  }
  co_return keys;
}

Task<void> RedisSource::find_sizes(std::vector<Found>& keys) {
  for (const Found& key : keys) {
    redis_.ask({key.shape == Shape::string ? "STRLEN" : key.shape == Shape::hash ? "HLEN" : "SCARD", key.name});
    if (key.shape != Shape::string) redis_.ask({"MEMORY", "USAGE", key.name});
  }
  for (Found& key : keys) {
    const RedisAnswer length = co_await redis_.needed_answer();
    key.length = count_in(length);
    key.bytes = key.length;
    if (key.shape == Shape::string) continue;
    const RedisAnswer usage = co_await redis_.answer();
    key.bytes = usage.number ? count_in(usage) : key.length * guessed_member_bytes;
  }
}

// The estimate of a collection comes from a few members. Only an exact size may exclude it.
Task<bool> RedisSource::may_fit(const Found& key) {
  if (key.length > value_bytes_max_) co_return false;
  const std::uint64_t usage_max = value_group_bytes + 4 * value_bytes_max_ + member_overhead_bytes_max * key.length;
  if (key.bytes <= usage_max) co_return true;
  redis_.ask({"MEMORY", "USAGE", key.name, "SAMPLES", "0"});
  const RedisAnswer usage = co_await redis_.answer();
  co_return count_in(usage) <= usage_max;
}

Task<void> RedisSource::read_values() {
  std::vector<Found> group;
  for (std::uint64_t bytes = 0; !unread_.empty() && bytes < value_group_bytes; unread_.pop_front()) {
    const Found& key = group.emplace_back(std::move(unread_.front()));
    bytes += key.bytes;
    redis_.ask({key.shape == Shape::string ? "GET" : key.shape == Shape::hash ? "HGETALL" : "SMEMBERS", key.name});
    redis_.ask({"PTTL", key.name});
  }
  std::uint64_t held = 0;
  for (Found& key : group) {
    const bool has_room = held < 4 * value_group_bytes;  // else the estimates were too low
    RedisAnswer value = co_await redis_.needed_answer(has_room ? value_bytes_max_ + 1 : 0);
    const RedisAnswer ttl = co_await redis_.needed_answer();
    for (const std::string& text : value.strings) held += sizeof(std::string) + text.size();
    if (has_room) {
      add_entry(key, std::move(value), ttl.number.value_or(-2));
    } else {
      unread_.push_back(std::move(key));
    }
  }
}

// `ttl_ms`: -1 never expires, -2 is gone. A time to live needs no agreement with the clock of the source.
void RedisSource::add_entry(const Found& key, RedisAnswer value, std::int64_t ttl_ms) {
  if (value.error) return leave_out("changed its type");
  if (value.too_large) return leave_out_large(key.name);
  if (value.strings.empty() || ttl_ms < -1) return;
  const Value stored = value_of(std::move(value.strings), key.shape);
  if (stored.bytes.size() > value_bytes_max_) return leave_out_large(key.name);
  ImportEntry& entry = entries_.emplace_back();
  entry.line = ++made_;
  entry.key = key_of_redis_name(survey_.selected, session_.options.prefix + key.name, sha256_of).text();
  entry.form = ImportEntry::Form::base64;
  append_base64(entry.value, stored.bytes);
  entry.content_type = stored.content_type;
  if (ttl_ms < 0) return;
  entry.expires_at_ms = std::min(session_.time.wall_ms() + static_cast<std::uint64_t>(ttl_ms), expiry_ms_max);
}

void RedisSource::leave_out_large(const std::string& name) {
  leave_out("too large");
  note(0, "the key " + quoted_start(name) + " in database " + std::to_string(survey_.selected) + " has more than " +
              std::to_string(value_bytes_max_) + " bytes (--value-max of the server)");
}

}  // namespace armazem::cli
