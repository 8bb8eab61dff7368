// Keyspace notifications: their setting as text, and their channels.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "resp/commands/event_classes.h"

namespace armazem::resp {

// Reads the letters of notify-keyspace-events. Returns nullopt for an unknown one, and for `m` and `n`.
[[nodiscard]] std::optional<EventClasses> parse_event_classes(std::string_view letters) noexcept;
// The letters are in the order that Redis gives them.
[[nodiscard]] std::string event_classes_text(EventClasses classes);

using PublishEvent = std::function<void(std::string_view channel, std::string_view payload)>;
// Calls `publish` for each message that `notified` asks for. `key` is that of the store.
void announce_event(EventClasses notified, EventClasses kind, std::string_view event, std::string_view key,
                    const PublishEvent& publish);

// Returns the name on which a subscriber needs the permission `read` to get this message. For a keyspace event, that is
// the key's name. Otherwise it is the channel.
[[nodiscard]] std::string_view guarded_name(std::string_view channel, std::string_view payload) noexcept;
// Whether the messages of this channel are about any key, so that each must be checked on its own.
[[nodiscard]] bool is_event_channel(std::string_view channel) noexcept;

}  // namespace armazem::resp
