#include "adapters/rocksdb/starts.h"

#include <cstdint>
#include <random>
#include <sstream>
#include <string>

namespace armazem::rocks {
namespace {

constexpr const char* starts_key = "starts";
constexpr std::size_t starts_kept_max = 32;  // If an archive packs nothing for so many, it gets a gap.

}  // namespace

rocksdb::Status read_starts(const Engine& engine, std::vector<ArchiveSource::Start>& starts) {
  std::string text;
  const rocksdb::Status status = engine.find_in(meta_at, starts_key, text);
  std::istringstream in(text);
  for (ArchiveSource::Start one; in >> one.name >> one.position;) starts.push_back(one);
  if (starts.empty()) starts.emplace_back();
  return status.IsNotFound() ? rocksdb::Status::OK() : status;
}

rocksdb::Status stage_start(const Engine& engine, LogBatch& batch) {
  std::vector<ArchiveSource::Start> starts;
  if (rocksdb::Status status = read_starts(engine, starts); !status.ok()) return status;
  if (starts.size() >= starts_kept_max) starts.erase(starts.begin());
  std::random_device device;
  starts.push_back({std::uniform_int_distribution<std::uint64_t>(1)(device), engine.write_back->now().position});
  std::ostringstream out;
  for (const ArchiveSource::Start& one : starts) out << one.name << ' ' << one.position << '\n';
  batch.add({OperationKind::meta, starts_key, out.view()});
  return rocksdb::Status::OK();
}

}  // namespace armazem::rocks
