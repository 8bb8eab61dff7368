#include "resp/commands/keyspace_events.h"

#include <algorithm>
#include <array>
#include <utility>

#include "core/redis_names.h"
#include "resp/commands/call.h"

namespace armazem::resp {
namespace {

struct ClassLetter {
  char letter;
  EventClasses classes;
};
constexpr auto class_letters = std::to_array<ClassLetter>({
    {'A', events::all},
    {'g', events::generic},
    {'$', events::string},
    {'l', events::list},
    {'s', events::set},
    {'h', events::hash},
    {'z', events::sorted_set},
    {'x', events::expired},
    {'e', events::evicted},
    {'t', events::stream},
    {'d', events::of_modules},
    {'K', events::by_key},
    {'E', events::by_event},
});

constexpr std::string_view by_key_mark = "__keyspace@";
constexpr std::string_view by_event_mark = "__keyevent@";
constexpr std::string_view end_of_database = "__:";

// Returns what follows the mark, the number of a database and "__:".
std::optional<std::string_view> after_database(std::string_view channel, std::string_view mark) noexcept {
  if (!channel.starts_with(mark)) return std::nullopt;
  channel.remove_prefix(std::min(channel.find_first_not_of("0123456789", mark.size()), channel.size()));
  if (!channel.starts_with(end_of_database)) return std::nullopt;
  channel.remove_prefix(end_of_database.size());
  return channel;
}

}  // namespace

std::optional<EventClasses> parse_event_classes(std::string_view letters) noexcept {
  EventClasses classes = 0;
  for (const char letter : letters) {
    const auto* const found = std::ranges::find(class_letters, letter, &ClassLetter::letter);
    if (found == class_letters.end()) return std::nullopt;
    classes |= found->classes;
  }
  return classes;
}

std::string event_classes_text(EventClasses classes) {
  std::string letters;
  for (const ClassLetter& one : class_letters) {
    if ((classes & one.classes) != one.classes) continue;
    letters.push_back(one.letter);
    classes ^= one.classes;
  }
  return letters;
}

void announce_event(EventClasses notified, EventClasses kind, std::string_view event, std::string_view key,
                    const PublishEvent& publish) {
  if ((notified & kind) == 0) return;
  const std::optional<int> database = redis_database_of_key(key);
  if (!database) return;
  const std::string name = redis_name_of_key(*database, key);
  const std::string middle = std::to_string(*database).append(end_of_database);
  if ((notified & events::by_key) != 0) publish(std::string(by_key_mark) + middle + name, event);
  if ((notified & events::by_event) != 0) publish(std::string(by_event_mark).append(middle).append(event), name);
}

std::string_view guarded_name(std::string_view channel, std::string_view payload) noexcept {
  return is_event_channel(channel) ? payload : after_database(channel, by_key_mark).value_or(channel);
}

bool is_event_channel(std::string_view channel) noexcept { return after_database(channel, by_event_mark).has_value(); }

void Call::publish_events(EventClasses kind, std::string_view event, std::size_t i) {
  const auto publish = [this](std::string_view channel, std::string_view payload) {
    meter.add_work(channel.size() + payload.size());
    view.publish({ChannelKind::keyspace, channel, payload});
  };
  const std::string& text = view.key_at(key(i)).text();
  announce_event(notified, kind, event, text, publish);
  constexpr EventClasses of_collections = events::list | events::set | events::hash | events::sorted_set;
  if ((kind & of_collections) != 0 && !entry(i).live) announce_event(notified, events::generic, "del", text, publish);
}

}  // namespace armazem::resp
