// The server's side of the TLS handshake.
//
// Thread rule: the loop that owns the socket.
#pragma once

#include <cstdint>

#include "async/task.h"
#include "io/io_handle.h"
#include "io/tls.h"

namespace armazem {

enum class Handshake : std::uint8_t {
  secure,
  plain_http,  // the client speaks HTTP without TLS
  not_tls,     // it speaks something else, or a TLS that is not accepted
  lost,        // it is gone, or too late
};

// Unless the result is `secure`, the socket is left without TLS. When the time is over, the owner sets `timed_out` and
// cancels the socket.
Task<Handshake> accept_tls(io::IoHandle& socket, const io::ServerCertificate& certificate, const bool& timed_out);

}  // namespace armazem
