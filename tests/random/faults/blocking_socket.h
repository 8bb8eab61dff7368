// A connection to a port of 127.0.0.1, for a client that has a thread of its own.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "io/socket.h"

namespace armazem::faults {

// FAULT_CLIENTS_API_KEY, for servers that need a key. Empty without it.
[[nodiscard]] const std::string& api_key();

class BlockingSocket {
 public:
  explicit BlockingSocket(std::uint16_t port) : port_(port) {}

  [[nodiscard]] bool is_open() const noexcept { return socket_.get() >= 0; }
  // Does nothing if it is open.
  bool connect();
  [[nodiscard]] bool send(std::string_view bytes) const;
  // Appends at least one byte. False at the end of the stream, and at the deadline.
  bool receive_some(std::string& into, std::chrono::steady_clock::time_point deadline) const;
  void close() { socket_.reset(); }

 private:
  std::uint16_t port_;
  io::FileDescriptor socket_;
};

}  // namespace armazem::faults
