// The setting notify-keyspace-events, as bits: which events are published, and on which channels.
#pragma once

#include <cstdint>

namespace armazem::resp {

using EventClasses = std::uint16_t;
namespace events {
inline constexpr EventClasses generic = 1 << 0;
inline constexpr EventClasses string = 1 << 1;
inline constexpr EventClasses list = 1 << 2;
inline constexpr EventClasses set = 1 << 3;
inline constexpr EventClasses hash = 1 << 4;
inline constexpr EventClasses sorted_set = 1 << 5;
inline constexpr EventClasses expired = 1 << 6;
inline constexpr EventClasses stream = 1 << 7;
inline constexpr EventClasses evicted = 1 << 8;
inline constexpr EventClasses of_modules = 1 << 9;  // It has no events, because there are no modules.
inline constexpr EventClasses all = (1 << 10) - 1;

inline constexpr EventClasses by_key = 1 << 10;  // The channel names the key, and the message the event.
inline constexpr EventClasses by_event = 1 << 11;  // The channel names the event, and the message the key.
}  // namespace events

}  // namespace armazem::resp
