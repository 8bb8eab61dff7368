// What client commands parse and print, without a server. tests/api/cli/ runs the commands themselves.
#include "cli/client.h"

#include <gtest/gtest.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <thread>

#include "cli/answer_formats.h"
#include "io/io_loop.h"

namespace armazem::cli {
namespace {

struct Parsed {
  HttpAnswer answer;
  std::string error;
};

// What HttpClient makes of the answer of a server that then hangs up. Each piece is sent when the last one was read.
Parsed parse(std::string_view text, std::size_t piece = 1'000'000) {
  io::SocketAddress address;
  auto* const name = reinterpret_cast<sockaddr*>(&address.bytes);
  name->sa_family = AF_UNIX;
  const io::FileDescriptor listener(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  ARMAZEM_ASSERT(::bind(listener.get(), name, sizeof(sa_family_t)) == 0 && ::listen(listener.get(), 1) == 0);
  address.size = sizeof address.bytes;
  ARMAZEM_ASSERT(::getsockname(listener.get(), name, &address.size) == 0);
  const std::jthread server([&listener, text, piece]() mutable {
    const io::FileDescriptor client(::accept(listener.get(), nullptr, nullptr));
    char request[1000];
    ssize_t sent = ::recv(client.get(), request, sizeof request, 0);
    while (!text.empty() && sent > 0) {
      sent = ::send(client.get(), text.data(), std::min(piece, text.size()), MSG_NOSIGNAL);
      text.remove_prefix(static_cast<std::size_t>(std::max<ssize_t>(sent, 0)));
      for (int unread = 1; unread > 0 && ::ioctl(client.get(), SIOCOUTQ, &unread) == 0;) std::this_thread::yield();
    }
  });
  Parsed parsed;
  const SystemTime time;
  const Endpoint endpoint{{"localhost", 80}, nullptr, {address}};
  io::LoopGroup loops("test", 1);
  const auto ask = [&]() -> Task<void> {
    Sweeper sweeper(time);
    HttpClient client(loops[0], sweeper, endpoint, 1000);
    const HttpRequest request{.target = "/"};
    const Result<void> done = co_await client.exchange(request, Deadline::none(), parsed.answer);
    if (!done) parsed.error = done.error().message;
  };
  io::run_to_end(loops[0], ask());
  return parsed;
}

TEST(HttpClient, EveryFramingInPiecesOfEverySize) {
  const struct {
    const char* text;
    int status;
    const char* body;
    bool keep_alive;
  } cases[] = {
      {"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello", 200, "hello", true},
      {"HTTP/1.1 201 Created\r\ncontent-length: 0\r\n\r\n", 201, "", true},
      {"HTTP/1.1 204 No Content\r\n\r\n", 204, "", true},
      {"HTTP/1.1 304 Not Modified\r\nContent-Length: 12\r\n\r\n", 304, "", true},
      {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n6\r\n world\r\n0\r\n\r\n", 200,
       "hello world", true},
      {"HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: foo, Close\r\n\r\nok", 200, "ok", false},
      {"HTTP/1.0 200 OK\r\nContent-Length: 2\r\n\r\nok", 200, "ok", false},
      {"HTTP/1.1 200 OK\r\n\r\nuntil the end", 200, "until the end", false},
      {"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\nHTTP/1.1 404\r\nContent-Length: 1\r\n\r\nx",
       404, "x", true},
  };
  for (const auto& one : cases) {
    for (const std::size_t piece : {1U, 2U, 3U, 7U, 1000U}) {
      const Parsed parsed = parse(one.text, piece);
      EXPECT_EQ(parsed.error, "") << one.text;
      EXPECT_EQ(parsed.answer.status, one.status) << one.text;
      EXPECT_EQ(parsed.answer.body, one.body) << one.text;
      EXPECT_EQ(parsed.answer.keep_alive, one.keep_alive) << one.text;
    }
  }
}

TEST(HttpClient, LeavesWhatFollowsAlone) {
  EXPECT_EQ(parse("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nokHTTP/1.1 500").answer.body, "ok");
}

TEST(HttpClient, HeadersAreFoundInEitherCase) {
  const Parsed parsed = parse("HTTP/1.1 200 OK\r\nETag:  \"x\" \r\nX-Empty:\r\nContent-Length: 0\r\n\r\n");
  EXPECT_EQ(parsed.answer.header("etag"), "\"x\"");
  EXPECT_EQ(parsed.answer.header("X-EMPTY"), "");
  EXPECT_EQ(parsed.answer.header("X"), std::nullopt);
}

TEST(HttpClient, RefusesWhatIsNoAnswer) {
  for (const char* text : {
           "SSH-2.0-OpenSSH\r\n",
           "HTTP/2 200 OK\r\n\r\n",
           "HTTP/1.1 2x0 OK\r\n\r\n",
           "HTTP/1.1 200OK\r\n\r\n",
           "HTTP/1.1 101 Switching Protocols\r\n\r\n",
           "HTTP/1.1 200 OK\r\nContent-Length: 1x\r\n\r\nx",
           "HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\nx",
           "HTTP/1.1 200 OK\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\nxx",
           "HTTP/1.1 200 OK\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n",
           "HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip, chunked\r\n\r\n",
           "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
           "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhel",
           "HTTP/1.1 200 OK\r\nContent-Le",
       }) {
    EXPECT_NE(parse(text).error, "") << text;
  }
}

TEST(HttpClient, NothingGrowsWithoutBound) {
  EXPECT_NE(parse("HTTP/1.1 200 OK\r\nContent-Length: 1001\r\n\r\n").error, "");
  EXPECT_NE(parse("HTTP/1.1 200 OK\r\n\r\n" + std::string(1001, 'x')).error, "");
  EXPECT_NE(
      parse("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3e9\r\n" + std::string(1001, 'x') + "\r\n0\r\n\r\n")
          .error,
      "");
  EXPECT_NE(parse("HTTP/1.1 200 OK\r\nX: " + std::string(64 * 1024, 'x') + "\r\n\r\n").error, "");
  EXPECT_EQ(parse("HTTP/1.1 200 OK\r\nContent-Length: 1000\r\n\r\n" + std::string(1000, 'x')).error, "");
}

// "name=value;" of each member, or the complaint.
std::string split(std::string_view text) {
  const auto members = split_members(text);
  if (!members) return "! " + members.error().message;
  std::string all;
  for (const auto& [name, value] : *members) all.append(name).append("=").append(value).append(";");
  return all;
}

TEST(JsonMembers, StandAsTheyStood) {
  EXPECT_EQ(split(R"({"key":"a","n":1.50e+2,"o":{"x":[1, {"]":"}"}]},"t":true,"z":null})"),
            R"(key="a";n=1.50e+2;o={"x":[1, {"]":"}"}]};t=true;z=null;)");
  EXPECT_EQ(split(" { \"a\" : [ ] , \"b\":\"\" } \r"), "a=[ ];b=\"\";");
  EXPECT_EQ(split("{}"), "");
}

