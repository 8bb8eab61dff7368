#include "core/logged_value.h"

#include <boost/container/small_vector.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "core/limits.h"
#include "core/page.h"

namespace armazem {
namespace {

// Gathers the leaves of a tree of names while its flat form may still fit the change log.
class SmallTreeReader {
 public:
  SmallTreeReader(Workspace& workspace, const Head& head, Shape shape) noexcept
      : workspace_(workspace), head_(head), value_length_bytes_(has_values(shape) ? 1 : 0), unseen_(head.count()) {}

  // Returns whether it has found all members.
  [[nodiscard]] bool read() { return may_fit() && read_below(head_.trees.front().page, std::nullopt) && unseen_ == 0; }

  [[nodiscard]] std::optional<Collection> members() const {
    Collection found;
    found.reserve(head_.count());
    for (const PageView& leaf : leaves_) {
      for (std::size_t i = 0; i < leaf.size(); ++i) {
        const PageEntry entry = leaf.entry(i);
        if (entry.key.size() < name_hash_bytes) return std::nullopt;
        found.push_back({entry.key.substr(name_hash_bytes), entry.value});
      }
    }
    return found;
  }

 private:
  // A name takes two bytes or more with its length. Only the empty name takes one less.
  [[nodiscard]] bool may_fit() const noexcept {
    return seen_bytes_min_ + unseen_ * (2 + value_length_bytes_) <= limits::change_value_bytes_max + 1;
  }

  // This many leaves usually settle the question, so one round trip is enough. A sparse tree doubles it with each pass.
  [[nodiscard]] std::uint64_t misses_max() const noexcept { return 4 + head_.count() / 64 + leaves_.size(); }

  // These are the checks of Tree::load, which relies on `is_checked`.
  [[nodiscard]] bool check(PageSlot& slot) const noexcept {
    if (!slot.is_checked && is_well_formed_page(slot.bytes)) {
      slot.is_checked = PageView(slot.bytes).fits_tree(true) && slot.name.number < head_.next_page;
      workspace_.work += slot.bytes.size();
    }
    return slot.is_checked;
  }

  // Returns whether the walk goes on.
  // NOLINTNEXTLINE(misc-no-recursion): Each call is one level lower.
  bool read_below(std::uint64_t number, std::optional<unsigned> level) {
    PageSlot& slot = workspace_.peek({head_.id, number});
    if (slot.state == Slot::State::not_loaded) return ++misses_ < misses_max();
    if (!slot.is_usable() || !check(slot)) return false;
    const PageView page(slot.bytes);
    if (level && page.level() != *level) return false;
    if (page.is_leaf()) return take_leaf(page);
    for (std::size_t i = 0; i < page.size(); ++i) {
      if (!read_below(page.child(i).number, page.level() - 1)) return false;
    }
    return true;
  }

  // The flat form lacks the hashes. Without its hash, the length of a key of 128 bytes or more may be a byte shorter.
  bool take_leaf(const PageView& leaf) {
    const std::size_t entry_bytes = leaf.offset(leaf.size());
    const std::size_t saved_bytes_max = leaf.size() * name_hash_bytes + entry_bytes / 128;
    if (leaf.size() > unseen_ || saved_bytes_max > entry_bytes) return false;
    leaves_.push_back(leaf);
    unseen_ -= leaf.size();
    seen_bytes_min_ += entry_bytes - saved_bytes_max + leaf.size() * value_length_bytes_;
    return may_fit();
  }

  Workspace& workspace_;
  const Head& head_;
  const std::size_t value_length_bytes_;
  std::uint64_t unseen_;
  std::size_t seen_bytes_min_ = 0;  // The members of `leaves_` take at least this much in the flat form.
  std::uint64_t misses_ = 0;
  boost::container::small_vector<PageView, 16> leaves_;
};

}  // namespace

std::optional<Value> logged_value(Workspace& workspace, const Head& head, Shape shape) {
  const bool is_too_large = std::max(head.count(), head.flat_size()) > limits::change_value_bytes_max;
  if (!is_ordered_by_name(shape) || head.count() == 0 || is_too_large) return std::nullopt;
  SmallTreeReader reader(workspace, head, shape);
  std::optional<Collection> members = reader.read() && !workspace.is_void() ? reader.members() : std::nullopt;
  if (!members) return std::nullopt;
  workspace.work += members->size() * sorted_member_work;
  sort_by_name(*members);
  Value value = encode_collection(*members, shape);
  if (value.bytes.size() > limits::change_value_bytes_max) return std::nullopt;
  return value;
}

}  // namespace armazem
