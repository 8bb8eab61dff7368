// Reads of paged collections, for the handlers. A head (core/head.h) never reaches a client: it is replaced by the flat
// form, and a record that still has its head afterwards is a collection above --value-max.
//
// Thread rule: the request's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "http/handlers/handlers.h"

namespace armazem::http {

[[nodiscard]] inline bool has_head(const Record& record) noexcept { return record.value.form == ValueForm::paged; }
[[nodiscard]] inline bool has_head(const Result<ReadAnswer>& found) noexcept {
  return found && found->record && has_head(*found->record);
}

// Runs a read of up to `members` members. If these are many, it first waits for one of the client's places for a page.
// Without a `moment`, it reads the present.
Task<Result<Transactor::Done>> read_in_turn(const Services& services, const Request& request, Transaction& read,
                                            std::uint64_t members, std::size_t loaded_bytes_max, Deadline deadline,
                                            StoreMoment* moment = nullptr);

// Reads the key again from the store, which is at least as new as `head`, wherever that came from.
Task<Result<ReadAnswer>> assemble(const Services& services, const Request& request, const Key& key, const Record& head,
                                  Deadline deadline);
// Does that for the entries of a page. Ends the page early after `bytes_max` or a second. The caller has the client's
// place for a page.
Task<Result<void>> assemble_entries(const Services& services, const Request& request, ListPage& page,
                                    std::size_t bytes_max, Deadline deadline, StoreMoment* moment = nullptr);

[[nodiscard]] Problem collection_too_large(std::uint64_t count, std::size_t limit);
[[nodiscard]] Problem collection_too_large(const Record& head, std::size_t limit);

// GET and HEAD of /store/{key}?members_after=.
Task<std::optional<Problem>> read_members(const Services& services, Request& request, Response& response);

}  // namespace armazem::http
