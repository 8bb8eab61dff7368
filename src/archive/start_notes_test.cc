#include "archive/start_notes.h"

#include <gtest/gtest.h>

namespace armazem::archive {
namespace {

TEST(StartNotes, LeadToAStoreThatHasGoneOnFromTheNewestObject) {
  EXPECT_TRUE(StartNotes().lead_to({{0, 0}}, 50));
  EXPECT_TRUE(StartNotes().lead_to({{0, 0}, {7, 50}}, 50));
  EXPECT_TRUE(StartNotes{{7}}.lead_to({{0, 0}, {7, 10}}, 50));
  EXPECT_TRUE(StartNotes{{7}}.lead_to({{7, 10}, {3, 60}, {9, 70}}, 50));
}

TEST(StartNotes, LeadToNoCopyThatHasPartedEarlier) {
  EXPECT_FALSE(StartNotes().lead_to({{0, 0}, {7, 49}}, 50));
  EXPECT_FALSE(StartNotes{{7}}.lead_to({{7, 10}, {3, 49}, {9, 70}}, 50));
  EXPECT_FALSE(StartNotes{{7}}.lead_to({{0, 0}, {3, 50}}, 50));
  EXPECT_FALSE(StartNotes{{7}}.lead_to({{0, 0}}, 50));
}

TEST(StartNotes, AllOfThemCount) {
  const StartNotes notes{{3, 7}};
  EXPECT_TRUE(notes.lead_to({{7, 10}, {3, 20}}, 50));
  EXPECT_FALSE(notes.lead_to({{7, 10}, {9, 60}}, 50));
}

}  // namespace
}  // namespace armazem::archive
