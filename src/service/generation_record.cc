#include "service/generation_record.h"

#include <string>
#include <utility>
#include <vector>

#include "core/byte_codec.h"

namespace armazem {
namespace {

constexpr std::size_t generation_field_bytes = 8;

Key generation_key() { return Key::internal("cache generation"); }

}  // namespace

// A snapshot does not wait in line with the GETs, which are most numerous when the cache is off.
Task<Result<GenerationRecord>> read_generation(Store& store, Deadline deadline) {
  const DeclaredKey key{generation_key()};
  const Result<Snapshot> found = co_await store.get_many({&key, 1}, limits::value_bytes_max, deadline);
  if (!found) co_return fail(found.error());
  const std::optional<Record>& record = found->records.front();
  if (!record) co_return GenerationRecord();
  const std::string_view bytes = record->value.bytes;
  if (bytes.size() < 2 * generation_field_bytes) {
    co_return fail(ErrorCode::data_damaged, "the record of the cache's generation is too short");
  }
  const std::chrono::milliseconds off_time(get_u64(bytes.substr(generation_field_bytes)));
  co_return GenerationRecord{record->version, get_u64(bytes), off_time};
}

Task<Result<void>> replace_generation(Store& store, Version replaced, GenerationRecord next, Deadline deadline) {
  Value value{.bytes = {}, .content_type = "application/octet-stream"};
  put_u64(value.bytes, next.layout);
  put_u64(value.bytes, static_cast<std::uint64_t>(next.off_time.count()));
  const Condition unchanged{replaced.is_nil() ? Condition::Kind::if_absent : Condition::Kind::if_version, replaced};
  std::vector<Mutation> mutations;
  mutations.push_back({Mutation::Kind::put, generation_key(), std::move(value), next.version, unchanged, {}});
  mutations.back().may_restamp = true;  // The last writer's clock may be ahead of this one.
  const auto outcomes = co_await store.apply(std::move(mutations), {.retention_ms = ApplyGuard::for_ever}, deadline);
  if (!outcomes) co_return fail(outcomes.error());
  const Verdict verdict = outcomes->front().verdict;
  if (verdict == Verdict::applied || verdict == Verdict::condition_failed) co_return Result<void>();
  co_return fail(ErrorCode::unavailable, "the store did not take the cache's next generation");
}

Task<Result<void>> renew_generation(Store& store, Version stamp, Deadline deadline) {
  Result<GenerationRecord> record = co_await read_generation(store, deadline);
  if (!record) co_return fail(record.error());
  if (!record->generation().is_on()) co_return Result<void>();
  const Version replaced = std::exchange(record->version, stamp);
  co_return co_await replace_generation(store, replaced, *record, deadline);
}

}  // namespace armazem
