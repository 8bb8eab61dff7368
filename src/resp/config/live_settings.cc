#include "resp/config/live_settings.h"

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "core/counter_text.h"
#include "core/text.h"
#include "resp/commands/keyspace_events.h"

namespace armazem::resp {
namespace {

// The process's timer rounds this up to 400 ms.
constexpr std::chrono::milliseconds setting_refresh_interval{300};
constexpr std::chrono::milliseconds setting_spread_time{700};
constexpr std::chrono::seconds setting_read_timeout{2};

// The first has the letters of the classes. The second has a line "name value" for each other setting.
std::vector<DeclaredKey> setting_keys() {
  return {{Key::internal("notify-keyspace-events"), true}, {Key::internal("redis-settings"), true}};
}

SettingValues settings_in(std::string_view lines) {
  SettingValues values;
  for (const std::string_view line : split(lines, '\n')) {
    const std::size_t blank = line.find(' ');
    if (blank != std::string_view::npos) values.emplace(line.substr(0, blank), line.substr(blank + 1));
  }
  return values;
}

struct SettingWrite final : Transaction {
  std::optional<std::string> letters;
  SettingValues others;
  bool has_changed = false;
  std::array<Observation, 2> records;

  void run(TransactionView& view) override {
    records[0].bytes = letters.value_or(std::string(view.get(0).bytes));
    SettingValues all = others;
    all.merge(settings_in(view.get(1).bytes));
    records[1].bytes.clear();
    for (const auto& [name, value] : all) records[1].bytes.append(name).append(" ").append(value).append("\n");
    for (std::size_t i = 0; i < records.size(); ++i) {
      if (records[i].bytes == view.get(i).bytes) continue;
      view.put(i, {records[i].bytes, "application/octet-stream", ValueForm::bytes}, std::nullopt,
               TransactionView::Write::replacement);
    }
    has_changed = view.has_uncommitted_keys();
    view.commit();
    for (std::size_t i = 0; i < records.size(); ++i) records[i].version = view.get(i).version;
  }
};

}  // namespace

SettingValues LiveSettings::values() const {
  const MutexLock lock(mutex_);
  return values_;
}

EventClasses LiveSettings::notified() const noexcept {
  const EventClasses now = classes_.load(std::memory_order_relaxed);
  return (now & events::all) != 0 && (now & (events::by_key | events::by_event)) != 0 ? now : 0;
}

Task<Result<void>> LiveSettings::change(SettingValues changed, Deadline deadline) {
  const auto write = std::make_shared<SettingWrite>();
  write->keys = setting_keys();
  if (auto classes = changed.extract(std::string(notification_setting))) write->letters = classes.mapped();
  if (is_shared_) write->others.swap(changed);
  if (write->letters || !write->others.empty()) {
    const Result<Transactor::Done> done = co_await transactor_.write(write, deadline);
    if (!done) co_return fail(done.error());
    adopt(write->records);
    if (is_shared_ && write->has_changed) co_await sleep_until(MonotonicClock::now() + setting_spread_time);
  }
  const MutexLock lock(mutex_);
  take(changed);
  co_return Result<void>();
}

Task<void> LiveSettings::refresh() {
  const MonotonicTime begun = MonotonicClock::now();
  next_refresh_ = MonotonicTime::max();
  const Result<std::vector<Observation>> seen =
      co_await observe(transactor_, setting_keys(), Deadline::after(begun, setting_read_timeout));
  if (seen) adopt(*seen);
  if (is_shared_ || !seen) next_refresh_ = begun + setting_refresh_interval;
}

void LiveSettings::adopt(std::span<const Observation> records) {
  const MutexLock lock(mutex_);
  if (records[0].version > adopted_[0]) take({{std::string(notification_setting), records[0].bytes}});
  if (records[1].version > adopted_[1]) take(settings_in(records[1].bytes));
  for (std::size_t i = 0; i < adopted_.size(); ++i) adopted_[i] = std::max(adopted_[i], records[i].version);
}

void LiveSettings::take(const SettingValues& changed) {
  for (const auto& [name, value] : changed) {
    values_[name] = value;
    if (name == notification_setting) classes_ = parse_event_classes(value).value_or(0);
    if (name == timeout_setting) idle_timeout_ = std::chrono::seconds(parse_counter(value).value_or(0));
  }
}

}  // namespace armazem::resp
