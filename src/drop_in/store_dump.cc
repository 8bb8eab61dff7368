#include "drop_in/store_dump.h"

#include "core/redis_names.h"
#include "io/log.h"
#include "redis_files/dump_writer.h"
#include "service/collection_reads.h"

namespace armazem::drop_in {
namespace {

using redis_files::DumpedKey;

constexpr std::size_t dump_step_members = 16'384;

Deadline dump_step_deadline() { return Deadline::after(MonotonicClock::now(), std::chrono::minutes(10)); }

class StoreDump {
 public:
  StoreDump(StoreMoment& moment, redis_files::ItemSizes sizes, const WriteBytes& write)
      : moment_(moment), write_(write), writer_(sizes) {}

  Task<Result<void>> run() {
    ScanRequest request;
    request.limit = limits::scan_entries_max;
    for (bool has_more = true; has_more; has_more = request.after.has_value()) {
      const Result<ScanPage> page = co_await moment_.scan(request, dump_step_deadline());
      if (!page) co_return fail(page.error());
      for (const ScanEntry& entry : page->entries) {
        Result<void> added;
        if (entry.record.value.form == ValueForm::paged) added = co_await add_paged(entry);
        else added = add_flat(entry);
        if (!added) co_return added;
      }
      request.after = page->next_after;
    }
    if (shortened_ > 0)
      log::warn("long names are shortened in the dump, so Redis will not find these keys", {{"keys", shortened_}});
    writer_.finish();
    co_return write_(writer_.take());
  }

 private:
  // A key that HTTP has stored outside of all databases goes to the first.
  DumpedKey key_of(const ScanEntry& entry) {
    const std::string& key = entry.key.text();
    if (kept_part_of_long_name(key)) ++shortened_;
    const int database = redis_database_of_key(key).value_or(0);
    return {database, redis_name_of_key(database, key), entry.record.expires_at_ms};
  }

  // HTTP can store any bytes under the content type of a collection. Those become a string.
  Result<void> add_flat(const ScanEntry& entry) {
    const Value& value = entry.record.value;
    const Shape shape = shape_of(value.content_type);
    const auto members = shape == Shape::string ? std::nullopt : decode_collection(value.bytes, shape);
    if (!members) {
      writer_.add_string(key_of(entry), value.bytes);
      return write_some();
    }
    writer_.begin_collection(key_of(entry), shape, count_of(*members, shape), value.bytes.size());
    writer_.add_members(*members);
    return writer_.end_collection() ? write_some() : damaged();
  }

  Task<Result<void>> add_paged(const ScanEntry& entry) {
    const std::optional<Head> head = Head::decode(entry.record.value.bytes);
    if (!head) co_return damaged();
    writer_.begin_collection(key_of(entry), shape_of(entry.record.value.content_type), head->count(),
                             head->flat_size());
    for (std::optional<std::uint64_t> cursor = 0; cursor;) {
      MembersRead read(entry.key, {.cursor = *cursor, .members_max = dump_step_members, .bytes_max = dump_step_bytes});
      const Result<Ending> ending =
          co_await moment_.read(read, limits::large_transaction_bytes_max, dump_step_deadline());
      if (!ending) co_return fail(ending.error());
      if (*ending != Ending::done || !read.found) co_return damaged();
      cursor = read.found->next;
      writer_.add_members(read.found->members);
      if (auto written = write_some(); !written) co_return written;
    }
    co_return writer_.end_collection() ? write_some() : damaged();
  }

  Result<void> write_some() {
    return writer_.waiting_bytes() < dump_step_bytes ? Result<void>() : write_(writer_.take());
  }

  static Result<void> damaged() {
    return fail(ErrorCode::data_damaged, "a collection is damaged; run 'armazem doctor'");
  }

  StoreMoment& moment_;
  const WriteBytes& write_;
  redis_files::DumpWriter writer_;
  std::uint64_t shortened_ = 0;
};

}  // namespace

Task<Result<void>> dump_store(StoreMoment& moment, redis_files::ItemSizes sizes, const WriteBytes& write) {
  StoreDump dump(moment, sizes, write);
  co_return co_await dump.run();
}

}  // namespace armazem::drop_in
