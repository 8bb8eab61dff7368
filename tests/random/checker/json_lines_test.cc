#include "checker/json_lines.h"

#include <gtest/gtest.h>

#include <sstream>

#include "checker/check.h"
#include "checker/edn.h"
#include "checker/histories.h"
#include "checker/meetings.h"
#include "checker/random_history.h"

namespace armazem::checker {
namespace {

std::string lines_of(const History& history) {
  std::string lines;
  for (const Event& event : history.events) append_event(lines, event);
  for (const FinalState& state : history.finals) append_final(lines, state);
  return lines;
}

TEST(JsonLines, WhatIsWrittenIsReadAgain) {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    RandomHistoryOptions made;
    made.applied = seed % 2 == 0;
    const std::string lines = lines_of(random_history(seed, made));
    std::istringstream in(lines);
    HistoryReader reader;
    ASSERT_TRUE(reader.read(in).has_value());
    EXPECT_EQ(lines_of(reader.history()), lines);
  }
}

TEST(JsonLines, AResolutionFindsItsOperation) {
  HistoryBuilder made;
  Event& event = made.accepted(0, 10, 1, 1);
  std::string lines;
  append_event(lines, event, version_of(1));
  append_resolution(lines, event.key, version_of(1), Resolution::applied, version_of(4, 1));
  std::istringstream in(lines);
  HistoryReader reader;
  ASSERT_TRUE(reader.read(in).has_value());
  EXPECT_EQ(reader.history().events.front().resolution, Resolution::applied);
  EXPECT_EQ(reader.history().events.front().version, version_of(4, 1));
}

TEST(JsonLines, AnErrorNamesItsLine) {
  for (const char* const wrong :
       {"{", R"({"type":"op"})", R"({"type":"op","key":1,"op":"swap"})",
        R"({"type":"resolution","key":1,"operation":"x"})",
        R"({"type":"op","key":1,"op":"put","invoked":1,"outcome":"fine"})", R"({"type":"op","key":-1,"op":"put"})"}) {
    std::istringstream in(std::string("\n") + wrong + "\n");
    HistoryReader reader;
    const auto read = reader.read(in);
    ASSERT_FALSE(read.has_value()) << wrong;
    EXPECT_TRUE(read.error().message.starts_with("line 2: ")) << read.error().message;
  }
}

TEST(Edn, IsWhatOtherCheckersRead) {
  HistoryBuilder made;
  made.put(0, 10, 1, 1);
  Event& swap = made.put(20, 30, 2, 2);
  swap.conditional = true;
  swap.if_match = version_of(1);
  made.strong(40, 50, 2, 2);
  made.remove(60, 70, 3);
  made.lost_put(80, 4);
  made.cached(90, 95, 2, 2);
  made.refused(90, 95, 5);
  std::ostringstream out;
  write_edn(out, made.history);
  EXPECT_EQ(out.str(),
            "{:process 0, :type :invoke, :f :write, :key 0, :value 1, :time 0}\n"
            "{:process 0, :type :ok, :f :write, :key 0, :value 1, :time 10000}\n"
            "{:process 0, :type :invoke, :f :cas, :key 0, :value [1 2], :time 20000}\n"
            "{:process 0, :type :ok, :f :cas, :key 0, :value [1 2], :time 30000}\n"
            "{:process 0, :type :invoke, :f :read, :key 0, :value nil, :time 40000}\n"
            "{:process 0, :type :ok, :f :read, :key 0, :value 2, :time 50000}\n"
            "{:process 0, :type :invoke, :f :write, :key 0, :value nil, :time 60000}\n"
            "{:process 0, :type :ok, :f :write, :key 0, :value nil, :time 70000}\n"
            "{:process 0, :type :invoke, :f :write, :key 0, :value 4, :time 80000}\n");
}

std::string edn_of(const History& history) {
  std::ostringstream out;
  write_edn(out, history);
  return out.str();
}

// The 412 names the version that is there, which is not that of the refused value.
TEST(Edn, ARefusedPutDoesNotChangeWhatAVersionHolds) {
  HistoryBuilder made;
  made.put(0, 10, 1, 1);
  made.condition_failed(20, 30, 7, 1);
  Event& swap = made.put(40, 50, 2, 2);
  swap.conditional = true;
  swap.if_match = version_of(1);
  const std::string edn = edn_of(made.history);
  EXPECT_NE(edn.find(":f :cas, :key 0, :value [1 2]"), std::string::npos) << edn;
  EXPECT_EQ(edn.find('7'), std::string::npos) << edn;
}

// Knossos refuses a process that goes on after an operation whose end is open.
TEST(Edn, AClientGoesOnAsANewProcessAfterAnOpenOperation) {
  HistoryBuilder made;
  made.accepted(0, 10, 1, 1);
  made.lost_put(20, 2);
  made.strong(30, 40, 1);
  made.strong(35, 45, 1).client = 1;
  EXPECT_EQ(edn_of(made.history),
            "{:process 0, :type :invoke, :f :write, :key 0, :value 1, :time 0}\n"
            "{:process 0, :type :info, :f :write, :key 0, :value 1, :time 10000}\n"
            "{:process 2, :type :invoke, :f :write, :key 0, :value 2, :time 20000}\n"
            "{:process 3, :type :invoke, :f :read, :key 0, :value nil, :time 30000}\n"
            "{:process 1, :type :invoke, :f :read, :key 0, :value nil, :time 35000}\n"
            "{:process 3, :type :ok, :f :read, :key 0, :value 1, :time 40000}\n"
            "{:process 1, :type :ok, :f :read, :key 0, :value 1, :time 45000}\n");
}

TEST(Meetings, CountsReadsRightAfterAWriteAndRacesOfConditions) {
  HistoryBuilder made;
  made.put(0, 1000, 1, 1);
  made.strong(1900, 2500, 1);  // within 1 ms
  made.strong(2001, 2500, 1);  // later
  made.cached(1900, 2500, 1, 1);
  made.put(3000, 4000, 2, 2).conditional = true;
  made.condition_failed(3500, 4500, 3, 2);
  made.condition_failed(5000, 6000, 4, 2);  // alone
  const Meetings found = count_meetings(made.history);
  EXPECT_EQ(found.strong_reads, 2);
  EXPECT_EQ(found.reads_after_write, 1);
  EXPECT_EQ(found.conditional_writes, 3);
  EXPECT_EQ(found.races, 2);
}

}  // namespace
}  // namespace armazem::checker
