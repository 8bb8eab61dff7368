#include "http/protocol/message.h"

#include <gtest/gtest.h>

#include <set>

namespace armazem::http {
namespace {

TEST(Message, MethodsHaveNamesOfTheirOwn) {
  std::set<std::string_view> methods;
  for (std::size_t i = 0; i < method_count; ++i) methods.insert(to_string(static_cast<Method>(i)));
  EXPECT_EQ(methods.size(), method_count);
  EXPECT_EQ(to_string(Method::remove), "DELETE");
  EXPECT_EQ(to_string(Method::options), "OPTIONS");
  EXPECT_EQ(to_string(Method::other), "other");
}

TEST(Message, EachStatusHasALineOfItsOwn) {
  std::set<int> statuses;
  for (std::size_t i = 0; i + 1 < status_lines.size(); ++i) {
    const auto& [status, text] = status_lines[i];
    EXPECT_EQ(status_slot(status), i);
    EXPECT_TRUE(text.starts_with(std::to_string(status) + " ")) << text;
    statuses.insert(status);
  }
  EXPECT_EQ(statuses.size(), status_lines.size() - 1);
  EXPECT_EQ(status_lines[status_slot(200)].text, "200 OK");
  EXPECT_EQ(status_lines[status_slot(412)].text, "412 Precondition Failed");
}

TEST(Message, OtherStatusesShareTheLastSlot) {
  for (const int status : {0, 100, 199, 299, 418, 502, 506, 999, -1}) {
    EXPECT_EQ(status_slot(status), status_lines.size() - 1) << status;
  }
  EXPECT_EQ(status_lines.back().status, 0);
}

TEST(RequestHead, HasABodyWhenALengthOrChunksSaySo) {
  RequestHead head;
  EXPECT_FALSE(head.has_body());
  head.content_length = 0;
  EXPECT_FALSE(head.has_body());
  head.content_length = 1;
  EXPECT_TRUE(head.has_body());
  head.content_length.reset();
  head.chunked = true;
  EXPECT_TRUE(head.has_body());
}

TEST(Response, ContentIsTheStaticBodyWhenThereIsOne) {
  Response response;
  response.body = "own";
  EXPECT_EQ(response.content(), "own");
  response.static_body = "page";
  EXPECT_EQ(response.content(), "page");
}

TEST(Response, ClearForgetsEverything) {
  Response response;
  response.status = 404;
  response.add_header("Allow", "GET");
  response.add_header("ETag", "\"x\"");
  EXPECT_EQ(response.headers, "Allow: GET\r\nETag: \"x\"\r\n");
  response.body = "own";
  response.static_body = "page";
  response.clear();
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(response.headers, "");
  EXPECT_EQ(response.content(), "");
}

}  // namespace
}  // namespace armazem::http
