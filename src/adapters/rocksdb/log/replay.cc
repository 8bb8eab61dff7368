#include "adapters/rocksdb/log/replay.h"

#include <rocksdb/env.h>

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "adapters/rocksdb/engine.h"
#include "adapters/rocksdb/known_logs.h"
#include "adapters/rocksdb/log/edits.h"
#include "adapters/rocksdb/log_files.h"
#include "core/text.h"
#include "io/log.h"

namespace armazem::rocks {
namespace {

class LogReplay {
 public:
  LogReplay(const std::string& path, const Engine& engine, Replay replay) noexcept
      : path_(path), engine_(engine), files_(*engine.env->GetFileSystem()), replay_(replay) {}

  Result<FoundLog> run() {
    Result<void> done = read_checkpoint();
    if (done) done = list_files();
    if (done) done = follow_files();
    if (done) done = check_later_files();
    if (done) done = check_synced();
    if (!done) return fail(std::move(done.error()));
    add_older_files();
    // A file whose head is unreadable may be another program's, or have writes that somebody wants to save.
    for (const auto& [number, head] : heads_) {
      if (head || size_of(number) == 0) {
        found_.others.push_back(number);
      } else if (replay_ == Replay::for_writing) {
        log::warn("a file that is named like the log is unreadable; the store neither needs nor deletes it",
                  {{"file", path_ + "/" + name_of_log(number)}});
      }
    }
    return std::move(found_);
  }

 private:
  [[nodiscard]] std::unexpected<Error> damaged(const std::string& what) const {
    return fail(open_error(path_, rocksdb::Status::Corruption(what)));
  }
  [[nodiscard]] std::unexpected<Error> failed(Error error) const {
    return fail(std::move(error).with_context("opening data directory '" + path_ + "'"));
  }

  Result<void> read_checkpoint() {
    std::string text;
    const rocksdb::Status status = engine_.db->Get(rocksdb::ReadOptions(), engine_.meta(), checkpoint_key, &text);
    if (!status.ok() && !status.IsNotFound()) return fail(open_error(path_, status));
    found_.end.position = engine_.db->GetLatestSequenceNumber();
    if (status.IsNotFound()) return {};
    const std::optional<LogHead> head = LogHead::decode(text);
    if (!head) return damaged("the checkpoint is unreadable");
    checkpoint_ = *head;
    found_.checkpoint = head->number;
    found_.end = head->start;
    found_.highest_number = head->number;
    last_number_ = head->number - 1;
    return {};
  }

  Result<void> list_files() {
    const rocksdb::Status status = engine_.env->GetChildren(path_, &names_);
    if (!status.ok()) return fail(open_error(path_, status));
    for (const std::string& name : names_) {
      const std::uint64_t number = number_of_log(name);
      if (number == 0) continue;
      const Result<std::optional<LogHead>> head = read_log_head(files_, path_, number);
      if (!head) return failed(head.error());
      heads_.emplace(number, *head);
      found_.highest_number = std::max(found_.highest_number, number);
    }
    return {};
  }

  // Takes the files from the checkpoint on out of `heads_`, except empty ones.
  Result<void> follow_files() {
    auto at = heads_.find(checkpoint_.number);
    if (at == heads_.end() || at->second != checkpoint_) return {};
    while (true) {
      const LogHead head = *at->second;
      if (Result<void> replayed = replay_file(head); !replayed) return replayed;
      last_number_ = head.number;
      const bool has_batches = found_.end.position > head.start.position;
      if (has_batches) found_.files.push_back({head, size_of(head.number)});
      at = has_batches ? heads_.erase(at) : std::next(at);
      const std::optional<LogHead> next = at != heads_.end() ? at->second : std::nullopt;
      if (!next || next->opening != head.opening || next->previous_id != head.id || next->start != found_.end)
        return {};
    }
  }

  Result<void> replay_file(const LogHead& head) {
    const std::string name = name_of_log(head.number);
    if (replay_ == Replay::for_writing) {
      if (const rocksdb::Status synced = sync_file(name); !synced.ok()) return fail(open_error(path_, synced));
    }
    auto opened = FrameReader::open(files_, path_, head, {LogHead::bytes, head.start});
    if (!opened) return failed(opened.error());
    if (!*opened) return damaged("the log file " + name + " has gone");
    FrameReader& reader = **opened;
    // A server may finish a write and begin the next while they are read. So damage counts when it is seen twice.
    std::optional<std::uint64_t> damaged_at;
    for (LoggedBatch batch;;) {
      const LogMark before = reader.mark();
      const Result<bool> is_whole = reader.next_batch(batch);
      if (!is_whole) return failed(is_whole.error());
      if (*is_whole) {
        found_.end = reader.mark().progress;
        if (Result<void> applied = apply(batch, name); !applied) return applied;
        continue;
      }
      const Result<bool> is_end = reader.is_unfinished();
      if (!is_end) return failed(is_end.error());
      if (*is_end) return {};
      const std::uint64_t offset = reader.mark().offset;
      if (std::exchange(damaged_at, offset) == offset) {
        return damaged(name + ": the write at byte " + std::to_string(offset) + " is damaged");
      }
      reader.rewind(before);
    }
  }

