// The way to a client for the messages of its subscriptions, which are no answers to commands.
//
// Thread rule: the connection's loop.
#pragma once

#include <cstddef>
#include <string>

namespace armazem::resp {

class Outlet {
 public:
  // Append only whole messages. The reference stays valid.
  [[nodiscard]] virtual std::string& push_buffer() noexcept = 0;
  // Begins to send the buffer, and returns the bytes that the socket has not taken.
  virtual std::size_t send_pushed() = 0;
  // Drops what is unsent and closes the connection. The session is not destroyed during this call.
  virtual void disconnect() = 0;

 protected:
  ~Outlet() = default;
};

}  // namespace armazem::resp
