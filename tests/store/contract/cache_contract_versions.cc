// The order of versions inside the cache, against the file that C++ and SQL are tested with too. On Redis that is the
// order of the scripts on the real server.
#include <boost/json.hpp>

#include <fstream>
#include <iterator>

#include "async/scope.h"
#include "contract/cache_contract.h"
#include "support/source_tree.h"

namespace armazem::test {
namespace {

std::vector<Version> load_versions() {
  std::ifstream file(test::source_path("tests/api/vectors/version_order.json"));
  const std::string content{std::istreambuf_iterator<char>(file), {}};
  std::vector<Version> versions;
  const boost::json::value file_json = boost::json::parse(content);
  for (const auto& item : file_json.as_array()) {
    versions.push_back(Version::parse(item.at("text").as_string().c_str()).value());
  }
  return versions;
}

Record at_version(const Version& version) {
  Record record = record_of(version.text(), 1);
  record.version = version;
  return record;
}

// Every version is written to a key that holds `versions[held]`. `left` gets the index of what is there afterwards, or npos.
Task<void> write_all_onto(Cache& cache, CacheGeneration generation, const std::vector<Version>& versions,
                          std::size_t held, std::vector<std::size_t>& left) {
  std::vector<CacheWrite> writes;
  const auto load = [&](Key name) -> Task<void> {
    const bool loaded = co_await load_entry(cache, generation, std::move(name), at_version(versions[held]));
    ARMAZEM_ASSERT(loaded);
  };
  TaskScope loading(co_await this_executor());
  for (std::size_t j = 0; j < versions.size(); ++j) {
    writes.push_back({key(std::to_string(held) + "-" + std::to_string(j)), at_version(versions[j])});
    loading.spawn(load(writes.back().key));
  }
  co_await loading.join();
  const auto written = co_await cache.write(generation, writes, soon());
  ARMAZEM_ASSERT(written);
  left.assign(versions.size(), std::string::npos);
  for (std::size_t j = 0; j < versions.size(); ++j) {
    const auto found = co_await cache.get(generation, writes[j].key, OnMiss::change_nothing, soon());
    if (!found || !found->record) continue;
    for (const std::size_t i : {held, j}) {
      if (found->record->version == versions[i] && found->record->value.bytes == versions[i].text()) left[j] = i;
    }
  }
}

TEST_P(CacheContract, EveryPairOfVersionsIsOrderedAsInTheFile) {
  const std::vector<Version> versions = load_versions();
  ASSERT_GE(versions.size(), 200U);
  for (std::size_t held = 0; held < versions.size(); ++held) {
    std::vector<std::size_t> left;
    io::run_to_end(loops_[0], write_all_onto(cache(), generation_, versions, held, left));
    for (std::size_t j = 0; j < versions.size(); ++j) {
      ASSERT_EQ(left[j], std::max(held, j)) << versions[held].text() << " and " << versions[j].text();
    }
  }
}

}  // namespace
}  // namespace armazem::test
