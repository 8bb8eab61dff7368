#include "resp/pubsub/notification_setting.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "resp/commands/keyspace_events.h"
#include "resp/store_calls.h"

namespace armazem::resp {
namespace {

// The process's timer rounds this up to 400 ms.
constexpr std::chrono::milliseconds setting_refresh_interval{300};
constexpr std::chrono::milliseconds setting_spread_time{700};
constexpr std::chrono::seconds setting_read_timeout{2};

Key setting_key() { return Key::internal("notify-keyspace-events"); }

struct SettingWrite final : Transaction {
  std::string letters;
  bool has_changed = false;
  bool is_too_early = false;
  Tick written;

  void run(TransactionView& view) override {
    has_changed = view.get(0).bytes != letters;
    is_too_early = has_changed && !view.workspace().takes_new_forms();
    if (has_changed && !is_too_early) {
      view.put(0, {letters, "application/octet-stream", ValueForm::bytes}, std::nullopt,
               TransactionView::Write::replacement);
      view.commit();
    }
    written = view.get(0).version.tick();
  }
};

}  // namespace

EventClasses NotificationSetting::notified() const noexcept {
  const EventClasses now = classes();
  return (now & events::all) != 0 && (now & (events::by_key | events::by_event)) != 0 ? now : 0;
}

Task<Result<bool>> NotificationSetting::change(EventClasses classes, Deadline deadline) {
  const auto write = std::make_shared<SettingWrite>();
  write->keys.push_back({setting_key(), true});
  write->letters = event_classes_text(classes);
  const Result<Transactor::Done> done = co_await transactor_.write(write, deadline);
  if (!done) co_return fail(done.error());
  if (write->is_too_early) co_return false;
  adopt(classes, write->written);
  if (is_shared_ && write->has_changed) co_await sleep_until(MonotonicClock::now() + setting_spread_time);
  co_return true;
}

Task<void> NotificationSetting::refresh() {
  const MonotonicTime begun = MonotonicClock::now();
  next_refresh_ = MonotonicTime::max();
  std::vector<DeclaredKey> keys{{setting_key(), true}};
  const Result<std::vector<Observation>> seen =
      co_await observe(transactor_, std::move(keys), Deadline::after(begun, setting_read_timeout));
  if (seen) adopt(parse_event_classes(seen->front().bytes).value_or(0), seen->front().version.tick());
  if (is_shared_ || !seen) next_refresh_ = begun + setting_refresh_interval;
}

void NotificationSetting::adopt(EventClasses classes, Tick written) {
  const MutexLock lock(mutex_);
  if (written <= adopted_) return;
  adopted_ = written;
  classes_.store(classes, std::memory_order_relaxed);
}

}  // namespace armazem::resp
