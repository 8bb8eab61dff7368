#include "adapters/rocksdb/blind_writes.h"

#include <pthread.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "adapters/rocksdb/record_codec.h"
#include "io/log.h"

namespace armazem::rocks {
namespace {

// This is 1 MiB. With a million keys that were written through HTTP, one SET in nine reads although it need not.
constexpr std::size_t filter_bits = std::size_t{1} << 23;
// The database cannot be opened again, and its old files stay, while a piece of the survey is read.
constexpr std::chrono::milliseconds survey_piece_time{50};
// The locks of jobs expire within this time. They would fill the filter, and their entries do not stay for long.
constexpr std::uint64_t near_expiry_ms = 60'000;

}  // namespace

std::size_t BlindWrites::bit_of(std::string_view key) const noexcept { return hash_(key) % filter_bits; }

void BlindWrites::add(Summary& summary, std::string_view key, const Record& record) const {
  summary.highest = std::max(summary.highest, record.version.tick());
  const bool is_head = record.value.form == ValueForm::paged && !key.starts_with(page_key_prefix);
  const bool expires_late = record.expires_at_ms > record.version.ms() + near_expiry_ms;
  if (record.history.is_anonymous() && !is_head && !expires_late) return;
  const std::size_t bit = bit_of(key);
  summary.must_be_read.resize(filter_bits / word_bits);
  summary.must_be_read[bit / word_bits].set(bit % word_bits);
}

void BlindWrites::note(std::string_view key, const Record& record) { add(known_, key, record); }

std::optional<Tick> BlindWrites::allow(std::string_view key, std::uint64_t now_ms) {
  if (state_ == Survey::not_begun) {
    state_ = Survey::running;
    thread_ = std::jthread([this](const std::stop_token& stop) { survey(stop); });
  }
  if (state_ == Survey::ended) merge_survey();
  if (state_ != Survey::merged || known_.highest.ms() > now_ms) return std::nullopt;
  if (known_.must_be_read.empty()) return known_.highest;
  const std::size_t bit = bit_of(key);
  return known_.must_be_read[bit / word_bits].test(bit % word_bits) ? std::nullopt : std::optional(known_.highest);
}

// It works half of the time, so that requests get the disk, too.
void BlindWrites::survey(const std::stop_token& stop) {
  pthread_setname_np(pthread_self(), "armazem-survey");
  for (const FamilyIndex family : {records_at, tombstones_at}) {
    std::optional<std::string> next = survey_from(family, "");
    while (next && !next->empty()) {
      if (stop.stop_requested()) return;
      std::this_thread::sleep_for(survey_piece_time);
      next = survey_from(family, *next);
    }
    if (next) continue;
    log::warn("not all records can be read, so each SET reads the record that it replaces; run 'armazem doctor'");
    return;
  }
  state_ = Survey::ended;
}

std::optional<std::string> BlindWrites::survey_from(FamilyIndex family, const std::string& first) {
  constexpr std::size_t records_per_clock_reading = 16;
  const Database::ReadAccess access = database_.read();
  const Engine* const engine = database_.engine();
  if (engine == nullptr) return std::nullopt;
  stop_counting();
  rocksdb::ReadOptions read;
  read.fill_cache = false;
  const std::unique_ptr<rocksdb::Iterator> at(engine->db->NewIterator(read, engine->families[family]));
  at->Seek(first);
  const MonotonicTime end = MonotonicClock::now() + survey_piece_time;
  for (std::size_t count = 1; at->Valid(); at->Next(), ++count) {
    if (count % records_per_clock_reading == 0 && MonotonicClock::now() >= end) return at->key().ToString();
    const Result<StoredRecord> stored = decode_head(at->value().ToStringView());
    if (!stored) return std::nullopt;
    add(surveyed_, at->key().ToStringView(), stored->record);
  }
  return at->status().ok() ? std::optional(std::string()) : std::nullopt;
}

void BlindWrites::merge_survey() {
  state_ = Survey::merged;
  Summary surveyed = std::exchange(surveyed_, {});
  known_.highest = std::max(known_.highest, surveyed.highest);
  if (known_.must_be_read.empty()) known_.must_be_read.swap(surveyed.must_be_read);
  for (std::size_t word = 0; word < surveyed.must_be_read.size(); ++word) {
    known_.must_be_read[word] |= surveyed.must_be_read[word];
  }
}

}  // namespace armazem::rocks
