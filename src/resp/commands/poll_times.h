// The time at which a consumer of a stream has last polled in vain (docs/design/replacing-redis.md).
//
// It is under an internal key. In the stream, each renewal would be a change of the client's key, and so fail a WATCH or
// an If-Match. A group's consumers share a fixed number of such keys, so that listing them all opens few.
//
// Nothing needs to remove a time with its consumer. A record keeps only its newest entries, and it expires. A later
// consumer of the same name begins with a later time.
//
// `call.key(key)` is the stream.
#pragma once

#include <cstddef>
#include <cstdint>

#include "core/stream_members.h"
#include "resp/commands/call.h"

namespace armazem::resp {

// Returns when the consumer has last read or claimed, with or without success.
[[nodiscard]] std::uint64_t last_seen_ms(Call& call, const StreamConsumer& consumer, std::size_t key = 0);

// Writes only if that time is `consumer_time_lag_ms_max` old.
void note_empty_poll(Call& call, const StreamConsumer& consumer, std::size_t key);

}  // namespace armazem::resp
