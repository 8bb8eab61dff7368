#include "access/addresses.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>

#include "io/socket.h"

namespace armazem {
namespace {

PeerAddress address(const char* text) {
  PeerAddress bytes{};
  EXPECT_EQ(inet_pton(AF_INET6, text, bytes.data()), 1) << text;
  return bytes;
}

TEST(PeerAddress, Text) {
  EXPECT_EQ(to_text(address("::ffff:192.0.2.7")), "192.0.2.7");
  EXPECT_EQ(to_text(address("2001:db8::7")), "2001:db8::7");
  EXPECT_EQ(to_text(PeerAddress{}), "::");
}

TEST(PeerAddress, OneSubscriberIsOneNetwork) {
  EXPECT_EQ(network_of(address("2001:db8:0:1:aaaa::1")), network_of(address("2001:db8:0:1:bbbb::2")));
  EXPECT_NE(network_of(address("2001:db8:0:1::1")), network_of(address("2001:db8:0:2::1")));
  EXPECT_NE(network_of(address("::ffff:192.0.2.7")), network_of(address("::ffff:192.0.2.8")));
}

TEST(PeerAddress, OfASocket) {
  const io::FileDescriptor listener(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_in where{};
  where.sin_family = AF_INET;
  where.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof where;
  ASSERT_EQ(bind(listener.get(), reinterpret_cast<sockaddr*>(&where), size), 0);
  ASSERT_EQ(listen(listener.get(), 1), 0);
  ASSERT_EQ(getsockname(listener.get(), reinterpret_cast<sockaddr*>(&where), &size), 0);
  const io::FileDescriptor client(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  ASSERT_EQ(connect(client.get(), reinterpret_cast<sockaddr*>(&where), size), 0);
  const io::FileDescriptor accepted(accept(listener.get(), nullptr, nullptr));
  EXPECT_EQ(to_text(peer_of(accepted.get())), "127.0.0.1");
  EXPECT_EQ(peer_of(-1), PeerAddress{});
}

PeerAddress at(std::string_view text) { return parse_address(text).value_or(PeerAddress{}); }

NetworkList networks(std::string_view text) {
  const Result<NetworkList> list = NetworkList::parse(text);
  EXPECT_TRUE(list.has_value()) << text;
  return list ? *list : NetworkList();
}

TEST(NetworkList, ContainsWhatBeginsAlike) {
  const NetworkList list = networks("10.0.0.0/8, 192.168.4.0/22,127.0.0.1,2001:db8::/32,::1");
  for (const auto* inside : {"10.0.0.0", "10.255.1.2", "192.168.7.255", "127.0.0.1", "2001:db8:ffff::1", "::1"}) {
    EXPECT_TRUE(list.contains(at(inside))) << inside;
  }
  for (const auto* outside : {"11.0.0.0", "192.168.8.0", "192.168.3.255", "127.0.0.2", "2001:db9::", "::2", "::"}) {
    EXPECT_FALSE(list.contains(at(outside))) << outside;
  }
  EXPECT_TRUE(networks("0.0.0.0/0").contains(at("8.8.8.8")));
  EXPECT_FALSE(networks("0.0.0.0/0").contains(at("2001:db8::1"))) << "IPv4 only";
}

TEST(NetworkList, RefusesWhatIsNone) {
  for (const auto* text :
       {"10.0.0.0/33", "10.0.0.0/", "10.0.0.0/-1", "10.0.0/8", "::1/129", "proxy.example", "10.0.0.1,,10.0.0.2"}) {
    EXPECT_FALSE(NetworkList::parse(text).has_value()) << text;
  }
}

TEST(NetworkList, BelievesOnlyItsProxies) {
  const NetworkList proxies = networks("10.0.0.0/8");
  const PeerAddress proxy = at("10.0.0.1");
  EXPECT_EQ(proxies.client_behind(proxy, "203.0.113.9"), at("203.0.113.9"));
  EXPECT_EQ(proxies.client_behind(proxy, "made-up, 1.2.3.4, 203.0.113.9, 10.0.0.7"), at("203.0.113.9"))
      << "from the right";
  EXPECT_EQ(proxies.client_behind(at("203.0.113.9"), "1.2.3.4"), at("203.0.113.9")) << "anybody may write the header";
  EXPECT_EQ(proxies.client_behind(proxy, ""), proxy);
  EXPECT_EQ(proxies.client_behind(proxy, "1.2.3.4, unknown"), proxy);
  EXPECT_EQ(proxies.client_behind(proxy, "2001:db8::5"), at("2001:db8::5"));
  EXPECT_EQ(proxies.client_behind(proxy, "203.0.113.9:4711"), at("203.0.113.9")) << "some proxies add the port";
  EXPECT_EQ(proxies.client_behind(proxy, "[2001:db8::5]:4711"), at("2001:db8::5"));
  for (const auto* broken : {"[", "[]", ":", "[:80"}) EXPECT_EQ(proxies.client_behind(proxy, broken), proxy) << broken;
}

TEST(HostNames, AddressesAndLocalhostAreAlwaysKnown) {
  const HostNames hosts;
  for (const char* host : {"127.0.0.1", "127.0.0.1:8000", "192.0.2.7:80", "[::1]", "[::1]:8000", "localhost",
                           "localhost:8000", "LocalHost", "dev.localhost:1", "localhost.:8000"}) {
    EXPECT_TRUE(hosts.contain(host)) << host;
  }
}

TEST(HostNames, OthersMustBeGiven) {
  const HostNames hosts({"store.example", "armazem", "dot.example."});
  for (const char* host : {"store.example", "Store.Example:443", "store.example.", "armazem:8000", "dot.example"})
    EXPECT_TRUE(hosts.contain(host)) << host;
  for (const char* host :
       {"", ".", ":8000", "evil.example", "evil.example.", "evil.example:8000", "notlocalhost",
        "localhost.evil.example", "127.0.0.1.evil.example", "x.store.example", "store.example.evil", "1e.example"}) {
    EXPECT_FALSE(hosts.contain(host)) << host;
  }
}

TEST(HostNames, NamesHaveNoPortAndNoScheme) {
  EXPECT_TRUE(is_host_name("a-b_c.Example"));
  for (const char* text : {"", "a:80", "http://a", "a b", "a\"", "\xC3\xA9"}) EXPECT_FALSE(is_host_name(text)) << text;
  EXPECT_FALSE(is_host_name(std::string(254, 'a')));
}

}  // namespace
}  // namespace armazem
