// A small hash or set answers as one record does, even if it is paged. Large ones must not pay for that.
#include <algorithm>
#include <string>
#include <vector>

#include "collections/any_shape.h"
#include "collections/members.h"
#include "collections/test_store.h"

namespace armazem::test {
namespace {

using Names = std::vector<std::string>;

Names names_of_length(std::size_t count, std::size_t length) {
  Names names;
  for (std::size_t i = 0; i < count; ++i) names.emplace_back(std::to_string(i)).resize(length, '.');
  return names;
}

Collection members_named(const Names& names) {
  Collection members;
  for (const std::string& name : names) members.push_back({name});
  return members;
}

std::string flat_form_of(Names names, Shape shape) {
  std::ranges::sort(names);
  return encode_collection(members_named(names), shape).bytes;
}

void add_named(TestStore& store, const Names& names, Shape shape = Shape::set) {
  store.run([&](TransactionView& view) {
    EXPECT_TRUE(add_members(view, 0, shape, members_named(names)));
    return "";
  });
}

std::string set_within(TestStore& store, std::size_t bytes_max) {
  return store.run([bytes_max](TransactionView& view) {
    const std::optional<Collection> all = Members(view, 0, Shape::set).all_within(bytes_max);
    return all ? encode_collection(*all, Shape::set).bytes : "too large";
  });
}

TEST(SortByName, IsBytewise) {
  const Names names{"\xFF", "12345678b", {"a\0", 2}, "12345678", "a", "", "12345678a", "a\x80", "b", {"\0", 1}};
  Collection members = members_named(names);
  sort_by_name(members);
  EXPECT_EQ(encode_collection(members, Shape::set).bytes, flat_form_of(names, Shape::set));
}

TEST(ChangeLog, GetsTheHeadOfAPagedSetAndTheValueOfAFlatOne) {
  TestStore store(1, limits::page_bytes_default);
  add_named(store, {"a", "b"});
  EXPECT_EQ(store.logged_values, Names{flat_form_of({"a", "b"}, Shape::set)});
  add_named(store, names_of_length(300, 3));
  EXPECT_EQ(store.logged_values, Names{"head"});
}

TEST(AllWithin, TheLimitIsExactAlsoForUnevenMembers) {
  Names names = names_of_length(300, 3);
  for (const std::string& name : names_of_length(280, 200)) names.push_back(name);
  const std::string flat = flat_form_of(names, Shape::set);
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    TestStore store(seed, limits::page_bytes_default);
    store.has_sized_heads = seed % 2 == 0;
    add_named(store, names);
    store.later_percent = 50;
    EXPECT_EQ(set_within(store, flat.size()), flat) << "seed " << seed;
    EXPECT_EQ(set_within(store, flat.size() - 1), "too large") << "seed " << seed;
  }
}

TEST(AllWithin, ReadsLittleOfAMuchLargerSet) {
  TestStore store(1, limits::page_bytes_default);
  store.has_sized_heads = false;
  add_named(store, names_of_length(25'000, 100));
  store.run([](TransactionView& view) {
    EXPECT_FALSE(Members(view, 0, Shape::set).all_within(limits::ordered_collection_bytes_max));
    EXPECT_LT(view.workspace().loaded_bytes(), 10 * limits::page_bytes_default);
    return "";
  });
}

}  // namespace
}  // namespace armazem::test
