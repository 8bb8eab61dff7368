// A watch whose query has a '+' (http/protocol/query_readings.h). Stored keys cannot tell what is meant, because a
// watch is about keys to come. So if the query does not tell either, both readings are watched: events name their key.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "http/handlers/handlers.h"

namespace armazem::http {

// Parses the query and checks the right to read. With two readings, `either` gets their filters, and the filter of
// `into` covers both. It then needs `only_events_of`.
[[nodiscard]] std::optional<Problem> admit_watch(const Request& request, WatchRequest& into,
                                                 std::vector<ChangeFilter>& either);

// Passes on the events of `all` that match one of the filters, for as long as the client may read them.
[[nodiscard]] std::unique_ptr<BodyStream> only_events_of(std::vector<ChangeFilter> either, Identity identity,
                                                         std::unique_ptr<BodyStream> all);

}  // namespace armazem::http
