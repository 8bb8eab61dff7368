#include "adapters/rocksdb/database_source.h"

#include <rocksdb/snapshot.h>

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
class LastChanges final : public rocksdb::WriteBatch::Handler {
 public:
  explicit LastChanges(const Engine& engine) {
    std::ranges::transform(archived_families, ids_.begin(),
                           [&](FamilyIndex at) { return engine.families[at]->GetID(); });
  }

  rocksdb::Status add(std::string bytes) {
    const rocksdb::WriteBatch& batch = batches_.emplace_back(std::move(bytes));
    count_ += batch.Count();
    bytes_ += batch.GetDataSize();
    return batch.Iterate(this);
  }
  // Each change takes one sequence number, also if it is not archived.
  [[nodiscard]] std::uint64_t count() const noexcept { return count_; }
  [[nodiscard]] std::size_t bytes() const noexcept { return bytes_; }

  void append_to(std::string& out) const {
    std::array<boost::unordered_flat_set<std::string_view, TextHash>, archived_families.size()> seen;
    for (const ArchiveEntry& entry : std::views::reverse(entries_)) {
      if (seen[entry.family].insert(entry.key).second) entry.append_to(out);
    }
  }

  rocksdb::Status PutCF(std::uint32_t id, const rocksdb::Slice& key, const rocksdb::Slice& value) override {
    return note(id, key, value.ToStringView());
  }
  rocksdb::Status DeleteCF(std::uint32_t id, const rocksdb::Slice& key) override { return note(id, key, std::nullopt); }

 private:
  rocksdb::Status note(std::uint32_t id, const rocksdb::Slice& key, std::optional<std::string_view> value) {
    const ArchiveEntry entry{static_cast<std::uint8_t>(std::ranges::find(ids_, id) - ids_.begin()), key.ToStringView(),
                             value};
    if (is_archived(entry)) entries_.push_back(entry);
    return rocksdb::Status::OK();
  }

  std::array<std::uint32_t, archived_families.size()> ids_{};
  std::deque<rocksdb::WriteBatch> batches_;
  std::deque<ArchiveEntry> entries_;  // They point into the batches.
  std::uint64_t count_ = 0;
  std::size_t bytes_ = 0;
};

// The place of a slice is the family's number, and then the key.
rocksdb::Status add_slice(const Engine& engine, const rocksdb::Snapshot* moment, const ArchiveSource::Request& request,
                          ArchiveSource::Portion& portion) {
  rocksdb::ReadOptions read;
  read.snapshot = moment;
  read.fill_cache = false;
  ByteReader place(*request.slice_from);
  const std::uint8_t first_family = place.byte();
  for (std::uint8_t family = first_family; std::cmp_less(family, archived_families.size()); ++family) {
    const std::unique_ptr<rocksdb::Iterator> at(
        engine.db->NewIterator(read, engine.families[archived_families[family]]));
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
  if (engine == nullptr || (engine->is_read_only && (request.after || request.slice_from))) {
    return fail(ErrorCode::unavailable, "the database could not be opened again");
  }
  rocksdb::ManagedSnapshot moment(engine->db);
  const std::uint64_t last = request.until.value_or(moment.snapshot()->GetSequenceNumber());
  Portion portion;
  portion.time_ms = time_.wall_ms();
  portion.position = request.after.value_or(last);
  {
    auto batches = logs_.read(portion.position, last, request.change_bytes_max);
    if (!batches) return fail(std::move(batches.error()));
    if (!*batches) return std::nullopt;
    LastChanges changes(*engine);
    for (std::string& batch : **batches) {
      if (!changes.add(std::move(batch)).ok()) return std::nullopt;
    }
    // Memory that is only reserved costs nothing, whereas growing would copy.
    portion.entries.reserve(changes.bytes() + (request.slice_from ? 2 * request.slice_bytes_max : 0));
    changes.append_to(portion.entries);
    portion.position += changes.count();
  }
  portion.change_bytes = portion.entries.size();
  portion.is_current = portion.position == last;
  if (request.slice_from && portion.is_current) {
    const rocksdb::Status status = add_slice(*engine, moment.snapshot(), request, portion);
    if (!status.ok()) return fail(to_error(status, "reading the store for a full copy"));
  }
  return portion;
}

std::optional<std::uint64_t> DatabaseSource::position() {
  const Database::ReadAccess access = database_.try_read();
  const Engine* const engine = access ? database_.engine() : nullptr;
  if (engine == nullptr || engine->is_read_only) return std::nullopt;
  return engine->db->GetLatestSequenceNumber();
}

// The list comes first: a log that moves later may hold writes that are newer than the sequence number seen here.
void DatabaseSource::release(std::optional<std::uint64_t> position) {
  const std::vector<std::uint64_t> unread = logs_.unread_logs();
  if (unread.empty()) return;
  if (const auto access = database_.read(); database_.engine() != nullptr) {
    if (position == database_.engine()->db->GetLatestSequenceNumber()) position.reset();
  }
  logs_.remove(unread, position);
}

}  // namespace armazem::rocks
