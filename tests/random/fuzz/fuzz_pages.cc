// Heads and pages of any bytes. The input is a head and then its pages, each after its length as a varint. Commands on
// such a collection may find it damaged, but they never crash, and write only pages that are well formed. The head is
// also tried as a flat stream.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "collections/any_shape.h"
#include "collections/list.h"
#include "collections/members.h"
#include "collections/sorted_set.h"
#include "collections/stream.h"
#include "collections/stream_progress.h"
#include "core/assert.h"
#include "core/byte_codec.h"
#include "core/sweep.h"

using namespace armazem;

namespace {

// Pages may share their children, so a few of them can stand for very many members.
constexpr std::uint64_t members_max = 10'000;

struct GivenPages final : RecordSource {
  std::vector<std::string_view> pages;

  void load_page(PageSlot& page) override {
    const bool exists = page.name.number - 1 < pages.size();
    page.state = exists ? Slot::State::loaded : Slot::State::damaged;
    if (exists) page.bytes = pages[page.name.number - 1];
  }
};

void use_list(TransactionView& view) {
  List list(view, 0);
  list.insert(list.size() / 2, "new");
  if (!list.empty()) list.replace(list.size() - 1, "other");
  list.erase({list.size() / 3, list.size() / 2});
  list.save();
}

void use_sorted_set(TransactionView& view) {
  SortedSet set(view, 0);
  (void)set.scan(0, 5);
  set.put("new", set.score("new"), 2);
  (void)set.read({0, set.rank_at(2, SortedSet::Side::after)}, Direction::backward);
  set.erase("m1");
  set.erase(RankRange{0, set.size() / 2});
  set.save();
}

void use_hash(TransactionView& view) {
  Members hash(view, 0, Shape::hash);
  (void)hash.pick(-2);
  hash.put({{"new", "value"}});
  const std::string_view erased = "m1";
  hash.erase({&erased, 1});
  hash.save();
}

void use_stream(TransactionView& view) {
  Stream stream(view, 0);
  if (stream.problem() != Container::Problem::none) return;
  stream.walk_members(0, Extent::whole, [](CollectionMember) { return true; });
  const StreamProgress progress(stream);
  for (const StreamGroup& group : stream.groups()) (void)progress.lag_of(group);
  (void)stream.last_pending("g");
  if (const std::optional<StreamId> id = stream.state().last_id.next()) {
    stream.append({*id, "\1f\1v"});
    stream.put_pending({"g", *id, "c", 1, 1});
  }
  stream.erase_pending("g", {1, 0});
  stream.erase_consumer("g", "c");
  stream.erase_group("g");
  stream.erase_entry({2, 0});
  stream.trim(stream.ranks_of({{2, 0}}).first);
  stream.save();
}

struct Commands final : Transaction {
  void run(TransactionView& view) override {
    const Shape shape = shape_of(view.get(0).content_type);
    if (shape == Shape::list) use_list(view);
    if (shape == Shape::sorted_set) use_sorted_set(view);
    if (shape == Shape::hash) use_hash(view);
    if (shape == Shape::stream) use_stream(view);
    if (view.workspace().obstacle() != Obstacle::none) return;
    view.workspace().for_each_page([](const PageSlot& page) {
      ARMAZEM_ASSERT(!page.changed || page.fate == PageSlot::Fate::removed || is_well_formed_page(page.bytes));
    });
  }
};

void run_commands(std::string_view head, Shape shape, GivenPages& pages, ValueForm form = ValueForm::paged) {
  const Key name = Key::parse("k").value();
  Slot slot;
  slot.key = &name;
  slot.record.emplace().value = {std::string(head), std::string(row_of(shape).content_type), form};
  Slot* const used = &slot;
  Workspace workspace({&slot, 1}, pages);
  Commands commands;
  commands.seed = 1;
  TransactionView(workspace, 1, nullptr, limits::page_bytes_min)
      .run(commands, {&used, 1}, limits::transaction_bytes_max);
}

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer calls it
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  ByteReader in({reinterpret_cast<const char*>(data), size});
  const std::string_view head_bytes = in.text(size);
  GivenPages source;
  while (in.ok() && !in.rest().empty()) source.pages.push_back(in.text(size));
  for (const std::string_view page : source.pages) {
    Record record;
    record.value = {std::string(page), "", ValueForm::paged};
    ARMAZEM_ASSERT(sweep(PageName().key().text(), record, 0, {}).action == Swept::Action::remove);
  }
  const std::optional<Head> head = Head::decode(head_bytes);
  ARMAZEM_ASSERT(!head || head->encode() == head_bytes);
  run_commands(head_bytes, Shape::stream, source, ValueForm::bytes);
  if (head && std::ranges::any_of(head->trees, [](const TreeRoot& root) { return root.count > members_max; })) return 0;
  for (const Shape shape : {Shape::list, Shape::hash, Shape::sorted_set, Shape::stream}) {
    run_commands(head_bytes, shape, source);
  }
  return 0;
}
