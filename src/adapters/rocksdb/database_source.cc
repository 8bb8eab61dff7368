#include "adapters/rocksdb/database_source.h"

#include <boost/unordered/unordered_flat_set.hpp>

#include <algorithm>
#include <deque>
#include <ranges>
#include <utility>

#include "adapters/rocksdb/starts.h"
#include "core/seeded_hash.h"

namespace armazem::rocks {
namespace {

// Collects batches, and keeps the last change of each key. Jobs write the same few keys again and again.
class LastChanges {
 public:
  // Returns false if the batch cannot be archived. It has edits if the server ran without an archive meanwhile.
  bool add(LoggedBatch logged) {
    const LoggedBatch& batch = batches_.emplace_back(std::move(logged));
    bytes_ += batch.changes.size() + batch.operations.size();
    OperationReader reader(batch.changes, batch.operations);
    for (Operation one; reader.next(one);) {
      if (one.kind == OperationKind::edit) return false;
      operations_.push_back(one);
    }
    return reader.is_well_formed();
  }
  [[nodiscard]] std::size_t bytes() const noexcept { return bytes_; }

  void append_to(std::string& out) const {
    std::array<boost::unordered_flat_set<std::string_view, TextHash>, archived_families.size()> seen;
    const auto append = [&](FamilyIndex family, std::string_view key, std::optional<std::string_view> value) {
      const auto index = std::ranges::find(archived_families, family) - archived_families.begin();
      const ArchiveEntry entry{static_cast<std::uint8_t>(index), key, value};
      if (is_archived(entry) && seen[entry.family].insert(key).second) entry.append_to(out);
    };
    std::string joined;
    for (const Operation& one : std::views::reverse(operations_)) {
      for_each_effect(one.kind, one.key, one.rest.empty() ? one.head : joined.assign(one.head).append(one.rest),
                      append);
    }
  }

