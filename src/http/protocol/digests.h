// Checksums that a client sends with a body: Content-Digest and Repr-Digest (RFC 9530), and the older Digest (RFC 3230)
// and Content-MD5 (RFC 1864). All mean the same here, because a body has neither a coding nor a range.
#pragma once

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>

#include "async/task.h"
#include "async/turns.h"
#include "http/protocol/message.h"
#include "http/protocol/problem.h"

namespace armazem::http {

inline constexpr std::array digest_headers{Header::content_digest, Header::repr_digest, Header::digest,
                                           Header::content_md5};

[[nodiscard]] inline bool has_digest(const RequestHead& head) noexcept {
  return std::ranges::any_of(digest_headers, [&head](Header name) { return head.header(name).has_value(); });
}

// Each header must name at least one of MD5, SHA-1, SHA-256 and SHA-512, and all of these must fit. Other clients go
// first between pieces of a long body.
[[nodiscard]] Task<std::optional<Problem>> check_digests(const RequestHead& head, std::string_view body, Turn* turn);

}  // namespace armazem::http
