// The way to a client for what is no answer to its commands: messages, the lines of MONITOR, and CLIENT KILL.
//
// Thread rule: the connection's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace armazem::resp {

enum class Unblocking : std::uint8_t { timeout, error };

class Outlet {
 public:
  // Append only whole messages. The reference stays valid.
  [[nodiscard]] virtual std::string& push_buffer() noexcept = 0;
  // Begins to send the buffer, and returns the bytes that the socket has not taken.
  virtual std::size_t send_pushed() = 0;
  // Drops what is unsent and closes the connection. The session is not destroyed during this call.
  virtual void disconnect() = 0;
  // The same, except that commands which the store is running get their answers first.
  virtual void end_after_answers() = 0;
  // Ends a blocking command. Returns false if none waits.
  virtual bool unblock(Unblocking /*how*/) { return false; }
  [[nodiscard]] virtual std::size_t unsent() const noexcept = 0;
  // Returns false if the client has closed its side or was killed, or the server stops.
  [[nodiscard]] virtual bool stays_open() const noexcept = 0;

 protected:
  ~Outlet() = default;
};

}  // namespace armazem::resp