 private:
  std::deque<LoggedBatch> batches_;
  std::deque<Operation> operations_;  // They point into the batches.
  std::size_t bytes_ = 0;
};

// Returns false if a batch is missing or damaged. A sector that cannot be read stays so, and a new pass gets around it.
Result<bool> read_stretch_of_batches(const Engine& engine, const LogHistory::Stretch& stretch, std::uint64_t last,
                                     std::size_t bytes_max, std::uint64_t& position, LastChanges& changes) {
  auto opened = FrameReader::open(*engine.env->GetFileSystem(), engine.db->GetName(), stretch.head, stretch.from);
  if (!opened) return fail(std::move(opened.error()));
  if (!*opened) return false;
  FrameReader& reader = **opened;
  while (reader.mark().progress.position < position) {
    const std::optional<FrameHead> head = reader.next_head().value_or(std::nullopt);
    if (!head) return false;
    reader.pass(*head);
  }
  for (; position < std::min(last, stretch.end.position) && changes.bytes() < bytes_max; ++position) {
    LoggedBatch batch;
    if (!reader.next_batch(batch).value_or(false) || !changes.add(std::move(batch))) return false;
  }
  engine.history->note(stretch.head.number, reader.mark());
  return true;
}

// Reads the batches from `position` up to `last`, which must be durable. It stops early when they have `bytes_max`.
Result<bool> read_batches(const Engine& engine, std::uint64_t last, std::size_t bytes_max, std::uint64_t& position,
                          LastChanges& changes) {
  while (position < last && changes.bytes() < bytes_max) {
    const std::optional<LogHistory::Stretch> stretch = engine.history->after_position(position);
    if (!stretch) return false;
    Result<bool> is_whole = read_stretch_of_batches(engine, *stretch, last, bytes_max, position, changes);
    if (!is_whole || !*is_whole) return is_whole;
  }
  return position <= last;
}

// The place of a slice is the family's number, and then the key.
rocksdb::Status add_slice(const FixedMoment& moment, const ArchiveSource::Request& request,
                          ArchiveSource::Portion& portion) {
  rocksdb::ReadOptions read;
  read.fill_cache = false;
  ByteReader place(*request.slice_from);
  const std::uint8_t first_family = place.byte();
  for (std::uint8_t family = first_family; std::cmp_less(family, archived_families.size()); ++family) {
    const std::unique_ptr<rocksdb::Iterator> at = moment.iterate(archived_families[family], read);
    for (at->Seek(family == first_family ? place.rest() : ""); at->Valid(); at->Next()) {
      const ArchiveEntry entry{family, at->key().ToStringView(), at->value().ToStringView()};
      const bool is_full = portion.entries.size() - portion.change_bytes >= request.slice_bytes_max;
      if (is_full && entry.key.size() < ArchiveSource::place_bytes_max) {
        portion.next_slice.emplace(1, static_cast<char>(family)).append(entry.key);
        return rocksdb::Status::OK();
      }
      if (is_archived(entry)) entry.append_to(portion.entries);
    }
    if (!at->status().ok()) return at->status();
  }
  return rocksdb::Status::OK();
}

}  // namespace

Result<std::vector<ArchiveSource::Start>> DatabaseSource::starts() {
  const Database::ReadAccess access = database_.read();
  const Engine* const engine = database_.engine();
  if (engine == nullptr) return fail(ErrorCode::unavailable, "the database could not be opened again");
  std::vector<Start> found;
  const rocksdb::Status status = read_starts(*engine, found);
  if (!status.ok()) return fail(to_error(status, "reading the store's starts"));
  return found;
}

Result<std::optional<ArchiveSource::Portion>> DatabaseSource::read(const Request& request) {
  stop_counting();
  const Database::ReadAccess access = database_.read();
  const Engine* const engine = database_.engine();
  // A database that is open only for reading may show a batch whose sync has failed. A start asks only for its position.
  if (engine == nullptr || (!engine->log && (request.after || request.slice_from))) {
    return fail(ErrorCode::unavailable, "the database could not be opened again");
  }
  std::optional<FixedMoment> moment;
  if (request.slice_from) moment = engine->write_back->fix(all_parts);
  const std::uint64_t last = request.until.value_or((moment ? moment->moment() : engine->write_back->now()).position);
  // The archive must not get what a power failure could take from the store.
  if (const rocksdb::Status synced = engine->log ? engine->log->sync_until(last) : rocksdb::Status::OK();
      !synced.ok()) {
    return fail(to_error(synced, "syncing the log"));
  }
  Portion portion;
  portion.time_ms = time_.wall_ms();
  portion.position = request.after.value_or(last);
  {
    LastChanges changes;
    const Result<bool> is_whole = read_batches(*engine, last, request.change_bytes_max, portion.position, changes);
    if (!is_whole) return fail(is_whole.error());
    if (!*is_whole) return std::nullopt;
    // Memory that is only reserved costs nothing, whereas growing would copy.
    portion.entries.reserve(changes.bytes() + (request.slice_from ? 2 * request.slice_bytes_max : 0));
    changes.append_to(portion.entries);
  }
  portion.change_bytes = portion.entries.size();
  portion.is_current = portion.position == last;
  if (moment && portion.is_current) {
    const rocksdb::Status status = add_slice(*moment, request, portion);
    if (!status.ok()) return fail(to_error(status, "reading the store for a full copy"));
  }
  return portion;
}

std::optional<std::uint64_t> DatabaseSource::position() {
  const Database::ReadAccess access = database_.try_read();
  const Engine* const engine = access ? database_.engine() : nullptr;
  if (engine == nullptr || !engine->log) return std::nullopt;
  return engine->write_back->now().position;
}

bool DatabaseSource::holds_space() const {
  const Database::ReadAccess access = database_.read();
  return database_.engine() != nullptr && database_.engine()->history->holds_files_for_archive();
}

void DatabaseSource::release(std::optional<std::uint64_t> position) {
  const Database::ReadAccess access = database_.read();
  const Engine* const engine = database_.engine();
  if (!position && engine != nullptr) position = engine->write_back->now().position;
  if (position) database_.release_log(*position);
}

}  // namespace armazem::rocks
