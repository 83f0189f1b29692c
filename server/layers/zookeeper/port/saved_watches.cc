#include "server/layers/zookeeper/port/saved_watches.h"

#include "absl/container/flat_hash_set.h"
#include "base/status_macros.h"
#include "server/layers/zookeeper/model/acl.h"
#include "server/layers/zookeeper/model/tree.h"

namespace keel::server::zookeeper {
namespace {

enum class WatchList : int32_t { kData, kMissing, kChildren, kPersistent, kRecursive };

}  // namespace

std::optional<SavedWatches> SavedWatches::Parse(Op type, std::string_view body) {
  using enum WatchList;
  SavedWatches saved;
  JuteReader in(body);
  if (!in.Read(saved.zxid_seen_)) return std::nullopt;
  for (const WatchList list : {kData, kMissing, kChildren, kPersistent, kRecursive}) {
    if (list == kPersistent && type == Op::kSetWatches) break;
    std::vector<std::string_view> paths;
    if (!in.Read(paths)) return std::nullopt;
    absl::flat_hash_set<std::string_view> seen(paths.size());
    for (const std::string_view path : paths) {
      if (seen.insert(path).second) Append(&saved.watches_, list, path);
    }
  }
  return saved;
}

absl::StatusOr<SavedWatches::Outcome> SavedWatches::RestoreNext(const storage::KeyspaceReader& keys,
                                                                const Identities& client, NodeCache* nodes) {
  WatchList list{};
  std::string path;
  JuteReader in(std::string_view(watches_).substr(next_));
  in.Read(list, path);
  next_ = watches_.size() - in.rest().size();
  if (list == WatchList::kPersistent) return Outcome{path, kPersistentWatch};
  if (list == WatchList::kRecursive) return Outcome{path, kRecursiveWatch};

  KEEL_ASSIGN_OR_RETURN(const Node* const node, nodes->Find(keys, path));
  const auto fired = [&](EventType change) {
    return node == nullptr || Allows(node->acl, client, kRead) ? Outcome{.path = path, .missed = change} : Outcome();
  };
  if (list == WatchList::kMissing) return node == nullptr ? Outcome{path, kDataWatch} : fired(EventType::kCreated);
  if (node == nullptr) return fired(EventType::kDeleted);
  if (list == WatchList::kData)
    return node->mzxid <= zxid_seen_ ? Outcome{path, kDataWatch} : fired(EventType::kDataChanged);
  Overlay records(&keys);
  const Children children = LoadChildren(records, path, *node);
  KEEL_RETURN_IF_ERROR(records.status());
  return children.pzxid <= zxid_seen_ ? Outcome{path, kChildWatch} : fired(EventType::kChildrenChanged);
}

}  // namespace keel::server::zookeeper