TEST(JsonMembers, StringsMayHoldAnything) {
  EXPECT_EQ(split(R"({"a":"\"},{\\","b":"é😀\u0000"})"), "a=\"\\\"},{\\\\\";b=\"é😀\\u0000\";");
}

TEST(JsonMembers, WhatIsCutOffOrBrokenIsSaid) {
  const std::string whole = R"({"key":"a\\","value":{"b":[1,2]},"n":12})";
  ASSERT_EQ(split(whole).front(), 'k');
  for (std::size_t size = 0; size < whole.size(); ++size) EXPECT_EQ(split(whole.substr(0, size)).front(), '!') << size;
  for (const char* text :
       {"[]", "\"a\"", "1", "{,}", "{\"a\"}", "{\"a\":}", "{\"a\":1,}", "{\"a\":1}x", "{\"a\":1}{", "{a:1}",
        "{\"a\":[}]}", "{\"a\":1 2}", "{\"a\":\"\n\"}", "{\"a\":\"\xff\"}", "{\"a\":]}", "{\"a\" 1}"}) {
    EXPECT_EQ(split(text).front(), '!') << text;
  }
}

TEST(JsonMembers, Strings) {
  EXPECT_EQ(string_of(R"("a\"\u00e9\n")"), "a\"é\n");
  EXPECT_EQ(string_of("1"), std::nullopt);
  EXPECT_EQ(string_of("\"a"), std::nullopt);
  const auto members = split_members(R"({"a":1,"b":2})");
  EXPECT_EQ(find_member(*members, "b"), "2");
  EXPECT_EQ(find_member(*members, "c"), std::nullopt);
}

class EventStreamTest : public testing::Test {
 protected:
  // "type=data;" of each event that came.
  std::string feed(std::string_view bytes, std::size_t piece = std::string_view::npos) {
    std::string seen;
    const UseText lines = by_line([&](std::string_view line) {
      const Result<std::optional<StreamEvent>> event = parser_.take(line);
      if (!event) return Result<void>(fail(event.error()));
      if (*event) seen += (*event)->type + "=" + (*event)->data + ";";
      return Result<void>();
    });
    while (!bytes.empty()) {
      EXPECT_TRUE(lines(bytes.substr(0, piece)).has_value());
      bytes.remove_prefix(std::min(piece, bytes.size()));
    }
    return seen;
  }
  EventStreamParser parser_;
};

constexpr std::string_view stream =
    "retry: 1000\n\nevent: put\nid: a-1\ndata: {\"key\":\"x\"}\n\n: nothing new\n\nid: a-2\n\ndata:one\ndata:  two\ndata\n\n";

