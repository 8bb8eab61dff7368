#include "adapters/rocksdb/known_logs.h"

#include <rocksdb/env.h>

#include <algorithm>
#include <filesystem>
#include <sstream>
#include <utility>

#include "adapters/common/crc32c.h"
#include "adapters/rocksdb/engine.h"
#include "adapters/rocksdb/log_files.h"
#include "adapters/rocksdb/log_format.h"
#include "adapters/rocksdb/opened_into.h"
#include "core/calendar.h"
#include "core/random_numbers.h"
#include "core/text.h"

namespace armazem::rocks {
namespace {

namespace fs = std::filesystem;

// Returns 0 if the file is no manifest.
std::uint64_t manifest_number(const fs::path& file) {
  constexpr std::string_view prefix = "MANIFEST-";
  const std::string name = file.filename();
  return name.starts_with(prefix) ? parse_digits<std::uint64_t>(name.substr(prefix.size())).value_or(0) : 0;
}

std::string text_of(const FileNumbers& numbers) {
  const std::string text = " " + std::to_string(numbers.first) + " " + std::to_string(numbers.last) + "\n";
  return std::to_string(crc32c({text})) + text;
}

std::set<std::string> find_notes(const fs::path& directory, rocksdb::Env& env) {
  std::vector<std::string> names;
  env.GetChildren(directory, &names).PermitUncheckedError();  // RocksDB lists it, too, and reports a failure.
  std::set<std::string> paths;
  for (const std::string& name : names) {
    if (name.starts_with(known_logs_prefix)) paths.insert(directory / name);
  }
  return paths;
}

// A damaged note has no numbers.
FileNumbers read_note(const std::string& path, rocksdb::Env& env) {
  std::string text;
  rocksdb::ReadFileToString(&env, path, &text).PermitUncheckedError();
  std::uint32_t checksum = 0;
  FileNumbers numbers;
  std::istringstream(text) >> checksum >> numbers.first >> numbers.last;
  return text_of(numbers) == text ? numbers : FileNumbers();
}

class NoReplay final : public rocksdb::WalFilter {
 public:
  [[nodiscard]] const char* Name() const override { return "NoReplay"; }
  WalProcessingOption LogRecordFound(unsigned long long /*number*/, const std::string& /*name*/,
                                     const rocksdb::WriteBatch& /*batch*/, rocksdb::WriteBatch* /*other*/,
                                     bool* /*is_changed*/) override {
    return WalProcessingOption::kStopReplay;
  }
};

// Returns nullopt if the database cannot be opened. The next try then reports why.
std::optional<std::uint64_t> last_sequence_of_tables(const std::string& path, const Engine& unopened) {
  NoReplay no_replay;
  rocksdb::Options options(unopened.settings, unopened.wanted.front().options);
  options.wal_filter = &no_replay;
  rocksdb::DB* db = nullptr;
  if (!rocksdb::DB::OpenForReadOnly(options, path, OpenedInto(db)).ok()) return std::nullopt;
  return std::unique_ptr<rocksdb::DB>(db)->GetLatestSequenceNumber();
}

// If the clock is behind the files, all copies of the directory would go on with the same numbers.
std::uint64_t first_new_number(const std::string& path, rocksdb::Env& env) {
  constexpr std::uint64_t leap_max = std::uint64_t{1} << 30;
  const std::uint64_t now_us = env.NowMicros();
  const std::uint64_t last = manifest_number(current_manifest(env, path));
  return now_us / 1000 > last ? now_us / 1000 : last + nth_random_number(now_us, 1) % leap_max;
}

std::string date_of_file(const fs::path& path, rocksdb::Env& env) {
  std::uint64_t seconds = 0;
  return env.GetFileModificationTime(path, &seconds).ok() ? rfc3339(seconds * 1000) : "an unknown time";
}

}  // namespace

// RocksDB continues behind the highest number of any file that it finds, and deletes this one as a leftover.
rocksdb::Status number_files_by_the_clock(const std::string& path, rocksdb::Env& env) {
  return rocksdb::WriteStringToFile(&env, "", path + "/" + std::to_string(first_new_number(path, env)) + ".dbtmp");
}

void remove_notes_of_logs(const std::string& path, rocksdb::Env& env) {
  for (const std::string& note : find_notes(path, env)) env.DeleteFile(note).PermitUncheckedError();
}

ReplayedLogs::ReplayedLogs(std::string path, const Engine& unopened)
    : path_(std::move(path)),
      unopened_(unopened),
      env_(*unopened.env),
      manifest_(manifest_number(current_manifest(env_, path_))) {
  for (const std::string& note : find_notes(path_, env_)) notes_.push_back(read_note(note, env_));
}

// A batch begins with its sequence number, in eight bytes.
rocksdb::WalFilter::WalProcessingOption ReplayedLogs::LogRecordFound(unsigned long long number, const std::string& name,
                                                                     const rocksdb::WriteBatch& batch,
                                                                     rocksdb::WriteBatch* /*other*/,
                                                                     bool* /*is_changed*/) {
  const std::string_view bytes = batch.Data();
  const std::uint64_t sequence =
      std::uint64_t{little_endian(bytes.substr(4, 4))} << 32 | little_endian(bytes.substr(0, 4));
  const std::string log = name.substr(name.rfind('/') + 1);
  if (!first_sequence_max_)
    first_sequence_max_ = last_sequence_of_tables(path_, unopened_).value_or(UINT64_MAX - 1) + 1;
  const bool follows = next_sequence_ ? sequence == *next_sequence_ : sequence <= *first_sequence_max_;
  const auto separates = [this, number](const FileNumbers& noted) {
    return noted.contains(number) != noted.contains(manifest_);
  };
  if (!follows || std::ranges::any_of(notes_, separates)) {
    withheld_.insert(log);
    return WalProcessingOption::kIgnoreCurrentRecord;
  }
  next_sequence_ = sequence + batch.Count();
  return WalProcessingOption::kContinueProcessing;
}

Result<void> ReplayedLogs::check() const {
  if (withheld_.empty()) return {};
  return fail(two_times_error(path_, env_, {withheld_.begin(), withheld_.end()}));
}

Error two_times_error(const std::string& path, rocksdb::Env& env, const std::vector<std::string>& logs) {
  const fs::path directory = path;
  std::string dated;
  std::string to_move;
  for (const std::string& log : logs) {
    dated.append(dated.empty() ? "" : ", ").append(log + " of " + date_of_file(directory / log, env));
    to_move.append(log).append(" ");
  }
  if (env.FileExists(directory / synced_file).ok()) to_move.append(synced_file).append(" ");
  const std::string manifest = current_manifest(env, path);
  return {ErrorCode::data_damaged,
          "data directory '" + path +
              "' is damaged, or has files of two times, as after a backup was unpacked over it: " + manifest + " of " +
              date_of_file(directory / manifest, env) + " does not lead to " + dated +
              ". Nothing was changed. Put back a log file that is missing or was cut off. To go on without those later "
              "writes, run: cd '" +
              path + "' && mv " + to_move + "$(mktemp -d later.XXXXXX)"};
}

}  // namespace armazem::rocks
