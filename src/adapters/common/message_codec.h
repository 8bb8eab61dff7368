// What travels through the queue: messages of mutations, and messages of replies. docs/internals/messages.md shows
// every byte.
//
// There is one form for one content, so encode(decode(x)) == x. Conditions have no place here: a conditional write is
// decided by the store while its client waits, never later. Whatever is wrong with a body is data_damaged; it never
// becomes a wrong mutation.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "adapters/common/crc32c.h"
#include "core/apply.h"
#include "core/limits.h"
#include "core/mutation.h"
#include "core/result.h"

namespace armazem {

// Replies of one call to one address; what is above goes into another message. About 400 KiB.
inline constexpr std::size_t replies_max = 8'192;
static_assert(replies_max >= limits::batch_mutations_max);

// Asserts 1 to message_mutations_max mutations, without conditions or `may_restamp`, with real versions.
[[nodiscard]] std::string encode_message(std::span<const Mutation> mutations);
[[nodiscard]] Result<std::vector<Mutation>> decode_message(std::string_view body);

// Asserts 1 to replies_max replies.
[[nodiscard]] std::string encode_replies(std::span<const Reply> replies);
[[nodiscard]] Result<std::vector<Reply>> decode_replies(std::string_view body);

}  // namespace armazem
