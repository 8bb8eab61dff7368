// The queries of /store/{key} that are about collections: a page of members, and a part of an upload.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "http/protocol/problem.h"

namespace armazem::http {

// Returns whether the query has `members_after` or `upload`.
[[nodiscard]] bool is_collection_query(std::string_view query) noexcept;

struct MembersQuery {
  std::uint64_t cursor = 0;
  std::size_t limit = 0;
  bool reverse = false;
};
[[nodiscard]] std::optional<Problem> parse_members_query(std::string_view query, MembersQuery& into);

struct UploadQuery {
  std::string_view id;  // It points into the query.
  std::uint32_t part = 0;
  bool is_last = false;
  std::optional<std::uint64_t> expires_at_ms;
  std::optional<Version> version;  // The collection is restored under it.
};
[[nodiscard]] std::optional<Problem> parse_upload_query(std::string_view query, UploadQuery& into);

// Checks such a query and the headers that go with it, and sets the limit of an upload's body.
[[nodiscard]] std::optional<Problem> admit_collection_query(Request& request);

}  // namespace armazem::http
