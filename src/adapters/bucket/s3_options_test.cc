#include "adapters/bucket/s3_options.h"

#include <gtest/gtest.h>

#include <fstream>

#include "support/temp_dir.h"

namespace armazem {
namespace {

std::string no_variables(const char* /*name*/) { return ""; }

std::string place_of(std::string_view url, const Variables& variables = no_variables) {
  const Result<S3Options> options = parse_s3_url(url, variables);
  return options ? options->bucket_url + " " + options->prefix : "refused";
}

TEST(S3Url, NamesOneEndpoint) {
  EXPECT_EQ(place_of("s3://b"), "https://b.s3.us-east-1.amazonaws.com ");
  EXPECT_EQ(place_of("s3://b.c/x/y/?region=eu-west-1"), "https://s3.eu-west-1.amazonaws.com/b.c x/y/");
  EXPECT_EQ(place_of("s3://b/x?endpoint=store.example"), "https://store.example/b x/");
  EXPECT_EQ(place_of("s3://b/x?endpoint=http%3A%2F%2F[::1]:9000/"), "http://[::1]:9000/b x/");
  EXPECT_EQ(place_of("s3://b/x?endpoint=https://store.example/v1/s3/"), "https://store.example/v1/s3/b x/");
  EXPECT_EQ(place_of("s3://b/x?endpoint=store.example&style=host"), "https://b.store.example x/");
  const auto endpoint = [](std::string_view name) { return name == "AWS_ENDPOINT_URL" ? "https://own.example" : ""; };
  EXPECT_EQ(place_of("s3://b/x", endpoint), "https://own.example/b x/");
}

TEST(S3Url, RefusesWhatItMightMisread) {
  for (const char* const url :
       {"s3://", "s3:///x", "s3://b//x", "s3://b/../c", "s3://id:secret@b/x", "s3://b/x y",
        "s3://b?endpoint=", "s3://b?endpont=x", "s3://b?region=a&region=b", "s3://b?region=a/b",
        "s3://b?endpoint=ftp://x", "s3://b?endpoint=https://id:secret@x", "s3://b?exclusive=0", "s3://b?style=x",
        "s3://b?endpoint=x/../y", "s3://b?endpoint=x/y?z", "s3://b?endpoint=http://", "s3://b?endpoint=http:/x"}) {
    EXPECT_EQ(place_of(url), "refused") << url;
  }
}

TEST(S3Credentials, ComeFromFilesAsPeopleSaveThem) {
  const test::TempDir folder;
  for (const char* const text :
       {"AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=a/b=",
        "\xEF\xBB\xBF# mine\r\nexport AWS_ACCESS_KEY_ID='id'\r\nexport AWS_SECRET_ACCESS_KEY=\"a/b=\" \r\n",
        "[default]\naws_access_key_id = id\naws_secret_access_key = a/b=\n[other]\naws_access_key_id = other\n"}) {
    std::ofstream(folder.sub("file")) << text;
    S3Options options;
    ASSERT_TRUE(read_s3_credentials(folder.sub("file"), no_variables, options)) << text;
    EXPECT_EQ(options.credentials.key_id + " " + options.credentials.secret, "id a/b=");
  }
}

TEST(S3Credentials, MustExistAndCannotAddAHeader) {
  S3Options options;
  EXPECT_FALSE(read_s3_credentials("", no_variables, options));
  EXPECT_FALSE(read_s3_credentials("", [](const char*) { return "a\r\nHost: b"; }, options));
}

}  // namespace
}  // namespace armazem
