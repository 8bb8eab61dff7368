// The routes below /queues: figures about the lists, sorted sets and streams that applications use as job queues. They
// only read, and each checks the permission `read` on the keys or the prefix of its query.
//
// Thread rule: the request's loop.
#pragma once

#include <optional>

#include "http/handlers/handlers.h"

namespace armazem::http {

// GET /queues/lengths?key=&key=
Task<std::optional<Problem>> show_lengths(const Services& services, Request& request, Response& response);
// GET /queues/waiting?prefix=
Task<std::optional<Problem>> show_waiting(const Services& services, Request& request, Response& response);
// GET /queues/groups?key=
Task<std::optional<Problem>> show_groups(const Services& services, Request& request, Response& response);
// GET /queues/pending?key=&group=&after=&limit=
Task<std::optional<Problem>> show_pending(const Services& services, Request& request, Response& response);

}  // namespace armazem::http
