#include "adapters/rocksdb/write/stored_keys.h"

#include <pthread.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "adapters/rocksdb/record_codec.h"
#include "io/log.h"

namespace armazem::rocks {
namespace {

constexpr std::size_t filter_bytes_min = std::size_t{1} << 20;
constexpr std::size_t filter_bytes_of_key = 6;  // The keys can then grow fourfold.
constexpr std::uint64_t needless_reads_min = 100;
constexpr int rest_after_survey = 20;  // times its duration
constexpr std::chrono::hours rest_after_failed_survey{1};
// The database cannot be opened again, and its old files stay, while a piece of the survey is read.
constexpr std::chrono::milliseconds survey_piece_time{50};

}  // namespace

void StoredKeys::Filters::add(std::uint64_t hash, const Record& record) noexcept {
  stored.add(hash);
  if (!record.history.is_anonymous() || record.value.form == ValueForm::paged || record.expires_at_ms)
    must_be_read.add(hash);
}

void StoredKeys::note(std::string_view key, const Record& record) {
  highest_ = std::max(highest_, record.version.tick());
  if (trusted_) trusted_->add(hash_(key), record);
  if (next_) next_->add(hash_(key), record);
}

void StoredKeys::prefetch(std::string_view key) const noexcept {
  if (!trusted_) return;
  const std::uint64_t hash = hash_(key);
  trusted_->stored.prefetch(hash);
  trusted_->must_be_read.prefetch(hash);
}

bool StoredKeys::is_absent(std::string_view key) const noexcept {
  return trusted_ && !trusted_->stored.may_have(hash_(key)) && !key.starts_with(page_key_prefix);
}

std::optional<Tick> StoredKeys::allow_blind_write(std::string_view key, std::uint64_t now_ms) noexcept {
  wants_blind_writes_ = true;
  if (!trusted_ || highest_.ms() > now_ms || trusted_->must_be_read.may_have(hash_(key))) return std::nullopt;
  return highest_;
}

// ---- surveys

void StoredKeys::look_after() {
  if (next_ && has_survey_ended_) end_survey();
  if (!next_ && is_survey_due()) begin_survey();
}

// A needless read costs about as much as surveying four keys. So a store that has outgrown the bound loses little.
bool StoredKeys::is_survey_due() const noexcept {
  const bool pays = needless_reads_ >= std::max(needless_reads_min, surveyed_.keys / 4);
  const bool is_wanted = trusted_ ? pays && trusted_->stored.is_full() : pays || wants_blind_writes_;
  return is_wanted && MonotonicClock::now() >= surveyed_.rests_until;
}

void StoredKeys::begin_survey() {
  Database& database = committer_.drained();
  if (!database.admit_write()) return;  // The keys of a write that has just failed may appear later.
  std::uint64_t keys = database.engine()->table->dirty_keys();
  for (const FamilyIndex family : {records_at, tombstones_at}) {
    keys += database.engine()->property(family, rocksdb::DB::Properties::kEstimateNumKeys);
  }
  keys = std::max(keys, surveyed_.keys);
  next_ = std::make_unique<Filters>(std::min(bytes_max_, std::max(filter_bytes_min, keys * filter_bytes_of_key)));
  surveyed_ = {};
  has_survey_ended_ = false;
  thread_ = std::jthread([this, &database](const std::stop_token& stop) {
    pthread_setname_np(pthread_self(), "armazem-survey");
    const MonotonicTime begun = MonotonicClock::now();
    surveyed_.is_complete = survey(database, stop);
    const MonotonicTime now = MonotonicClock::now();
    surveyed_.rests_until = now + rest_after_survey * (now - begun);
    has_survey_ended_ = true;
  });
}

void StoredKeys::end_survey() {
  thread_.join();
  needless_reads_ = 0;
  if (surveyed_.is_complete) {
    highest_ = std::max(highest_, surveyed_.highest);
    trusted_.swap(next_);
    surveys_.add();
  } else {
    log::warn("not all records can be read, which makes writes slower; run 'armazem doctor'");
    surveyed_.rests_until += rest_after_failed_survey;
  }
  next_.reset();
}

// It works half of the time, so that requests get the disk, too.
bool StoredKeys::survey(Database& database, const std::stop_token& stop) {
  for (const FamilyIndex family : {records_at, tombstones_at}) {
    std::optional<std::string> next = survey_from(database, family, "");
    while (next && !next->empty()) {
      if (stop.stop_requested()) return false;
      std::this_thread::sleep_for(survey_piece_time);
      next = survey_from(database, family, *next);
    }
    if (!next) return false;
  }
  return true;
}

std::optional<std::string> StoredKeys::survey_from(Database& database, FamilyIndex family, const std::string& first) {
  constexpr std::size_t records_per_clock_reading = 16;
  const Database::ReadAccess access = database.read();
  const Engine* const engine = database.engine();
  if (engine == nullptr) return std::nullopt;
  stop_counting();
  rocksdb::ReadOptions read;
  read.fill_cache = false;
  if (!engine->has(family)) return std::nullopt;
  const FixedMoment moment = engine->write_back->fix(TablePart::keys);
  const std::unique_ptr<rocksdb::Iterator> at = moment.iterate(family, read);
  at->Seek(first);
  const MonotonicTime end = MonotonicClock::now() + survey_piece_time;
  for (std::size_t count = 1; at->Valid(); at->Next(), ++count) {
    if (count % records_per_clock_reading == 0 && MonotonicClock::now() >= end) return at->key().ToString();
    const Result<StoredRecord> stored = decode_head(at->value().ToStringView());
    if (!stored) return std::nullopt;
    const std::string_view key = at->key().ToStringView();
    if (key.starts_with(page_key_prefix)) continue;
    next_->add(hash_(key), stored->record);
    surveyed_.highest = std::max(surveyed_.highest, stored->record.version.tick());
    ++surveyed_.keys;
  }
  return at->status().ok() ? std::optional(std::string()) : std::nullopt;
}

}  // namespace armazem::rocks
