#include "server/handshake.h"

#include <cerrno>

#include "io/log.h"

namespace armazem {

Task<Handshake> accept_tls(io::IoHandle& socket, const io::ServerCertificate& certificate, const bool& timed_out) {
  socket.secure(certificate.context()->session_of_server());
  io::ShakeHands shake(socket);
  const int error = co_await shake;
  if (error == 0) co_return Handshake::secure;
  const bool plain_http = socket.tls()->met_plain_http();
  log::debug("no TLS", {{"reason", timed_out ? "no handshake in time" : socket.tls()->problem()}});
  socket.secure(nullptr);
  if (error != EPROTO || timed_out) co_return Handshake::lost;
  co_return plain_http ? Handshake::plain_http : Handshake::not_tls;
}

}  // namespace armazem
