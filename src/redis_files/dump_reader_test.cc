#include "redis_files/dump_reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "redis_files/dump_writer.h"

namespace armazem::redis_files {
namespace {

using namespace std::string_literals;
using testing::HasSubstr;

struct ReadDump {
  std::vector<DumpPart> parts;
  Losses losses;
  std::string error;
};

ReadDump read_dump(std::string_view bytes) {
  ReadDump read;
  FileInput in = FileInput::of_bytes(bytes);
  DumpReader reader(in, read.losses, 1000);
  Result<const DumpPart*> part = reader.next();
  for (; part && *part != nullptr; part = reader.next()) read.parts.push_back(**part);
  if (!part) read.error = part.error().message;
  return read;
}

std::string with_end(std::string dump) {
  dump.push_back('\xFF');
  put_little_endian(dump, extend_checksum(0, dump), 8);
  return dump;
}

std::string dump_of_list(const Collection& elements) {
  DumpWriter writer;
  writer.begin_collection({3, "jobs", 12'345}, Shape::list, elements.size(), 0);
  writer.add_members(elements);
  EXPECT_TRUE(writer.end_collection());
  writer.finish();
  return writer.take();
}

TEST(DumpReader, TheChecksumHasItsPublishedCheckValue) {
  EXPECT_EQ(extend_checksum(0, "123456789"), 0xE9C6'D914'C4B8'D9CA);
}

TEST(DumpReader, ALargeCollectionComesInParts) {
  const std::string element(1000, 'x');
  const ReadDump read = read_dump(dump_of_list(Collection(300, {element})));
  ASSERT_EQ(read.parts.size(), 2U) << read.error;
  EXPECT_EQ(read.parts[0].count + read.parts[1].count, 300U);
  EXPECT_FALSE(read.parts[0].is_last);
  EXPECT_TRUE(read.parts[1].is_last);
  EXPECT_EQ(read.parts[1].database, 3);
  EXPECT_EQ(read.parts[1].expires_at_ms, 12'345U);
}

TEST(DumpReader, EveryCutAndEveryChangedByteIsAnError) {
  const std::string dump = dump_of_list({{"a"}, {"b"}});
  for (std::size_t at = 0; at < dump.size(); ++at) {
    std::string changed = dump;
    changed[at] ^= 1;
    EXPECT_THAT(read_dump(changed).error, HasSubstr("at byte")) << at;
    EXPECT_THAT(read_dump(dump.substr(0, at)).error, HasSubstr("at byte")) << at;
  }
}

TEST(DumpReader, AFalseLengthTakesNoMemory) {
  const std::string huge = "\x81\x7F\0\0\0\0\0\0\0"s;
  for (const std::string& start : {"\0"s, "\0\1k"s, "\1\1k"s, "\0\1k\xC3\1"s, "\x0F\1k"s, "\x10\1k"s}) {
    EXPECT_THAT(read_dump(with_end("REDIS0011"s.append(start).append(huge))).error, HasSubstr("at byte"));
  }
}

TEST(DumpReader, JudgesTypesAndNotTheVersion) {
  EXPECT_EQ(read_dump(with_end("REDIS0099\0\1k\1v"s)).parts.size(), 1U);
  const std::string hash = "\x16\1k\1\1n\1v" + std::string(8, '\xFF');
  EXPECT_EQ(read_dump(with_end("VALKEY080" + hash)).parts.size(), 1U);
  EXPECT_THAT(read_dump(with_end("REDIS0012" + hash)).error, HasSubstr("unknown type 22"));
}

TEST(DumpReader, NamesALossAndKeepsTheRest) {
  const ReadDump read = read_dump(dump_of_list({{"a"}, {std::string(1001, 'x')}, {"b"}}));
  EXPECT_THAT(read.losses.text(), HasSubstr("'jobs' in database 3, a value of more than 1000 bytes"));
  EXPECT_EQ(read.parts.at(0).count, 2U);
}

}  // namespace
}  // namespace armazem::redis_files
