#include "server/layers/zookeeper/port/node_cache.h"

#include "base/status_macros.h"

namespace keel::server::zookeeper {
namespace {

constexpr size_t kCachedBytesMax = 8 << 20;

}  // namespace

absl::StatusOr<const Node*> NodeCache::Find(const storage::KeyspaceReader& keys, std::string_view path) {
  const std::string key = NodeKey(path);
  KEEL_ASSIGN_OR_RETURN(const std::optional<storage::KeyFacts> facts, keys.Find(key));
  if (!facts.has_value()) return nullptr;
  const std::pair<int64_t, int64_t> change(facts->mod.revision.value(), facts->mod.sub);
  if (const auto known = nodes_.find(change); known != nodes_.end()) return &known->second;

  KEEL_ASSIGN_OR_RETURN(const std::string value, keys.Value(key));
  std::optional<Node> node = Decode<Node>(value);
  if (!node.has_value()) return nullptr;
  if (bytes_ > kCachedBytesMax) *this = NodeCache();
  bytes_ += sizeof change + sizeof(Node) + node->acl.size();
  return &nodes_.emplace(change, *std::move(node)).first->second;
}

}  // namespace keel::server::zookeeper
