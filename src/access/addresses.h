// Addresses of clients, networks such as 10.0.0.0/8, and the host names that the server answers to.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/result.h"

namespace armazem {

// An IPv6 address; an IPv4 address as ::ffff:a.b.c.d. All zero: not known.
using PeerAddress = std::array<std::uint8_t, 16>;

// Of a connected socket.
[[nodiscard]] PeerAddress peer_of(int socket) noexcept;
[[nodiscard]] std::string to_text(const PeerAddress& address);
// "192.0.2.7" or "2001:db8::7"; no port, no brackets.
[[nodiscard]] std::optional<PeerAddress> parse_address(std::string_view text);

[[nodiscard]] bool is_loopback(const PeerAddress& address) noexcept;

// What limits are counted by: an IPv4 address, or the /64 network of an IPv6 address, because one subscriber has all of
// that (RFC 6177).
[[nodiscard]] PeerAddress network_of(PeerAddress address) noexcept;

class NetworkList {
 public:
  // "10.0.0.0/8,127.0.0.1,::1"; an address alone is a network of one.
  [[nodiscard]] static Result<NetworkList> parse(std::string_view text);

  [[nodiscard]] bool contains(const PeerAddress& address) const noexcept;

  // The client of a request that came from `peer` with this X-Forwarded-For. Each proxy appends the address that called
  // it, so entries are trusted from the right, as long as a proxy of this list wrote them. The client may have made up
  // everything further left.
  [[nodiscard]] PeerAddress client_behind(const PeerAddress& peer, std::string_view forwarded_for) const;

 private:
  struct Network {
    PeerAddress address{};
    int bits = 128;
  };
  std::vector<Network> networks_;
};

// The host names that a listener without API keys answers to.
//
// Any web site can make its own name lead to 127.0.0.1 (DNS rebinding). The browser then takes our answers for that
// site's own, and its scripts may read and write everything. The Host header still has the site's name, so that name is
// refused. IP addresses and localhost cannot be rebound. With API keys no check is needed: the site has no key.
struct HostNames {
  std::vector<std::string> names;  // besides IP addresses, localhost and *.localhost; without ports

  // `host` is the value of a Host header, with or without a port.
  [[nodiscard]] bool contain(std::string_view host) const noexcept;
};

// Letters, digits, '-', '_' and '.', at most 253 of them.
[[nodiscard]] bool is_host_name(std::string_view text) noexcept;

}  // namespace armazem
