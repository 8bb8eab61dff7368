// A message that a transaction publishes. It reaches the listeners of ports/feed.h after the commit.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/byte_codec.h"

namespace armazem {

// Each kind has channels of its own. Stores only carry the number, and on SQL it is part of the stored form.
enum class ChannelKind : std::uint8_t {
  plain = 0,
  sharded = 1,
  keyspace = 2,  // It tells what a command did to a key.
  internal = 3,  // It is meant for the servers, and no client sees it.
};

// Channel and payload are any bytes, and may be empty.
struct ChannelMessage {
  ChannelKind kind = ChannelKind::plain;
  std::string_view channel;
  std::string_view payload;
};

inline void put_message(std::string& out, const ChannelMessage& message) {
  out.push_back(static_cast<char>(message.kind));
  put_text(out, message.channel);
  put_text(out, message.payload);
}

// Returns nullopt if the reader's next bytes are no message.
[[nodiscard]] inline std::optional<ChannelMessage> take_message(ByteReader& reader) noexcept {
  const std::uint8_t kind = reader.byte();
  const std::string_view channel = reader.text(reader.rest().size());
  const std::string_view payload = reader.text(reader.rest().size());
  if (!reader.ok() || kind > static_cast<std::uint8_t>(ChannelKind::internal)) return std::nullopt;
  return ChannelMessage{static_cast<ChannelKind>(kind), channel, payload};
}

}  // namespace armazem
