// What comes from a Redis node: replies, cached entries, the nodes' view of the cluster. The first byte chooses.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "adapters/redis/cluster.h"
#include "core/assert.h"

using namespace armazem;

namespace {

void describe(const redis::RedisReply& reply, std::string& out) {
  out += std::to_string(reply.type()) + ":" + std::to_string(reply.integer()) + ":" + std::string(reply.text()) + ";";
}

// Everything that was read, and whether it broke: the same in pieces of any size.
std::string read_replies(std::string_view bytes, std::size_t piece) {
  redis::RedisReplyParser parser;
  std::string all;
  for (std::size_t at = 0; at < bytes.size(); at += piece) {
    parser.feed(bytes.substr(at, piece));
    while (const auto reply = parser.next()) {
      ARMAZEM_ASSERT(reply->text().size() <= bytes.size());
      describe(*reply, all);
    }
    if (!parser.error().empty()) return all + "broken";
  }
  return all;
}

void try_replies(std::string_view bytes) {
  const std::string whole = read_replies(bytes, std::max<std::size_t>(bytes.size(), 1));
  ARMAZEM_ASSERT(whole == read_replies(bytes, 1) && whole == read_replies(bytes, 7));
}

// Nothing but an error or a whole record comes out, and it goes back to the same bytes.
void try_entry(std::string_view bytes) {
  const redis::EntryHead head = redis::read_head(bytes);
  const auto entry = redis::decode_entry(bytes);
  if (!entry) {
    ARMAZEM_ASSERT(entry.error().code == ErrorCode::data_damaged);
    return;
  }
  ARMAZEM_ASSERT(head.format == redis::EntryFormat::entry);
  ARMAZEM_ASSERT(redis::encode_entry(entry->record, head.generation, entry->stored_ms) == bytes);
}

void try_nodes(std::string_view bytes) {
  const io::HostPort asked{"h", 1};
  auto nodes = redis::parse_cluster_nodes(bytes, asked);
  if (!nodes) return;
  ARMAZEM_ASSERT(!nodes->empty());
  const std::vector<std::vector<redis::ClusterNode>> answers = {std::move(*nodes)};
  const auto view = redis::ClusterTopology::merge(answers);
  if (!view) return;
  ARMAZEM_ASSERT(*view == *view && !view->shards.empty());
  for (std::size_t slot = 0; slot < redis::slot_count; slot += 61) {
    const std::size_t shard = view->owners[slot];
    ARMAZEM_ASSERT(shard == redis::ClusterTopology::none || shard < view->shards.size());
  }
  for (const redis::ClusterNode& shard : view->shards) {
    ARMAZEM_ASSERT(!shard.address.host.empty() && shard.address.port != 0);
  }
}

void try_url(std::string_view bytes) {
  const auto options = parse_redis_url(bytes);
  ARMAZEM_ASSERT(!options || !options->seeds.empty());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  switch (data[0]) {
    case 'r': try_replies(bytes); break;
    case 'e': try_entry(bytes); break;
    case 'n': try_nodes(bytes); break;
    case 'u': try_url(bytes); break;
    default: break;
  }
  return 0;
}
