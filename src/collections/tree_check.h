// Checks the trees of all paged collections of a store, and finds pages without an owner (docs/design/collections.md).
//
// A page has an owner if a head leads to it, even an expired one. It also has one if it, or a page above it, has a place
// in the sweep's index: then it is being cleaned up. All records must come from one moment of the store.
//
// The check reads nothing itself, so a store can feed it from two scans in key order. It keeps every head, and a summary
// of each page of the collection that it is reading.
//
// Thread rule: one thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/collection.h"
#include "core/head.h"
#include "core/page.h"

namespace armazem {

struct TreeReport {
  static constexpr std::size_t named_max = 10;
  struct Damage {
    std::string key;
    std::string what;
  };

  std::uint64_t collections = 0;
  std::uint64_t pages = 0;
  std::uint64_t dropped_pages = 0;  // These wait for the sweep.
  std::uint64_t pages_without_owner = 0;
  std::uint64_t damaged_collections = 0;
  std::vector<Damage> damage;  // It names the first `named_max` of them.
};

class TreeCheck {
 public:
  // Call it first, for every record of ValueForm::paged that is no page.
  void add_head(std::string_view key, std::string_view content_type, std::string_view bytes);
  // Call it when a key has a place in the sweep's index, before `add_page` for that key. Other keys are ignored.
  void add_place(std::string_view key);
  // Call it for every key that begins with `page_key_prefix`, in their order.
  void add_page(std::string_view key, std::string_view bytes);
  [[nodiscard]] TreeReport finish();

 private:
  struct Owner {
    std::string key;
    Shape shape = Shape::string;
    Head head;
  };
  struct Child {
    PageChild page;
    std::string lower_bound;
  };
  // The keys in a summary are shortened, because one of them may have megabytes.
  struct Summary {
    bool is_well_formed = false;
    bool is_dropped = false;
    bool is_reached = false;
    bool has_names = false;  // Every entry of the leaf is valid in a tree of names.
    bool has_scores = false;  // Every entry of the leaf is valid in a tree of scores.
    bool has_stream_entries = false;  // These two say the same for the first two trees of a stream.
    bool has_stream_groups = false;
    unsigned level = 0;
    std::uint64_t entries = 0;
    std::uint64_t digest_as_names = 0;  // These two are sums over the members, so their order does not matter.
    std::uint64_t digest_as_scores = 0;
    std::uint64_t digest_as_groups = 0;  // These two are sums over the pending entries of a stream.
    std::uint64_t digest_as_index = 0;
    std::string first_key;
    std::string last_key;
    std::vector<Child> children;
  };
  enum class Content : std::uint8_t { elements, names, scores, stream_entries, stream_groups, stream_index };
  struct Bounds {
    std::string_view lower;
    std::optional<std::string_view> upper;
  };
  struct Total {
    std::uint64_t entries = 0;
    std::uint64_t digest = 0;
  };

  void summarize_leaf(const PageView& leaf, Summary& summary) const;
  void summarize_stream_leaf(const PageView& leaf, const Head& head, Summary& summary) const;
  void end_collection();
  void check_collection(const Owner& owner);
  Total check_tree(const TreeRoot& root, Content content);
  Total check_page(std::uint64_t number, std::optional<unsigned> level, Content content, Bounds bounds);
  Total check_leaf(std::uint64_t number, const Summary& leaf, Content content, Bounds bounds);
  void mark_dropped(std::uint64_t number, std::optional<unsigned> level);
  void note_fault(std::uint64_t page, std::string_view what);
  void note_damage(std::string_view key, std::string what);

  TreeReport report_;
  std::map<CollectionId, Owner> owners_;  // A collection is taken out when it has been checked.
  std::set<std::pair<CollectionId, std::uint64_t>> places_;

  // These describe the collection whose pages are being added.
  CollectionId id_{};
  std::map<std::uint64_t, Summary> pages_;
  std::string fault_;  // It is the first one that was found.
};

}  // namespace armazem