TEST_F(EventStreamTest, EventsCommentsAndIds) {
  EXPECT_EQ(feed(stream), "put={\"key\":\"x\"};message=one\n two\n;");
  EXPECT_EQ(parser_.last_id(), "a-2");
}

TEST_F(EventStreamTest, InPiecesOfAnySize) {
  for (std::size_t piece = 1; piece < stream.size(); ++piece) {
    parser_ = EventStreamParser();
    EXPECT_EQ(feed(stream, piece), "put={\"key\":\"x\"};message=one\n two\n;") << piece;
  }
}

TEST_F(EventStreamTest, AnEventWithoutDataIsNone) {
  EXPECT_EQ(feed("event: put\nid: 7\n\ndata: x\n\n"), "message=x;");
  EXPECT_EQ(parser_.last_id(), "7");
}

TEST_F(EventStreamTest, EmptyDataIsData) { EXPECT_EQ(feed("data\n\ndata:\n\n"), "message=;message=;"); }

TEST_F(EventStreamTest, FieldsOfOthersAreIgnored) {
  EXPECT_EQ(feed("x: 1\nDATA: no\ndata : no\ndata: y\n\n"), "message=y;");
}

TEST_F(EventStreamTest, AnIdCountsWhenItsEventIsComplete) {
  feed("id: 1\ndata: a\n\nid: 2\ndata: b\n");
  EXPECT_EQ(parser_.last_id(), "1");
  parser_.restart();
  EXPECT_EQ(feed("data: c\n\n"), "message=c;") << "what was cut off is gone";
  EXPECT_EQ(parser_.last_id(), "1");
}

TEST_F(EventStreamTest, AnIdMayBeEmptiedButHoldsNoNul) {
  feed("id: 1\n\n");
  feed(std::string_view("id: 2\0\n\n", 8));
  EXPECT_EQ(parser_.last_id(), "1");
  feed("id\n\n");
  EXPECT_EQ(parser_.last_id(), "");
}

TEST_F(EventStreamTest, WhatIsEndlessIsRefused) {
  const std::string piece(100'000, 'x');
  Result<std::optional<StreamEvent>> event;
  for (int i = 0; event && i < 100; ++i) event = parser_.take("data: " + piece);
  EXPECT_FALSE(event.has_value());
  const UseText lines = by_line([](std::string_view) { return Result<void>(); }, EventStreamParser::event_bytes_max);
  Result<void> fed;
  for (int i = 0; fed && i < 100; ++i) fed = lines(piece);
  EXPECT_FALSE(fed.has_value());
}

TEST(Lines, AFailureOfTheUserEndsThem) {
  const UseText lines = by_line([](std::string_view) { return Result<void>(fail(ErrorCode::internal, "full")); });
  const Result<void> fed = lines("a\nb\n");
  ASSERT_FALSE(fed.has_value());
  EXPECT_EQ(fed.error().message, "full");
}

TEST(Terminal, WhatATerminalWouldObeyIsSpeltOut) {
  EXPECT_EQ(printable("plain, ol\u00e1 \U0001F600"), "plain, ol\u00e1 \U0001F600");
  EXPECT_EQ(printable("a\x1b[31m\a\n\x7f"), "a\\x1b[31m\\x07\\x0a\\x7f");
  EXPECT_EQ(printable("\u009b31m"), "\\xc2\\x9b31m") << "a control of eight bits";
  EXPECT_EQ(printable("\u0080"), "\\xc2\\x80");
  EXPECT_EQ(printable("\u00a0"), "\u00a0");
}

TEST(Terminal, BytesThatAreNoTextAreSpeltOut) {
  EXPECT_EQ(printable("a\xff\xc2"), "a\\xff\\xc2");
  EXPECT_EQ(printable("a\\b"), "a\\b");
}

TEST(BaseUrl, OnlyAnAddress) {
  const auto name = [](std::string_view url) { return endpoint_of(url, "")->name.text(); };
  EXPECT_EQ(name("http://localhost:8000"), "localhost:8000");
  EXPECT_EQ(name("http://localhost:8000/"), "localhost:8000");
  EXPECT_EQ(name("http://[::1]:8000"), "[::1]:8000");
  EXPECT_EQ(name("http://example.org"), "example.org:80");
  EXPECT_EQ(name("https://example.org/"), "example.org:443");
  EXPECT_EQ(name("localhost:8000"), "localhost:8000");
  EXPECT_EQ(endpoint_of("http://example.org/a/kv/", "")->base_path, "/a/kv");
  EXPECT_EQ(endpoint_of("http://example.org", "")->tls, nullptr);
  EXPECT_NE(endpoint_of("https://example.org:8443", "")->tls, nullptr);
  for (const char* url : {"", "http://", "https://", "https://x/store", "http://x/store", "http://u@x", "http://x:0",
                          "http://x:99999", "ftp://x"}) {
    EXPECT_FALSE(endpoint_of(url, "")) << url;
  }
}

}  // namespace
}  // namespace armazem::cli
