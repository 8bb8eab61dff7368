#include "access/addresses.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstring>

#include "core/ascii.h"
#include "core/text.h"

namespace armazem {
namespace {

constexpr std::array<std::uint8_t, 12> ipv4_prefix{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xFF, 0xFF};

bool is_ipv4(const PeerAddress& address) noexcept {
  return std::equal(ipv4_prefix.begin(), ipv4_prefix.end(), address.begin());
}

bool same_beginning(const PeerAddress& a, const PeerAddress& b, int bits) noexcept {
  const auto whole = static_cast<std::size_t>(bits / 8);
  if (!std::equal(a.begin(), a.begin() + bits / 8, b.begin())) return false;
  const int rest = bits % 8;
  return rest == 0 || ((a[whole] ^ b[whole]) >> (8 - rest)) == 0;
}

// Takes the last entry off a comma-separated list.
std::string_view take_last(std::string_view& list) noexcept {
  const auto comma = list.rfind(',');
  const std::string_view last = comma == list.npos ? list : list.substr(comma + 1);
  list = comma == list.npos ? std::string_view() : list.substr(0, comma);
  return trim(last);
}

// Some proxies add the client's port: "192.0.2.7:4711", "[2001:db8::7]:4711".
std::string_view without_port(std::string_view entry) noexcept {
  if (entry.starts_with('[')) return entry.substr(1, entry.find(']') - 1);
  return std::ranges::count(entry, ':') == 1 ? entry.substr(0, entry.find(':')) : entry;
}

}  // namespace

PeerAddress peer_of(int socket) noexcept {
  sockaddr_storage from{};
  socklen_t size = sizeof from;
  PeerAddress address{};
  if (::getpeername(socket, reinterpret_cast<sockaddr*>(&from), &size) != 0) return address;
  if (from.ss_family == AF_INET6) {
    std::memcpy(address.data(), &reinterpret_cast<const sockaddr_in6*>(&from)->sin6_addr, address.size());
  } else if (from.ss_family == AF_INET) {
    std::ranges::copy(ipv4_prefix, address.begin());
    std::memcpy(address.data() + ipv4_prefix.size(), &reinterpret_cast<const sockaddr_in*>(&from)->sin_addr, 4);
  } else if (from.ss_family == AF_UNIX) {
    return *parse_address("127.0.0.1");
  }
  return address;
}

std::string to_text(const PeerAddress& address) {
  char text[INET6_ADDRSTRLEN] = "";
  const bool ipv4 = is_ipv4(address);
  ::inet_ntop(ipv4 ? AF_INET : AF_INET6, address.data() + (ipv4 ? ipv4_prefix.size() : 0), text, sizeof text);
  return text;
}

std::optional<PeerAddress> parse_address(std::string_view text) {
  const bool ipv4 = text.find(':') == text.npos;
  PeerAddress address{};
  if (ipv4) std::ranges::copy(ipv4_prefix, address.begin());
  std::uint8_t* const bytes = address.data() + (ipv4 ? ipv4_prefix.size() : 0);
  if (::inet_pton(ipv4 ? AF_INET : AF_INET6, std::string(text).c_str(), bytes) != 1) return std::nullopt;
  return address;
}

bool is_loopback(const PeerAddress& address) noexcept {
  static const NetworkList loopback = NetworkList::parse("127.0.0.0/8,::1").value_or(NetworkList());
  return loopback.contains(address);
}

PeerAddress network_of(PeerAddress address) noexcept {
  if (!is_ipv4(address)) std::fill(address.begin() + 8, address.end(), std::uint8_t{0});
  return address;
}

Result<NetworkList> NetworkList::parse(std::string_view text) {
  NetworkList list;
  while (!text.empty()) {
    const std::string_view entry = take_last(text);
    const auto slash = entry.find('/');
    const std::string_view address = entry.substr(0, slash);
    const auto parsed = parse_address(address);
    const std::optional<unsigned> most = address.find(':') == address.npos ? 32 : 128;
    const auto bits = slash == entry.npos ? most : parse_digits<unsigned>(entry.substr(slash + 1));
    if (!parsed || !bits || *bits > *most) {
      return fail(ErrorCode::invalid_argument,
                  "'" + std::string(entry) + "' is not an address or a network; write for example 10.0.0.0/8 or ::1");
    }
    list.networks_.push_back({*parsed, static_cast<int>(*bits + 128 - *most)});
  }
  return list;
}

bool NetworkList::contains(const PeerAddress& address) const noexcept {
  return std::ranges::any_of(
      networks_, [&](const Network& network) { return same_beginning(address, network.address, network.bits); });
}

PeerAddress NetworkList::client_behind(const PeerAddress& peer, std::string_view forwarded_for) const {
  PeerAddress client = peer;
  while (!forwarded_for.empty() && contains(client)) {
    const auto before = parse_address(without_port(take_last(forwarded_for)));
    if (!before) break;
    client = *before;
  }
  return client;
}

bool HostNames::contain(std::string_view host) const noexcept {
  if (host.starts_with('[')) return true;  // an IPv6 address
  // "store.example." is the same name, written to its end (RFC 1034, section 3.1).
  const auto without_last_dot = [](std::string_view name) {
    return name.ends_with('.') ? name.substr(0, name.size() - 1) : name;
  };
  const std::string_view name = without_last_dot(host.substr(0, host.find(':')));
  if (name.empty()) return false;
  // Browsers read a host that ends in a number as an IPv4 address (WHATWG URL, host parsing).
  if (std::ranges::all_of(name, [](char c) { return (c >= '0' && c <= '9') || c == '.'; })) return true;
  if (equal_ignoring_case(name.substr(name.rfind('.') + 1), "localhost")) return true;
  return std::ranges::any_of(
      names, [&](const std::string& known) { return equal_ignoring_case(name, without_last_dot(known)); });
}

bool is_host_name(std::string_view text) noexcept {
  constexpr std::string_view allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
  return !text.empty() && text.size() <= 253 && text.find_first_not_of(allowed) == text.npos;
}

}  // namespace armazem
