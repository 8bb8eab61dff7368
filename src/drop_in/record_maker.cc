#include "drop_in/record_maker.h"

#include <unordered_map>
#include <utility>

#include "collections/any_shape.h"
#include "collections/name_hash.h"
#include "collections/tree.h"
#include "core/redis_names.h"
#include "core/stamps.h"
#include "io/sorter.h"
#include "resp/name_digest.h"

namespace armazem::drop_in {
namespace {

using redis_files::DumpPart;

constexpr std::size_t tree_step_bytes = std::size_t{256} << 10;

struct NoChangeLog final : ChangeSink {
  void add_change(std::string_view /*key*/, const Record& /*record*/, std::string_view /*bytes*/) override {}
  void add_expiry(std::string_view /*key*/, const Version& /*version*/, std::uint64_t /*expired_at_ms*/) override {}
  void add_message(const ChannelMessage& /*message*/) override {}
};

struct BuildStep final : Transaction {
  std::function<bool(TransactionView&)> work;
  bool has_succeeded = false;

  void run(TransactionView& view) override {
    has_succeeded = work(view) && view.workspace().obstacle() == Obstacle::none;
    if (has_succeeded) view.commit();
  }
};

}  // namespace

// It is built under a key of its own, and is the store of that key and of its unfinished pages.
class RecordMaker::LargeCollection final : public RecordSource {
 public:
  LargeCollection(const RecordMaker& maker, Shape shape) : maker_(maker), shape_(shape) {
    slot_.key = &key_;
    slot_.state = Slot::State::loaded;
    head_.has_sizes = true;
    head_.trees.resize(row_of(shape).trees);
  }

  Result<void> add(const DumpPart& part) {
    if (shape_ == Shape::list || shape_ == Shape::stream) {
      return step([&](TransactionView& view) { return add_members(view, 0, shape_, part.members()); });
    }
    const auto draw_id = [this](TransactionView& view) {
      head_.id = view.new_collection_id();
      return true;
    };
    Result<void> done = part.number == 0 ? step(draw_id) : Result<void>();
    for (const CollectionMember& member : part.members()) {
      if (done) done = names_.add(key_of_name(head_.id, shape_, member.name), member.value);
      if (done && shape_ == Shape::sorted_set) done = ranks_.add(std::string(member.value).append(member.name), {});
    }
    return done;
  }

  Result<Value> finish() {
    Result<void> done = fill_tree(0, names_);
    if (done) done = fill_tree(1, ranks_);
    if (done) done = give_pages();
    if (!done) return fail(done.error());
    return std::move(slot_.record).value_or(Record()).value;
  }

  void load_page(PageSlot& page) override {
    auto held = pages_.extract(page.name);
    page.state = held ? Slot::State::loaded : Slot::State::damaged;
    if (held) page.bytes = std::move(held.mapped().bytes);
  }

 private:
  Result<void> fill_tree(std::size_t which, io::Sorter& entries) {
    DumpPart some;
    const auto append = [&] {
      return step([&](TransactionView& view) { return append_entries(view, which, std::exchange(some, {})); });
    };
    const Result<void> drained = entries.drain([&](std::string_view key, std::string_view value) {
      some.add({key, value});
      return some.bytes.size() < tree_step_bytes ? Result<void>() : append();
    });
    return drained && some.count > 0 ? append() : drained;
  }

  // The first tree has the names, and the second the ranks of a sorted set (collections/sorted_set.h).
  bool append_entries(TransactionView& view, std::size_t which, const DumpPart& entries) {
    Tree tree(view.workspace(), head_, which, which == 0 ? Tree::Order::by_key : Tree::Order::by_key_with_ranks,
              view.page_bytes(), which == 0 ? std::optional(shape_) : std::nullopt);
    for (const CollectionMember& entry : entries.members()) {
      if (!tree.put({entry.name, entry.value})) return false;
    }
    view.put(0, {head_.encode(), std::string(row_of(shape_).content_type), ValueForm::paged}, std::nullopt,
             TransactionView::Write::replacement);
    return true;
  }

  Result<void> step(std::function<bool(TransactionView&)> work) {
    BuildStep transaction;
    transaction.keys.push_back({key_});
    transaction.not_before = Tick::from_ms(maker_.options_.now_ms);
    transaction.work = std::move(work);
    Slot* const slot = &slot_;
    Workspace workspace({slot, 1}, *this);
    NoChangeLog no_log;
    TransactionView view(workspace, maker_.options_.now_ms, &no_log, maker_.options_.page_bytes);
    if (view.run(transaction, {&slot, 1}, SIZE_MAX / 2) != Ending::done || !transaction.has_succeeded) {
      return fail(ErrorCode::data_damaged, "the members of a collection repeat or contradict each other");
    }
    Result<void> given = give_pages();
    workspace.for_each_page([this](PageSlot& page) {
      if (page.is_usable()) pages_[page.name].bytes = std::move(page.bytes);
    });
    return given;
  }

  Result<void> give_pages() {
    for (auto& [name, page] : std::exchange(pages_, {})) {
      Record record = record_of_page(page, maker_.options_.now_ms);
      record.value.bytes = std::move(page.bytes);
      if (auto added = maker_.add_(name.key().text(), record); !added) return added;
    }
    return {};
  }

  const RecordMaker& maker_;
  Shape shape_;
  Key key_ = Key::internal("loading");
  Slot slot_;
  std::unordered_map<PageName, PageSlot, PageName::Hash> pages_;
  // A list and a stream come in order, and need none of these.
  Head head_;
  io::Sorter names_{maker_.options_.folder};
  io::Sorter ranks_{maker_.options_.folder};
};

RecordMaker::RecordMaker(AddRecord add, Options options) : add_(std::move(add)), options_(std::move(options)) {
  const Tick tick = Tick::from_ms(options_.now_ms);
  record_.version = Version::make(tick, stamps::op_for(std::nullopt, true, tick));
  record_.history.push({record_.version, Effect::created});
}

RecordMaker::~RecordMaker() = default;

Result<void> RecordMaker::add(const DumpPart& part) {
  const bool is_small = part.count <= limits::flat_members_max && part.bytes.size() <= limits::flat_bytes_max;
  if (part.shape == Shape::string || (part.is_whole() && is_small)) {
    record_.value = part.value();
  } else {
    if (part.number == 0) large_ = std::make_unique<LargeCollection>(*this, part.shape);
    if (auto added = large_->add(part); !added || !part.is_last) return added;
    Result<Value> head = std::exchange(large_, nullptr)->finish();
    if (!head) return fail(head.error());
    record_.value = std::move(*head);
  }
  record_.expires_at_ms = part.expires_at_ms;
  return add_(key_of_redis_name(part.database, part.name, resp::name_digest).text(), record_);
}

}  // namespace armazem::drop_in