  // A killed process may have left batches that were never synced. RocksDB must not get what the log could still lose.
  [[nodiscard]] rocksdb::Status sync_file(const std::string& name) const {
    std::unique_ptr<rocksdb::FSRandomRWFile> file;
    const rocksdb::Status status = files_.NewRandomRWFile(path_ + "/" + name, {}, &file, nullptr);
    return status.ok() ? file->Sync({}, nullptr) : status;
  }

  Result<void> apply(const LoggedBatch& batch, const std::string& name) {
    OperationReader operations(batch.changes, batch.operations);
    for (Operation one; operations.next(one);) {
      if (replay_ == Replay::check_only) continue;
      if (one.kind == OperationKind::edit) {
        // A base that cannot be read stays damaged for its readers, and must not stop the start.
        const rocksdb::Status status = engine_.find_in(records_at, one.key, base_);
        if (status.IsNotFound() || status.IsCorruption()) continue;
        if (!status.ok()) return fail(open_error(path_, status));
        const Edited edited = apply_edit(base_, one.head, edited_);
        if (edited == Edited::damaged) return damaged(name + " has an edit that is not well formed");
        if (edited == Edited::other_base) continue;
        one = {OperationKind::record, one.key, edited_};
      }
      engine_.write_back->replay(one, found_.end.position);
    }
    if (!operations.is_well_formed()) return damaged(name + " has an operation that is not well formed");
    if (replay_ != Replay::for_writing || !engine_.table->is_full()) return {};
    engine_.write_back->set_position(found_.end.position);
    const rocksdb::Status spilled = engine_.write_back->spill(all_parts);
    return spilled.ok() ? Result<void>() : fail(open_error(path_, spilled));
  }

  Result<void> check_later_files() {
    const auto later = heads_.upper_bound(last_number_);
    const std::optional<LogHead> newest = later != heads_.end() ? heads_.rbegin()->second : std::nullopt;
    if (!newest || newest->opening == 0) return {};
    auto reader = FrameReader::open(files_, path_, *newest, {LogHead::bytes, newest->start});
    if (!reader) return failed(reader.error());
    const auto first_frame = *reader ? (*reader)->next_head() : std::nullopt;
    if (!first_frame) return failed(first_frame.error());
    if (!*first_frame) return {};
    std::vector<std::string> names;
    for (auto at = later; at != heads_.end(); ++at) names.push_back(name_of_log(at->first));
    return fail(two_times_error(path_, *engine_.env, names));
  }

  // Formats before 7 have RocksDB's sequence number there, of the first synced write to its newest log.
  [[nodiscard]] Result<void> check_synced() const {
    const std::string mark = path_ + "/" + synced_file;
    std::string text;
    if (!rocksdb::ReadFileToString(engine_.env.get(), mark, &text).ok()) return {};
    const std::uint64_t sequence = parse_digits<std::uint64_t>(text).value_or(0);
    if (number_of_log(text) <= last_number_ && sequence <= engine_.db->GetLatestSequenceNumber()) return {};
    const std::string name = sequence != 0 ? std::ranges::max(names_, {}, log_number) : text;
    return fail(
        ErrorCode::data_damaged,
        "data directory '" + path_ + "': the database is damaged, and acknowledged writes are lost: the log file " +
            name +
            ", or one beside it, is missing or was cut off. Nothing was changed. Put the file back, or restore the "
            "whole directory from a copy. To start without these writes, delete " +
            mark);
  }

  void add_older_files() {
    std::uint64_t wanted = checkpoint_.previous_id;
    std::vector<FoundLog::File> older;
    for (auto at = heads_.lower_bound(checkpoint_.number); at != heads_.begin();) {
      const std::optional<LogHead> head = (--at)->second;
      if (!head || head->id != wanted) continue;
      older.push_back({*head, size_of(head->number)});
      wanted = head->previous_id;
      at = heads_.erase(at);
    }
    found_.files.insert(found_.files.begin(), older.rbegin(), older.rend());
  }

  [[nodiscard]] std::uint64_t size_of(std::uint64_t number) const {
    std::uint64_t bytes = 0;
    engine_.env->GetFileSize(path_ + "/" + name_of_log(number), &bytes)
        .PermitUncheckedError();  // It only counts space.
    return bytes;
  }

  const std::string& path_;
  const Engine& engine_;
  rocksdb::FileSystem& files_;
  const Replay replay_;
  std::vector<std::string> names_;
  std::map<std::uint64_t, std::optional<LogHead>> heads_;
  LogHead checkpoint_;
  std::uint64_t last_number_ = 0;  // No file up to this one is missing.
  FoundLog found_;
  std::string base_;
  std::string edited_;
};

}  // namespace

Result<FoundLog> replay_log(const std::string& path, const Engine& engine, Replay replay) {
  Result<FoundLog> found = LogReplay(path, engine, replay).run();
  if (found) engine.write_back->set_position(found->end.position);
  return found;
}

rocksdb::Status mark_synced(const std::string& path, const Engine& engine, std::uint64_t number) {
  const std::string mark = path + "/" + synced_file;
  constexpr bool syncs = true;
  const rocksdb::Status status =
      rocksdb::WriteStringToFile(engine.env.get(), name_of_log(number), mark + ".new", syncs);
  return status.ok() ? engine.env->RenameFile(mark + ".new", mark) : status;
}

}  // namespace armazem::rocks
