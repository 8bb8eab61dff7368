#include "app/length_metrics.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "core/redis_names.h"
#include "core/text.h"
#include "resp/name_digest.h"

namespace armazem {
namespace {

constexpr std::chrono::seconds measuring_interval{5};

Result<MeasuredKey> parse_measured_key(std::string_view item) {
  const auto refuse = [item](const std::string& why) {
    return fail(ErrorCode::invalid_argument, "'" + std::string(item) + "' " + why);
  };
  const std::size_t sign = item.find('=');
  const std::optional<unsigned> database =
      item.starts_with("db") && sign != item.npos ? parse_digits<unsigned>(item.substr(2, sign - 2)) : std::nullopt;
  if (database.value_or(0) >= unsigned{redis_databases}) {
    return refuse("names no database; use db0 to db" + std::to_string(redis_databases - 1));
  }
  const std::string_view name = database ? item.substr(sign + 1) : item;
  if (name.empty() || !is_utf8(name)) return refuse("is not the name of a key; write for example jobs,db2=celery");
  if (name.contains('*')) return refuse("is a pattern; name each key");
  return MeasuredKey{static_cast<int>(database.value_or(0)), std::string(name)};
}

std::string_view without_outer_spaces(std::string_view text) noexcept {
  text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
  return text.substr(0, text.find_last_not_of(' ') + 1);
}

}  // namespace

Result<std::vector<MeasuredKey>> parse_measured_keys(std::string_view text) {
  std::vector<MeasuredKey> keys;
  for (const std::string_view item : split(text, ',')) {
    Result<MeasuredKey> key = parse_measured_key(without_outer_spaces(item));
    if (!key) return fail(std::move(key.error()));
    const auto is_same = [&key](const MeasuredKey& one) {
      return one.database == key->database && one.name == key->name;
    };
    if (std::ranges::none_of(keys, is_same)) keys.push_back(std::move(*key));
    if (keys.size() > lengths_at_once_max) {
      return fail(ErrorCode::invalid_argument, "too many keys; at most " + std::to_string(lengths_at_once_max));
    }
  }
  return keys;
}

LengthMetrics::LengthMetrics(std::vector<MeasuredKey> measured, Transactor& transactor, const TimeSource& time)
    : measured_(std::move(measured)), transactor_(transactor), time_(time) {
  for (const MeasuredKey& one : measured_) {
    keys_.push_back(key_of_redis_name(one.database, one.name, resp::name_digest));
  }
}

void LengthMetrics::tick(TaskScope& scope, MonotonicTime now) {
  if (keys_.empty() || now < next_round_) return;
  next_round_ = MonotonicTime::max();
  scope.spawn(measure());
}

Task<void> LengthMetrics::measure() {
  const LengthReader reader{transactor_, Deadline::after(time_.now(), measuring_interval)};
  Result<std::vector<ValueLength>> found = co_await reader.read(keys_);
  next_round_ = time_.now() + measuring_interval;
  const MutexLock lock(mutex_);
  lengths_ = std::move(found).value_or(std::vector<ValueLength>());
}

void LengthMetrics::report(std::vector<LabelledMetric>& to) const {
  LabelledMetric metric{Metric::Kind::gauge, "armazem_key_length",
                        "Members of a key in --length-metrics; 0 if it does not exist."};
  const MutexLock lock(mutex_);
  for (std::size_t i = 0; i < lengths_.size(); ++i) {
    const std::optional<std::uint64_t> count = lengths_[i].count;
    if (!count) continue;
    const MeasuredKey& key = measured_[i];
    metric.samples.push_back({{{"db", std::to_string(key.database)}, {"key", key.name}}, static_cast<double>(*count)});
  }
  if (!measured_.empty()) to.push_back(std::move(metric));
}

}  // namespace armazem
