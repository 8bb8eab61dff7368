// The contract of ports/bucket.h. It runs on memory and on a directory, or on ARMAZEM_TEST_S3, which test_s3.py sets.
#include <gtest/gtest.h>

#include <cstdlib>
#include <future>

#include "adapters/bucket/directory_bucket.h"
#include "adapters/bucket/s3_bucket.h"
#include "support/memory_bucket.h"
#include "support/temp_dir.h"

namespace armazem::test {
namespace {

std::string variable(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

class BucketContract : public testing::TestWithParam<std::string> {
 protected:
  // `suffix` changes the name of the directory, or of the bucket of S3.
  std::unique_ptr<Bucket> open(const std::string& suffix = "") {
    if (GetParam() == "memory") return std::make_unique<MemoryBucket>();
    if (GetParam() == "directory") return make_directory_bucket(folder_.path().string() + suffix);
    S3Options options = parse_s3_url(variable("ARMAZEM_TEST_S3"), variable).value();
    EXPECT_TRUE(read_s3_credentials("", variable, options));
    options.prefix += folder_.path().filename().string() + "/";
    options.bucket_url += suffix;
    return make_s3_bucket(options);
  }

  TempDir folder_;
  std::unique_ptr<Bucket> bucket_ = open();
};

TEST_P(BucketContract, AnObjectIsNeverReplaced) {
  const std::string large = std::string("a\0b", 3) + std::string(std::size_t{3} << 20, 'x');
  EXPECT_EQ(bucket_->read(1, 10).value(), std::nullopt);
  EXPECT_TRUE(bucket_->create(1, large).value());
  EXPECT_FALSE(bucket_->create(1, large).value());
  EXPECT_FALSE(bucket_->create(1, "other").value());
  EXPECT_EQ(bucket_->read(1, 4).value(), large.substr(0, 4));
  EXPECT_TRUE(bucket_->read(1, large.size() + 1).value() == large);
  EXPECT_TRUE(bucket_->read(1, Bucket::whole).value() == large);
}

TEST_P(BucketContract, NumbersAreListedInOrderAndRemoved) {
  const std::vector<std::uint64_t> numbers{1, 2, 9999, 10'000, 1'234'567, object_number_max};
  for (const std::uint64_t number : numbers) ASSERT_TRUE(bucket_->create(number, "x").value());
  for (std::size_t i = 1; i < numbers.size(); ++i) EXPECT_EQ(bucket_->first_after(numbers[i - 1]).value(), numbers[i]);
  EXPECT_EQ(bucket_->first_after(555'555).value(), 1'234'567U);
  EXPECT_EQ(bucket_->first_after(object_number_max).value(), std::nullopt);
  for (const std::uint64_t number : numbers) {
    EXPECT_EQ(bucket_->first_after(0).value(), number);
    EXPECT_TRUE(bucket_->remove(number));
    EXPECT_TRUE(bucket_->remove(number));
    EXPECT_EQ(bucket_->read(number, 1).value(), std::nullopt);
  }
  EXPECT_EQ(bucket_->first_after(0).value(), std::nullopt);
}

TEST_P(BucketContract, AListHasTheSizesAfterAReplacement) {
  for (const std::uint64_t number : {9998U, 9999U, 10'000U, 10'001U}) ASSERT_TRUE(bucket_->create(number, "x").value());
  ASSERT_TRUE(bucket_->replace(10'000, "whole"));
  EXPECT_EQ(bucket_->read(10'000, Bucket::whole).value(), "whole");
  const std::vector<Bucket::Listed> page = bucket_->list(9998, 2).value();
  ASSERT_EQ(page.size(), 2U);
  EXPECT_TRUE(page[0].number == 9999 && page[0].bytes == 1 && page[1].number == 10'000 && page[1].bytes == 5);
}

TEST_P(BucketContract, ANoteChangesAndIsNoObject) {
  EXPECT_EQ(bucket_->read_note("note").value(), "");
  for (const char* const text : {"first", "2"}) {
    ASSERT_TRUE(bucket_->write_note("note", text).value());
    EXPECT_EQ(bucket_->read_note("note").value(), text);
    EXPECT_EQ(bucket_->create_note("once", text).value(), text[0] == 'f');
    EXPECT_EQ(bucket_->read_note("once").value(), "first");
  }
  EXPECT_EQ(bucket_->first_after(0).value(), std::nullopt);
}

TEST_P(BucketContract, TheFirstNoteOfAPrefixIsFound) {
  for (const char* const name : {"a-1", "c-1"}) ASSERT_TRUE(bucket_->create_note(name, "text").value());
  EXPECT_EQ(bucket_->first_note("b-").value(), "");
  for (const char* const name : {"b-9-x", "b-7-z", "b-8-y"}) ASSERT_TRUE(bucket_->create_note(name, "text").value());
  EXPECT_EQ(bucket_->first_note("b-").value(), "7-z");
}

class SharedBucketContract : public BucketContract {};

TEST_P(SharedBucketContract, ARaceHasOneWinner) {
  for (std::uint64_t number = 1; number <= 20; ++number) {
    const auto race = [&](const std::string& bytes) { return open()->create(number, bytes).value() ? bytes : ""; };
    std::vector<std::future<std::string>> racers;
    for (const char* const name : {"a", "b", "c", "d"}) racers.push_back(std::async(std::launch::async, race, name));
    std::string winners;
    for (auto& racer : racers) winners += racer.get();
    ASSERT_EQ(bucket_->read(number, Bucket::whole).value(), winners);
  }
}

TEST_P(SharedBucketContract, AMissingPlaceIsNotEmpty) {
  const auto missing = open("-missing");
  EXPECT_FALSE(missing->create(1, "x").has_value());
  EXPECT_FALSE(missing->read(1, 1).has_value());
  EXPECT_FALSE(missing->first_after(0).has_value());
  EXPECT_FALSE(missing->read_note("note").has_value());
  EXPECT_FALSE(missing->write_note("note", "x").has_value());
  EXPECT_FALSE(missing->remove(1).has_value());
}

std::string real_bucket() { return variable("ARMAZEM_TEST_S3").empty() ? "directory" : "s3"; }
INSTANTIATE_TEST_SUITE_P(All, BucketContract, testing::Values(std::string("memory"), real_bucket()));
INSTANTIATE_TEST_SUITE_P(Real, SharedBucketContract, testing::Values(real_bucket()));

}  // namespace
}  // namespace armazem::test
